package process

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// realtime makes the test's thread real-time on one processor, for good: the thread ends with the test.
func realtime(t *testing.T) {
	runtime.LockOSThread()
	first := 0
	var ours, one unix.CPUSet
	if err := unix.SchedGetaffinity(0, &ours); err != nil {
		t.Fatal(err)
	}
	for !ours.IsSet(first) {
		first++
	}
	one.Set(first)
	if err := unix.SchedSetAttr(0, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_RR, Priority: 1}, 0); err != nil {
		t.Skip("real-time scheduling is not permitted: ", err)
	}
	if err := unix.SchedSetaffinity(0, &one); err != nil {
		t.Fatal(err)
	}
}

// On one processor a real-time child would go before the daemon that began it, with all it begins
// itself, until it sleeps: leases ended for that. So it is ordinary when its program begins.
func TestChildOfRealtimeIsOrdinary(t *testing.T) {
	for _, user := range []*syscall.Credential{nil, {Uid: uint32(os.Getuid()), Gid: uint32(os.Getgid())}} {
		t.Run(fmt.Sprint("as another user ", user != nil), func(t *testing.T) {
			realtime(t)
			exit, err := Run(t.Context(), Command{Path: "/bin/sh", Args: []string{"-c", "read -r stat </proc/self/stat; echo $stat"}, User: user})
			if err != nil {
				t.Fatal(err)
			}
			const policy = 41 // proc(5), counted from 1
			fields := strings.Fields(string(exit.Stdout))
			if len(fields) < policy || fields[policy-1] != "0" {
				t.Errorf("the child began with another policy than SCHED_OTHER (0): %q", fields)
			}
		})
	}
}

// On one processor Go's runtime lets nothing but real-time threads run while it waits for one of its own. So the thread that
// begins a command stays real-time, and its child too until the program begins: leases ended for that.
func TestNothingOrdinaryIsWaitedFor(t *testing.T) {
	realtime(t)
	thread := unix.Gettid()
	self, err := os.Readlink("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	ordinary := func(id int) bool {
		attr, err := unix.SchedGetAttr(id, 0)
		return err == nil && attr.Policy == unix.SCHED_NORMAL
	}
	done, seen := make(chan struct{}), make(chan string, 1)
	go func() {
		defer close(seen)
		for {
			select {
			case <-done:
				return
			default:
			}
			if ordinary(thread) {
				seen <- "the thread that begins a command"
				return
			}
			lists, _ := filepath.Glob("/proc/self/task/*/children")
			for _, list := range lists {
				child, _ := os.ReadFile(list)
				pid, _ := strconv.Atoi(strings.TrimSpace(string(child)))
				if pid == 0 || !ordinary(pid) {
					continue
				}
				if program, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid)); err == nil && program == self {
					seen <- "a child whose program has not begun"
					return
				}
			}
		}
	}()
	for range 100 {
		if _, err := Run(t.Context(), Command{Path: "/bin/true"}); err != nil {
			t.Fatal(err)
		}
	}
	close(done)
	if what, found := <-seen; found {
		t.Error("ordinary: ", what)
	}
}

// A program that is held when it begins would be refused the rights of its file.
func TestSetUIDProgramOfRealtime(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root can start a program as another user")
	}
	realtime(t)
	program, err := os.ReadFile("/usr/bin/id")
	if err != nil {
		t.Fatal(err)
	}
	dir, err := os.MkdirTemp("", "setuid") // t.TempDir is closed to other users
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	file := dir + "/id"
	if err := errors.Join(os.Chmod(dir, 0o755), os.WriteFile(file, program, 0o755), os.Chmod(file, 0o755|os.ModeSetuid)); err != nil {
		t.Fatal(err)
	}
	var on unix.Statfs_t
	if err := unix.Statfs(dir, &on); err != nil || on.Flags&unix.ST_NOSUID != 0 {
		t.Skip("no set-uid programs in ", dir)
	}
	exit, err := Run(t.Context(), Command{Path: file, Args: []string{"-u"}, User: &syscall.Credential{Uid: 65534, Gid: 65534}})
	if err != nil || string(exit.Stdout) != "0\n" {
		t.Errorf("a set-uid program of root runs as %q %v", exit.Stdout, err)
	}
}

// oddNice is a priority that is allowed wherever the test runs, also under nice(1).
func oddNice(t *testing.T) int {
	now, err := syscall.Getpriority(syscall.PRIO_PROCESS, 0)
	if err != nil {
		t.Fatal(err)
	}
	return max(5, 20-now) // getpriority(2): the kernel answers 20 less the value
}

func TestUrgentPriority(t *testing.T) {
	runtime.LockOSThread() // and never unlocked: the thread with the odd priority ends with the test
	odd := oddNice(t)
	want := fmt.Sprint(odd, " 0") // where no other is permitted it stays as it is
	if syscall.Setpriority(syscall.PRIO_PROCESS, 0, urgentNice) == nil {
		want = "-10 0"
	}
	if err := syscall.Setpriority(syscall.PRIO_PROCESS, 0, odd); err != nil {
		t.Fatal(err)
	}
	urgent := self(t, "nice", want)
	urgent.Urgent = true
	exit, err := Run(t.Context(), urgent)
	if err != nil {
		t.Fatal(err)
	}
	if got := string(exit.Stdout); got != want {
		t.Errorf("urgent child has nice and oom_score_adj %q, want %q", got, want)
	}
}
