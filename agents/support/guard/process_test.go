package guard

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/nstest"
)

// mute is a guard that does not answer the first few times.
type mute struct {
	recorder
	silent *int
}

func (m mute) protected() ([]Address, error) {
	if *m.silent == 0 {
		return nil, nil
	}
	*m.silent--
	return nil, os.ErrDeadlineExceeded
}
func (mute) protect(Address) error { return nil }

// A guard that does not answer is asked again; the daemon goes on, and an address waits for it.
func TestSilentGuardEndsNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		silent := 3
		g := newGuard(Config{}, mute{recorder{reported: make(chan time.Duration, 10)}, &silent})
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() { ended <- g.Run(ctx) }()
		if err := g.Protect(ctx, "eth0", vip4); err != nil {
			t.Error(err)
		}
		if silent != 0 {
			t.Errorf("protected while the guard was still to be asked %d times", silent)
		}
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

// A guard process that is silent, or gone, is replaced; the addresses that are live stay.
func TestGuardProcessIsReplaced(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	w := nstest.NewWire(t)
	a := Address{w.Near, netipMust(vip4)}
	b, err := openProcess(Config{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer b.close()
	r := b.(*processGuard)
	if err := errors.Join(r.protect(a), r.renew(time.Hour)); err != nil {
		t.Fatal(err)
	}
	addVIP(t, w, vip4)
	for _, s := range []syscall.Signal{syscall.SIGSTOP, syscall.SIGKILL} {
		old, err := listener(r.socket())
		if err != nil || old == 0 {
			t.Fatalf("who listens at %s: %d, %v", r.socket(), old, err)
		}
		t.Cleanup(func() {
			if t.Failed() {
				syscall.Kill(old, syscall.SIGKILL)
			}
		})
		if err := syscall.Kill(old, s); err != nil {
			t.Fatal(err)
		}
		for began := time.Now(); s == syscall.SIGSTOP && running(old) && time.Since(began) < testTimeout; {
			time.Sleep(time.Millisecond) // a thread of it may answer until the signal has arrived
		}
		r.timeout = 100 * time.Millisecond // doubled for each that is silent
		var known []Address
		for try := 0; ; try++ {
			if known, err = r.protected(); err == nil {
				break
			}
			if t.Log(s, ": ", err); try == 10 {
				t.Fatal("no answer")
			}
		}
		if len(known) != 1 || known[0] != a {
			t.Errorf("%v: the new one guards %v", s, known)
		}
		if _, held, err := find(a); err != nil || len(held) == 0 {
			t.Errorf("%v: the address went with the process: %v", s, err)
		}
		for began := time.Now(); alive(old); {
			if time.Since(began) > testTimeout {
				t.Fatalf("%v: the old one is there still", s)
			}
		}
	}
	if err := errors.Join(r.release(a), removeAddress(a)); err != nil {
		t.Error(err)
	}
}

// On one processor a real-time daemon that starts leaves an ordinary process nothing.
func TestGuardProcessRunsAsTheDaemonDoes(t *testing.T) {
	runtime.LockOSThread() // and never unlocked: the thread ends with the test
	var ours, one unix.CPUSet
	if err := unix.SchedGetaffinity(0, &ours); err != nil {
		t.Fatal(err)
	}
	for cpu := 0; one.Count() == 0; cpu++ {
		if ours.IsSet(cpu) {
			one.Set(cpu)
		}
	}
	if err := unix.SchedSetAttr(0, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_RR, Priority: 1}, 0); err != nil {
		t.Skip("real-time scheduling is not permitted: ", err)
	}
	if err := unix.SchedSetaffinity(0, &one); err != nil {
		t.Fatal(err)
	}
	b, err := openProcess(Config{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer b.close()
	if _, err := b.protected(); err != nil {
		t.Fatal(err)
	}
	pid, err := listener(b.(*processGuard).socket())
	if err != nil {
		t.Fatal(err)
	}
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	if err != nil || len(threads) == 0 {
		t.Fatal("no threads: ", err)
	}
	for _, file := range threads {
		stat, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		const policy = 41 // proc(5), counted from 1
		if f := strings.Fields(string(stat)); f[policy-1] != fmt.Sprint(unix.SCHED_RR) {
			t.Errorf("%s: policy %s, want %d", file, f[policy-1], unix.SCHED_RR)
		}
	}
}
