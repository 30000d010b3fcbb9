package store

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"systole/integration/sim/fabric"
)

const smallDir = "SYSTOLE_TEST_SMALL_DIR"

// Another program takes all free space. The store goes on committing, and says that it lives on its reserve.
func TestFullFileSystem(t *testing.T) {
	dir := os.Getenv(smallDir)
	if dir == "" { // run again, in namespaces in which the test may mount
		cmd := exec.Command(os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
		cmd.Env = append(os.Environ(), smallDir+"="+t.TempDir())
		cmd.SysProcAttr = &syscall.SysProcAttr{
			Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNS,
			UidMappings: []syscall.SysProcIDMap{{HostID: os.Getuid(), Size: 1}},
			GidMappings: []syscall.SysProcIDMap{{HostID: os.Getgid(), Size: 1}},
		}
		switch out, err := cmd.CombinedOutput(); {
		case cmd.ProcessState == nil || strings.Contains(string(out), "--- SKIP"):
			t.Skipf("needs a user namespace in which it may mount: %v\n%s", err, out)
		case err != nil:
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=40m,nr_inodes=20"); err != nil {
		t.Skip(err)
	}
	for _, last := range []bool{false, true} { // the second start must count the reserve as room
		s, stop := solo(t, dir, testCIB())
		active(t, s)
		late := time.After(time.Minute)
		for r := (diskSpace{}); r.spare < spareSpace*9/10; r, _ = diskSpaceIn(dir) {
			select {
			case <-time.After(time.Millisecond):
			case <-late:
				t.Fatalf("no reserve: %+v", r)
			}
		}
		if w := s.DiskWarnings(); w != nil {
			t.Error(w)
		}
		if !last {
			stop()
			continue
		}
		if err := os.WriteFile(filepath.Join(dir, "other"), make([]byte, 40<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("filling the file system: %v", err)
		}
		for i := range 200 {
			if _, err := s.Propose(t.Context(), set("x", fmt.Sprint(i, strings.Repeat("x", 4000)))); err != nil {
				t.Fatalf("change %d: %v", i, err)
			}
		}
		if w := strings.Join(s.DiskWarnings(), " "); !strings.Contains(w, "(0 MiB free") {
			t.Errorf("the warning is %q", w)
		}
		if state, mountPoint := s.DiskState(); state != "full" || mountPoint != dir {
			t.Errorf("%s is %s", mountPoint, state)
		}
		stop()
	}
	for i := range 20 { // the last ones fail
		_ = os.WriteFile(filepath.Join(dir, fmt.Sprint("inode", i)), nil, 0o600)
	}
	s, stop := solo(t, dir, nil)
	defer stop()
	active(t, s)
	if _, err := s.Propose(t.Context(), set("x", "started without a free block or inode")); err != nil {
		t.Error(err)
	}
	if w := strings.Join(s.DiskWarnings(), " "); !strings.Contains(w, "no free inodes") {
		t.Errorf("the warning is %q", w)
	}
}

func TestFreeSpaceOfRoot(t *testing.T) {
	for _, c := range []struct {
		name                  string
		uid                   int
		free, available, want uint64 // in MiB
	}{
		{"full for ordinary accounts", 0, 116, 0, 100},
		{"for one of them", 1000, 116, 0, 0},
		{"ext4 is full for root", 0, 16, 0, 0},
		{"no reserved blocks", 0, 40, 40, 40},
	} {
		fs := unix.Statfs_t{Bsize: 1 << 20, Bfree: c.free, Bavail: c.available}
		if got := freeFor(c.uid, fs); got != int64(c.want<<20) {
			t.Errorf("%s: %d MiB, want %d", c.name, got>>20, c.want)
		}
	}
}

// Raft writes its term when it starts. If that fails for lack of space, the store is not damaged.
func TestFullDiskAtStartIsNoDamage(t *testing.T) {
	f := fabric.New(1).Attach("a:1", "a")
	defer f.Close()
	cfg := Config{Memory: NewMemory(), Node: "a", Fabric: f, Timing: fastTiming(t), Clock: Boottime}
	s, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	s.Run(ctx)
	cfg.Memory.Fail(syscall.ENOSPC)
	if _, err := Open(cfg); !errors.Is(err, ErrFull) || errors.Is(err, ErrCorrupt) {
		t.Errorf("opened with %v, want %v", err, ErrFull)
	}
}
