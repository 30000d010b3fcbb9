package proc

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

func child(t *testing.T, args ...string) (*exec.Cmd, *Handle) {
	t.Helper()
	cmd := exec.Command(args[0], args[1:]...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	h, err := Open(cmd.Process.Pid)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Process.Kill(); cmd.Wait(); h.Close() })
	return cmd, h
}

func TestWaitAndEnd(t *testing.T) {
	cmd, h := child(t, "sleep", "60")
	if p, ok := Find(cmd.Process.Pid); !ok || p.Parent != os.Getpid() || p.PID != cmd.Process.Pid {
		t.Errorf("found %+v, %t", p, ok)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
	defer cancel()
	if h.Wait(ctx) || h.Ended() {
		t.Error("ended although it sleeps")
	}
	if !h.End(t.Context(), Step{unix.SIGTERM, 0}) {
		t.Error("not ended by TERM")
	}
	if _, ok := Find(cmd.Process.Pid); ok {
		t.Error("a zombie counts as living")
	}
	if err := h.Signal(unix.SIGTERM); err != nil {
		t.Error(err)
	}
}

// withoutPidfd makes pidfd_open fail for the rest of a test, whose thread ends with it.
func withoutPidfd(t *testing.T, errno unix.Errno) {
	runtime.LockOSThread()
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_PIDFD_OPEN, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(errno)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	_ = unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) // the call below shows whether the filter works
	_, _, _ = unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program)))
	if _, err := unix.PidfdOpen(os.Getpid(), 0); err != errno {
		t.Fatalf("pidfd_open returns %v, want %v", err, errno)
	}
}

func TestWithoutPidfd(t *testing.T) {
	for _, errno := range []unix.Errno{unix.ENOSYS, unix.EPERM} {
		t.Run(errno.Error(), func(t *testing.T) {
			withoutPidfd(t, errno)
			TestWaitAndEnd(t)
			TestEndEscalates(t)

			gone, h := child(t, "true")
			gone.Wait()
			if _, err := Open(gone.Process.Pid); !errors.Is(err, unix.ESRCH) {
				t.Errorf("opening a process that is gone: %v", err)
			}
			successor, its := child(t, "sleep", "60")
			h.polled = successor.Process.Pid // as if it had got the same pid
			if err := h.Signal(unix.SIGKILL); err != nil || !h.Ended() {
				t.Errorf("a process that is gone has not ended: %v", err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			defer cancel()
			if its.Wait(ctx) {
				t.Error("the signal went to another process")
			}
			if unreadable := (Handle{fd: -1, polled: gone.Process.Pid}); unreadable.Ended() {
				t.Error("a process of which nothing is known has ended")
			}
		})
	}
}

func TestEndEscalates(t *testing.T) {
	_, h := child(t, "sleep", "60")
	began := time.Now()
	if !h.End(t.Context(), Step{unix.SIGSTOP, 30 * time.Millisecond}, Step{unix.SIGKILL, 0}) {
		t.Error("not ended")
	}
	if took := time.Since(began); took < 30*time.Millisecond {
		t.Errorf("the first rung had only %v", took)
	}
}

func TestPIDFile(t *testing.T) {
	path := t.TempDir() + "/pid"
	for content, want := range map[string]int{"123\n": 123, " 7 ": 7, "": 0, "x": 0, "-5": 0, "1": 0, "99999999999999999999": 0} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got := ReadPIDFile(path); got != want {
			t.Errorf("pid of %q is %d, want %d", content, got, want)
		}
	}
	if got := ReadPIDFile(path + ".none"); got != 0 {
		t.Errorf("pid of no file is %d", got)
	}
}

func FuzzStat(f *testing.F) {
	f.Add("12 (a) b) S 1 12 12 0 -1")
	f.Add("1 (x) Z 0 0 0")
	f.Fuzz(func(t *testing.T, stat string) { parseStat(stat) })
}

// The kernel reports that execve has succeeded before it shows the new environment:
// of some hundred children read at once, one has none yet.
func TestBeganIsKnownFromTheFirstMoment(t *testing.T) {
	var wg sync.WaitGroup
	for range 4 { // they get in each other's way, which makes the moment longer
		wg.Go(func() {
			for range 200 {
				cmd := exec.Command("cat") // until its input ends
				cmd.Env = []string{"MINE=yes", "OF=us"}
				in, err := cmd.StdinPipe()
				if err != nil {
					t.Error(err)
					return
				}
				if err := cmd.Start(); err != nil {
					t.Error(err)
					return
				}
				ours, other := StartedWithEnv(cmd.Process.Pid, "MINE=yes", "OF=us"), StartedWithEnv(cmd.Process.Pid, "MINE=ye")
				in.Close()
				cmd.Wait()
				if !ours || other {
					t.Errorf("begun with what it was given: %t, with something else: %t", ours, other)
					return
				}
			}
		})
	}
	wg.Wait()
}

func TestKernelThreadsAreRecognised(t *testing.T) {
	for stat, want := range map[string]bool{"2 (kthreadd) S 0 0 0 0 -1 2129984 0": true, "1 (systemd) S 0 1 1 0 -1 4194560 0": false} {
		if p, _ := parseStat(stat); p.kernel != want {
			t.Errorf("%s: got %v", stat, p.kernel)
		}
	}
}
