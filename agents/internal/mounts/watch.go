package mounts

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

// AwaitGone waits until holds returns false for the mount table, and then returns true. It returns false if ctx ends first,
// or on an error. It sleeps until the kernel reports a change (proc(5): poll of mountinfo).
func AwaitGone(ctx context.Context, holds func(Table) bool) (bool, error) {
	// With os.Open, Go's runtime would poll the file too, and whoever polls first consumes the event.
	table, err := unix.Open("/proc/self/mountinfo", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return false, fmt.Errorf("cannot watch for mount changes: %w", err)
	}
	defer unix.Close(table)
	wake, err := unix.Eventfd(0, unix.EFD_CLOEXEC|unix.EFD_NONBLOCK)
	if err != nil {
		return false, fmt.Errorf("cannot watch for mount changes: %w", err)
	}
	written := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		unix.Write(wake, []byte{1, 0, 0, 0, 0, 0, 0, 0})
		close(written)
	})
	defer func() {
		if !stop() {
			<-written
		}
		unix.Close(wake)
	}()
	for {
		t, err := Read()
		if err != nil {
			return false, err
		}
		if !holds(t) {
			return true, nil
		}
		fds := []unix.PollFd{{Fd: int32(table), Events: unix.POLLPRI}, {Fd: int32(wake), Events: unix.POLLIN}}
		if _, err := unix.Poll(fds, -1); err != nil && !errors.Is(err, unix.EINTR) {
			return false, fmt.Errorf("cannot watch for mount changes: %w", err)
		}
		if fds[1].Revents != 0 {
			return false, nil
		}
	}
}
