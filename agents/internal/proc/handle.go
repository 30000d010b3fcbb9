package proc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/retry"
)

// Handle signals and waits for one process. It never refers to another process that gets the same pid.
type Handle struct {
	fd int // a pidfd or, if the kernel gives none, the process's open stat file
	// polled is the pid of a process that has no pidfd, and otherwise 0.
	polled int
}

// Open returns a handle for a process. The error wraps ESRCH if there is no such process.
func Open(pid int) (*Handle, error) {
	fd, err := unix.PidfdOpen(pid, 0)
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) { // a kernel before 5.3, or a filter of system calls
		return openPolled(pid)
	}
	if err != nil {
		return nil, fmt.Errorf("process %d: %w", pid, err)
	}
	return &Handle{fd: fd}, nil
}

// openPolled is Open without a pidfd. It relies on the kernel binding an open file in /proc to the process, not to its pid.
func openPolled(pid int) (*Handle, error) {
	fd, err := unix.Open(fmt.Sprintf("/proc/%d/stat", pid), unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil { // a missing file does not prove that the process is missing
		return nil, fmt.Errorf("process %d: %w", pid, cmp.Or(unix.Kill(pid, 0), err))
	}
	return &Handle{fd: fd, polled: pid}, nil
}

// Close releases the handle.
func (h *Handle) Close() { unix.Close(h.fd) }

// Signal sends a signal. A process that has exited is not an error.
func (h *Handle) Signal(sig unix.Signal) error {
	var err error
	if h.polled == 0 {
		err = unix.PidfdSendSignal(h.fd, sig, nil, 0)
	} else if _, err = h.stat(); err == nil { // the pid is still ours, and the kernel does not reuse a pid quickly
		err = unix.Kill(h.polled, sig)
	}
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	return err
}

// Wait waits for the end of the process: true if it ended before ctx did.
func (h *Handle) Wait(ctx context.Context) bool {
	if h.polled != 0 {
		return h.poll(ctx)
	}
	// The end of ctx wakes the poll through a pipe, so no timer is needed.
	var pipe [2]int
	if err := unix.Pipe2(pipe[:], unix.O_CLOEXEC); err != nil {
		return h.Ended()
	}
	defer unix.Close(pipe[0])
	written := make(chan struct{})
	stop := context.AfterFunc(ctx, func() { unix.Close(pipe[1]); close(written) })
	defer func() {
		if stop() {
			unix.Close(pipe[1])
		} else {
			<-written
		}
	}()
	for {
		fds := []unix.PollFd{{Fd: int32(h.fd), Events: unix.POLLIN}, {Fd: int32(pipe[0]), Events: unix.POLLIN}}
		if _, err := unix.Poll(fds, -1); err != nil && !errors.Is(err, unix.EINTR) {
			return false
		}
		if fds[0].Revents != 0 {
			return true
		}
		if fds[1].Revents != 0 {
			return false
		}
	}
}

// poll checks often at first, when a signal may just have been sent, and then rarely.
func (h *Handle) poll(ctx context.Context) bool {
	const longest = 200 * time.Millisecond
	for pause := time.Millisecond; !h.Ended(); pause = min(2*pause, longest) {
		if !retry.Sleep(ctx, pause) {
			return h.Ended()
		}
	}
	return true
}

// stat returns the fields after the name in proc_pid_stat(5), or ESRCH once the pid is free.
func (h *Handle) stat() ([]string, error) {
	text := make([]byte, 1024)
	n, err := unix.Pread(h.fd, text, 0)
	if err != nil {
		return nil, err
	}
	return fieldsAfterName(string(text[:n])), nil
}

// Ended reports whether the process has ended, with all its threads.
func (h *Handle) Ended() bool {
	if h.polled != 0 {
		const state, threads = 0, 17
		fields, err := h.stat()
		isZombie := len(fields) > threads && fields[state] == "Z" && fields[threads] == "1"
		return isZombie || errors.Is(err, unix.ESRCH)
	}
	fds := []unix.PollFd{{Fd: int32(h.fd), Events: unix.POLLIN}}
	n, _ := unix.Poll(fds, 0)
	return n > 0
}

// Step is a signal for [Handle.End], and the time that the process then gets to exit.
type Step struct {
	Signal unix.Signal
	Grace  time.Duration // how long to wait for the end; 0 waits as long as ctx allows
}

// End sends the signals one after the other until the process has exited, and reports whether it has.
func (h *Handle) End(ctx context.Context, steps ...Step) bool {
	for _, s := range steps {
		if h.Ended() {
			return true
		}
		if err := h.Signal(s.Signal); err != nil {
			return false
		}
		wait, cancel := ctx, context.CancelFunc(func() {})
		if s.Grace > 0 {
			wait, cancel = context.WithTimeout(ctx, s.Grace)
		}
		ended := h.Wait(wait)
		cancel()
		if ended {
			return true
		}
	}
	return h.Ended()
}
