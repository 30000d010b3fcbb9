package nfs

import (
	"log/slog"
	"os"
	"os/exec"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"systole/agents/internal/mounts"
	"systole/agents/internal/nstest"
)

// RHEL-like systems have rpc_pipefs mounted below /var/lib/nfs before the recovery directory covers it.
func TestLetGoOfRecoveryDirectory(t *testing.T) {
	if !nstest.IsolatedRoot(t) {
		return
	}
	a, s := &Server{paths: paths{lib: t.TempDir()}, log: slog.New(slog.DiscardHandler)}, server{infodir: t.TempDir()}
	mount := func(name, dir string) {
		os.MkdirAll(a.paths.lib+dir, 0o755)
		if err := unix.Mount(name, a.paths.lib+dir, "tmpfs", 0, ""); err != nil {
			t.Fatal(err)
		}
	}
	mount("covered", "/rpc_pipefs")
	defer unix.Unmount(a.paths.lib+"/rpc_pipefs", 0)
	if err := a.mountRecovery(s); err != nil {
		t.Fatal(err)
	}
	statd := exec.Command("sleep", "60")
	statd.Dir = a.paths.lib
	if err := statd.Start(); err != nil {
		t.Fatal(err)
	}
	mount("nested", "/rpc_pipefs")
	mount("stacked", "")
	if ours, other, err := a.recoveryMounted(s); ours || other != "" || err == nil {
		t.Errorf("under another mount: ours %v, other %q, %v", ours, other, err)
	}
	if err := a.unmountRecovery(t.Context(), s); err != nil {
		t.Error(err)
	}
	if statd.Wait() == nil {
		t.Error("the stop has waited for a process instead of ending it")
	}
	table, err := mounts.Read()
	table = slices.DeleteFunc(table, func(m mounts.Mount) bool { return !mounts.Under(m.Point, a.paths.lib) })
	if len(table) != 1 || table[0].Source != "covered" {
		t.Errorf("left: %+v, %v", table, err)
	}
}
