package filesystem

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/agents/internal/nstest"
	"systole/resources"
)

func TestRecordedErrors(t *testing.T) {
	if !nstest.IsolatedRoot(t) {
		return
	}
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	out, err := exec.Command("sh", "-ec", `mkfs.ext4 -q "$0" 8M >/dev/null; losetup -f --show "$0"`, image).Output()
	if err != nil {
		t.Skipf("needs e2fsprogs and a loop device: %v", err)
	}
	device := strings.TrimSpace(string(out))
	defer exec.Command("losetup", "-d", device).Run()
	params := map[string]string{"device": device, "directory": dir, "fstype": "ext4"}
	do := func(action resources.Action) resources.Result {
		return New(Config{}).Execute(t.Context(), resources.Op{Resource: "data", Action: action, Interval: time.Second, Params: params})
	}
	defer do(resources.ActionStop)
	// after changes the unmounted file system with debugfs, and mounts it.
	after := func(commands string, want resources.Code) {
		t.Helper()
		do(resources.ActionStop)
		debugfs := exec.Command("debugfs", "-w", "-f", "-", device)
		debugfs.Stdin = strings.NewReader(commands)
		if out, err := debugfs.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		if got := do(resources.ActionStart); got.Code != resources.OK {
			t.Fatalf("the start after %q: %+v", commands, got)
		}
		if got := do(resources.ActionMonitor); got.Code != want || want != resources.OK && !strings.Contains(got.Reason, "recorded errors") {
			t.Errorf("the monitor after %q: %+v", commands, got)
		}
	}
	const recorded = "ssv state 3\nssv error_count 1\n"
	after("", resources.OK)
	params["run_fsck"] = "no"
	after(recorded, resources.Degraded)
	delete(params, "run_fsck")
	after("", resources.OK)
	if err := os.MkdirAll(dir+"/lost/child", 0o755); err != nil {
		t.Fatal(err)
	}
	after("unlink lost\n"+recorded, resources.Degraded) // e2fsck wants a person for that
}
