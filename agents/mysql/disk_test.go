package mysql

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"systole/agents/internal/nstest"
	"systole/agents/mysql/internal/dbserver"
	"systole/resources"
)

// A server on a full disk still answers the monitor's query.
func TestFullDiskIsReported(t *testing.T) {
	if !nstest.IsolatedRoot(t) {
		return
	}
	m := newMachine(t, "a")
	disk := t.TempDir()
	if err := unix.Mount("disk", disk, "tmpfs", 0, "size=300m"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.kill(); unix.Unmount(disk, unix.MNT_DETACH) })
	if out, err := exec.Command("cp", "-a", m.params["datadir"], disk).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	m.params["datadir"] = filepath.Join(disk, "data")
	m.do(resources.ActionStart, resources.OK)
	m.do(resources.ActionMonitor, resources.OK)

	ballast := filepath.Join(disk, "ballast")
	if err := os.WriteFile(ballast, make([]byte, 300<<20), 0o600); !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("filling the disk: %v", err)
	}
	m.says(resources.ActionMonitor, resources.Degraded, "is full")
	m.probe(resources.OK)
	monitor := resources.Op{Action: resources.ActionMonitor, Interval: m.op.Interval}
	if res := (dbserver.Server{DataDir: disk}).WithDiskSpace(monitor, resources.Result{Code: resources.RunningPromoted}); res.Code != resources.DegradedPromoted {
		t.Errorf("a primary on a full disk reports %+v", res)
	}
	m.hang()
	m.op.Timeout /= 60
	m.says(resources.ActionMonitor, resources.ErrGeneric, "is full")
	m.op.Timeout *= 60
	m.signal(unix.SIGCONT)

	free := func(bytes int64) error {
		info, err := os.Stat(ballast)
		if err != nil {
			return err
		}
		return os.Truncate(ballast, info.Size()-bytes)
	}
	if err := free(20 << 20); err != nil {
		t.Fatal(err)
	}
	m.says(resources.ActionMonitor, resources.Degraded, disk+" is more than 90% full")

	if err := os.Remove(ballast); err != nil {
		t.Fatal(err)
	}
	m.do(resources.ActionMonitor, resources.OK)
}
