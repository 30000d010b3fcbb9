package filesystem

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/nstest"
	"systole/resources"
)

// shutDown puts a file system into the state that it enters after a serious error: it stays mounted read-write.
func (w world) shutDown(dir string) {
	w.Helper()
	const shutdownRequest, withoutFlush = 0x8004587d, 2 // FS_IOC_SHUTDOWN
	d, err := os.Open(dir)
	if err == nil {
		defer d.Close()
		err = unix.IoctlSetPointerInt(int(d.Fd()), shutdownRequest, withoutFlush)
	}
	if err != nil {
		w.Fatal(err)
	}
}

func TestFileSystemThatHasShutDown(t *testing.T) {
	for _, fstype := range []string{"xfs", "ext4"} {
		t.Run(fstype, func(t *testing.T) {
			if !nstest.IsolatedRoot(t) {
				return
			}
			w := newWorld(t)
			out, err := exec.Command("sh", "-ec", `truncate -s 320M "$0"; mkfs.$1 -q "$0" >/dev/null; losetup -f --show "$0"`, w.dir+"/image", fstype).Output()
			if err != nil {
				t.Skipf("needs mkfs.%s and a loop device: %v", fstype, err)
			}
			device := strings.TrimSpace(string(out))
			defer exec.Command("losetup", "-d", device).Run()
			disk := []string{"device=" + device, "directory=" + w.dir + "/disk", "fstype=" + fstype}
			bind := []string{"device=" + w.dir + "/disk/files", "directory=" + w.dir + "/bind", "fstype=none", "options=bind"}
			do := func(action resources.Action, want resources.Code, mounts ...[]string) {
				t.Helper()
				for _, params := range mounts {
					op := w.op(action, params...)
					op.Interval = time.Second
					if res := w.must(want, op); want != resources.OK && !strings.Contains(res.Reason, "I/O error") {
						t.Errorf("the reason is %q", res.Reason)
					}
				}
			}
			do(resources.ActionStart, resources.OK, disk)
			w.sh("mkdir disk/files; echo order >disk/files/orders; sync -f disk")
			do(resources.ActionStart, resources.OK, bind)
			do(resources.ActionMonitor, resources.OK, disk, bind)
			w.holder(w.dir+"/bind", false)

			w.shutDown(w.dir + "/disk")
			do(resources.ActionMonitor, resources.ErrGeneric, disk, bind)

			do(resources.ActionStop, resources.OK, bind, disk)
			do(resources.ActionStart, resources.OK, disk, bind)
			do(resources.ActionMonitor, resources.OK, disk, bind)
			if got := w.sh("cat bind/orders"); got != "order" {
				t.Errorf("after the recovery, the file has %q", got)
			}
			do(resources.ActionStop, resources.OK, bind, disk)
		})
	}
}

// A server that does not answer may be failing over, so its clients must neither fail nor wait at each monitor.
func TestHangingFileSystemHasNotFailed(t *testing.T) {
	w := newWorld(t)
	w.sh(`printf '#!/bin/sh\necho >>"$0.calls"; exec sleep 60\n' >child; chmod +x child`)
	agent := New(Config{Self: w.dir + "/child"})
	for range 2 {
		if _, err := agent.examine(t.Context(), "/mnt", ""); err != nil {
			t.Error(err)
		}
	}
	if calls := w.sh("wc -l <child.calls"); calls != "1" {
		t.Errorf("it was examined %s times", calls)
	}
}
