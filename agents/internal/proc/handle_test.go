package proc

import (
	"context"
	"os"
	"os/exec"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/retry"
)

const endMainThreadEnv = "PROC_TEST_END_MAIN_THREAD"

// init runs on the main thread. The runtime's other threads outlive it.
func init() {
	if os.Getenv(endMainThreadEnv) != "" {
		_, _, _ = unix.RawSyscall(unix.SYS_EXIT, 0, 0, 0) // it does not return
	}
}

// The kernel shows such a process as a zombie, although it still runs.
func TestProcessOutlivesItsMainThread(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	child := exec.CommandContext(ctx, os.Args[0])
	child.Env = append(os.Environ(), endMainThreadEnv+"=1")
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = child.Wait() }) // it has been killed
	h, err := openPolled(child.Process.Pid)
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	for {
		if fields, err := h.stat(); err == nil && fields[0] == "Z" {
			break
		}
		if !retry.Sleep(ctx, time.Millisecond) {
			t.Fatal("the main thread has not ended")
		}
	}
	if h.Ended() {
		t.Error("a process with running threads counts as ended")
	}
	if !h.End(ctx, Step{Signal: unix.SIGKILL}) {
		t.Error("the process has not ended after SIGKILL")
	}
}
