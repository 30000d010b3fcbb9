package self

import (
	"errors"
	"fmt"
	"os"
	osexec "os/exec"
	"runtime"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// swallowEnv names a kernel's process. With it, this program only swallows that kernel's timer interrupts.
// That takes a process of its own: in the kernel's parent, exec.Cmd.Wait would take the tracer's events.
const swallowEnv = "SYSTOLE_LAB_SWALLOW"

// lostTimer checks that time goes on in a busy node that has lost its timer interrupt.
func lostTimer(s bench) {
	_, err := s.a.Spawn(s.Context(), "", "timeout", "3", "sh", "-c", "while :; do :; done")
	s.must(err)
	pid, err := s.a.Pid()
	s.must(err)
	swallower := osexec.CommandContext(s.Context(), "/proc/self/exe")
	swallower.Env = []string{swallowEnv + "=" + strconv.Itoa(pid)}
	if output, err := swallower.CombinedOutput(); err != nil {
		s.Fatalf("%v: %s", err, output)
	}
	s.run(s.a, "sleep 3")
}

// swallowMain returns the exit code of the process that swallowEnv selects.
func swallowMain(kernel string) int {
	pid, err := strconv.Atoi(kernel)
	if err == nil {
		err = swallowAlarms(pid, 500*time.Millisecond)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return 0
}

// swallowAlarms traces a process for a while, and passes on every signal except SIGALRM.
func swallowAlarms(pid int, during time.Duration) error {
	runtime.LockOSThread() // the tracer is a thread, and its end lets the process go on
	if err := unix.PtraceSeize(pid); err != nil {
		return err
	}
	swallowed := 0
	for end := time.Now().Add(during); time.Now().Before(end); time.Sleep(time.Millisecond) {
		var status unix.WaitStatus
		if _, err := unix.Wait4(pid, &status, unix.WNOHANG, nil); err != nil {
			return err
		}
		if !status.Stopped() {
			continue
		}
		signal := status.StopSignal()
		if signal == unix.SIGALRM {
			signal = 0
			swallowed++
		}
		if err := unix.PtraceCont(pid, int(signal)); err != nil {
			return err
		}
	}
	if swallowed == 0 {
		return errors.New("the kernel got no timer interrupt to lose")
	}
	return nil
}
