package datastep

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// This file tests what real signals do to a step's process and its programs.

// waiting is a step whose program runs until the test closes a named pipe. Its cleanup creates a file.
type waiting struct {
	dir      string
	tethered bool
}

var waitingService = Service{Attribute: "service-app"}

func (w waiting) Run(ctx context.Context, h Host) error {
	return waitingService.locked(ctx, h, func(ctx context.Context, h Host) error {
		args := []string{"sh", "-c", `exec cat <"$0/in" 4>"$0/alive"`, w.dir}
		var err error
		if w.tethered {
			_, err = h.Programs.Run(ctx, Command{Args: args, DieWithParent: true})
		} else {
			err = h.run(ctx, args...)
		}
		return errors.Join(err, h.uninterrupted(ctx, program("touch", w.dir+"/cleaned")))
	})
}

func runChild(role, dir string) int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGHUP) // as crm does
	defer stop()
	if err := Do(ctx, waiting{dir, role == "tethered"}, Host{Programs: SystemPrograms{}, Root: dir}); err != nil {
		fmt.Println(err)
		return 1
	}
	return 0
}

// child is a process in the middle of a waiting step.
type child struct {
	*exec.Cmd
	dir   string
	in    *os.File // closing it lets the program finish
	alive *os.File // it ends with the program
}

func startChild(t *testing.T, role string) child {
	c := child{dir: t.TempDir()}
	c.Cmd = exec.Command("/proc/self/exe", c.dir)
	c.Env = append(os.Environ(), childRole+"="+role)
	must(t, os.Mkdir(c.dir+"/run", 0o700), unix.Mkfifo(c.dir+"/in", 0o600), unix.Mkfifo(c.dir+"/alive", 0o600))
	must(t, c.Start())
	var err error
	c.in, err = os.OpenFile(c.dir+"/in", os.O_WRONLY, 0)
	must(t, err)
	c.alive, err = os.Open(c.dir + "/alive")
	must(t, err, c.alive.SetReadDeadline(time.Now().Add(time.Minute)))
	t.Cleanup(func() { c.in.Close(); c.alive.Close() })
	return c
}

func (c child) awaitProgram(t *testing.T) {
	t.Helper()
	if _, err := io.ReadAll(c.alive); err != nil {
		t.Fatalf("the program is still running: %v", err)
	}
}

func TestSignalsEndTheProgramAndCleanUp(t *testing.T) {
	for _, s := range []syscall.Signal{syscall.SIGTERM, syscall.SIGHUP} {
		if signal.Ignored(s) { // as under nohup; a child inherits that, but not a handler
			signal.Notify(make(chan os.Signal, 1), s)
		}
		c := startChild(t, "plain")
		must(t, c.Process.Signal(s))
		c.awaitProgram(t)
		_ = c.Wait()
		if _, err := os.Stat(c.dir + "/cleaned"); err != nil || c.ProcessState.ExitCode() != 1 {
			t.Errorf("after %v: %v, %v", s, c.ProcessState, err)
		}
	}
}

func TestProgramOfAKilledStepKeepsTheLock(t *testing.T) {
	c := startChild(t, "plain")
	must(t, c.Process.Kill())
	_ = c.Wait()
	if _, err := os.Stat(c.dir + "/run/systole-service-app.lock"); err != nil {
		t.Errorf("the lock is not where earlier releases have it: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 4*lockPoll)
	defer cancel()
	if err := waitingService.locked(ctx, Host{Root: c.dir}); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("the next step has not waited: %v", err)
	}
	c.in.Close()
	must(t, waitingService.locked(t.Context(), Host{Root: c.dir}))
}

func TestTetheredProgramEndsWithAKilledStep(t *testing.T) {
	c := startChild(t, "tethered")
	for began := time.Now(); childrenOf(c.Process.Pid) < 2; <-time.After(time.Millisecond) { // the tether is the second
		if time.Since(began) > time.Minute {
			t.Fatal("the program has no tether")
		}
	}
	must(t, c.Process.Kill())
	_ = c.Wait()
	c.awaitProgram(t)
}

func childrenOf(pid int) (n int) {
	all, _ := filepath.Glob("/proc/[0-9]*/status")
	for _, path := range all {
		if status, _ := os.ReadFile(path); strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", pid)) {
			n++
		}
	}
	return n
}

func TestExitErrorHasTheOutput(t *testing.T) {
	noisy := Command{Args: []string{"sh", "-c", "cat; echo complaint >&2; exit 3"}, Stdin: "key\n"}
	_, err := SystemPrograms{}.Run(t.Context(), noisy)
	wantError(t, err, "sh exited with status 3\nkey\ncomplaint")
	noisy.SecretOutput = true
	_, err = SystemPrograms{}.Run(t.Context(), noisy)
	wantError(t, err, "sh exited with status 3\ncomplaint")
}
