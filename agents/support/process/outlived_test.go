package process

import (
	"context"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"systole/agents/internal/proc"
	"systole/resources"
)

// killedDaemon runs a child under the mark in another process, which is killed once the child is there.
func killedDaemon(t *testing.T, mark, child string, timeout time.Duration) (pid int, file string) {
	t.Helper()
	file = t.TempDir() + "/pid"
	daemon, err := Spawn(t.Context(), self(t, "daemon", mark, child, timeout.String(), file))
	if err != nil {
		t.Fatal(err)
	}
	for pid == 0 && t.Context().Err() == nil {
		pid = proc.ReadPIDFile(file)
	}
	t.Cleanup(func() { syscall.Kill(-pid, syscall.SIGKILL) })
	syscall.Kill(daemon, syscall.SIGKILL)
	for alive(daemon) && t.Context().Err() == nil {
	}
	return pid, file
}

// daemon is the program that killedDaemon kills: argv is mark, child, timeout and pid file.
func daemon(args []string) {
	timeout, _ := time.ParseDuration(args[2])
	ctx, cancel := context.WithTimeout(resources.WithMark(context.Background(), args[0]), timeout)
	defer cancel()
	exe, _ := os.Executable()
	Run(ctx, Command{Path: exe, Args: args[3:], Env: []string{"CHILD=" + args[1], noRaceExit}})
}

func writePID(file string) {
	os.WriteFile(file+".new", []byte(strconv.Itoa(os.Getpid())+"\n"), 0o600)
	os.Rename(file+".new", file)
}

func TestOutlivedIsWaitedFor(t *testing.T) {
	owner := strconv.Itoa(os.Getpid()) + "/"
	pid, file := killedDaemon(t, owner+"a:1", "starter", time.Minute)
	killedDaemon(t, "other/a", "sleeper", time.Minute)
	found := Outlived(owner)
	if len(found) != 1 || found["a:1"] == nil {
		t.Fatalf("found %v", found)
	}
	if err := os.WriteFile(file+".go", nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := found["a:1"](t.Context()); err != nil || alive(pid) {
		t.Errorf("%v; lives: %t", err, alive(pid))
	}
	left := proc.ReadPIDFile(file + ".left")
	if left == 0 {
		t.Fatal("it was not let finish")
	}
	t.Cleanup(func() { syscall.Kill(left, syscall.SIGKILL) })
	if again := Outlived(owner); len(again) != 0 || !alive(left) {
		t.Errorf("what a start leaves behind is taken for the start: %v", again)
	}
}

func TestMayBeOperation(t *testing.T) {
	me := os.Geteuid()
	for what, c := range map[string]struct {
		p     proc.Process
		owner int
		want  bool
	}{
		"an operation":          {proc.Process{PID: 7, Group: 7, Session: 3, Parent: 1}, me, true},
		"a daemon it began":     {proc.Process{PID: 7, Group: 7, Session: 7, Parent: 1}, me, false},
		"a program it runs":     {proc.Process{PID: 8, Group: 7, Session: 3, Parent: 7}, me, false},
		"one of this daemon":    {proc.Process{PID: 7, Group: 7, Session: 3, Parent: os.Getpid()}, me, false},
		"another user's claims": {proc.Process{PID: 7, Group: 7, Session: 3, Parent: 1}, me + 1, false},
	} {
		if got := mayBeOperation(c.p, c.owner); got != c.want {
			t.Errorf("%s: %t", what, got)
		}
	}
}

func TestOutlivedEndsInTime(t *testing.T) {
	for name, timeout := range map[string]time.Duration{"its time is over": time.Millisecond, "there is no time": time.Hour} {
		t.Run(name, func(t *testing.T) {
			owner := strconv.Itoa(os.Getpid()) + name + "/"
			pid, _ := killedDaemon(t, owner+"a", "sleeper", max(timeout, time.Second))
			wait := Outlived(owner)["a"]
			if wait == nil {
				t.Fatal("not found")
			}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if timeout == time.Hour {
				cancel()
			}
			if err := wait(ctx); err != nil || alive(pid) {
				t.Errorf("%v; lives: %t", err, alive(pid))
			}
		})
	}
}

// A pid may have become another's since it was found.
func TestOutlivedIsKnownByItsMark(t *testing.T) {
	pid, _ := killedDaemon(t, "x/a", "sleeper", time.Minute)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := (outlived{pid: pid, mark: "0:0:y/a"}).wait(ctx); err != nil || !alive(pid) {
		t.Errorf("%v; lives: %t", err, alive(pid))
	}
}

func TestStuckIsAnError(t *testing.T) {
	if endGroup(1<<30, make(chan struct{})) { // no such group, and no word of its end
		t.Error("it has ended")
	}
}

func FuzzParseMark(f *testing.F) {
	f.Add("12:3456:owner/a:1")
	f.Add("::")
	f.Fuzz(func(t *testing.T, s string) {
		if session, end, name, ok := parseMark(s); ok && (name == "" || !strings.HasSuffix(s, name) || end%time.Millisecond != 0) {
			t.Errorf("%q: %d %v %q", s, session, end, name)
		}
	})
}
