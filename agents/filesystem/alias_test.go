package filesystem

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"systole/agents/internal/nstest"
	"systole/resources"
)

// A mount helper names the source itself. The agent owns the mount that it has made, and no other in that directory.
func TestSourceChosenByTheMountHelper(t *testing.T) {
	if !nstest.IsolatedRoot(t) {
		return
	}
	w := newWorld(t)
	dir := filepath.Join(w.dir, "site")
	w.mountInstead("-t tmpfs tunnel " + dir)
	if err := unix.Mount("run", "/run", "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	params := []string{"device=127.0.0.1:/site", "directory=" + dir, "fstype=nfs4"}

	w.must(resources.OK, w.op(resources.ActionStart, params...))
	restarted := world{t, New(Config{}), w.dir}
	restarted.must(resources.OK, w.op(resources.ActionMonitor, params...))
	restarted.must(resources.OK, w.op(resources.ActionStop, params...))
	w.left()

	if err := unix.Mount("theirs", dir, "tmpfs", 0, ""); err != nil {
		t.Fatal(err)
	}
	w.must(resources.NotRunning, w.op(resources.ActionMonitor, params...))
	w.must(resources.OK, w.op(resources.ActionStop, params...))
	if err := unix.Unmount(dir, 0); err != nil {
		t.Errorf("the stop has unmounted somebody else's file system: %v", err)
	}
}

// mountInstead makes mount(8) ignore its arguments, and use these.
func (w world) mountInstead(args string) {
	program, err := exec.LookPath("mount")
	if err != nil {
		w.Fatal(err)
	}
	original, err := os.ReadFile(program)
	if err != nil {
		w.Fatal(err)
	}
	dir := w.TempDir()
	copied, script := filepath.Join(dir, "mount"), filepath.Join(dir, "script")
	err = errors.Join(
		os.WriteFile(copied, original, 0o755),
		os.WriteFile(script, []byte("#!/bin/sh\nexec "+copied+" "+args+"\n"), 0o755),
		unix.Mount(script, program, "", unix.MS_BIND, ""),
	)
	if err != nil {
		w.Fatal(err)
	}
}
