package main

import (
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

func TestFullRunDir(t *testing.T) {
	const inNamespace = "SYSTOLE_TEST_RUN_DIR"
	dir := os.Getenv(inNamespace)
	if dir == "" {
		cmd := exec.Command("unshare", "-rm", os.Args[0], "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), inNamespace+"="+t.TempDir())
		if err := exec.Command("unshare", "-rm", "true").Run(); err != nil {
			t.Skipf("needs a user namespace: %v", err)
		}
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	for options, want := range map[string]string{"size=9m": "", "size=1m": "no free space", "nr_inodes=2": "no free inodes"} {
		if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, options); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(dir+"/dump", make([]byte, 1<<20), 0o600); err != nil {
			t.Fatal(err)
		}
		got := fullRunDir("a", dir+"/missing", dir)
		if (got == nil) != (want == "") || got != nil && !strings.Contains(got[0].Cause, want) {
			t.Errorf("%s: got %+v, want %q", options, got, want)
		}
	}
}
