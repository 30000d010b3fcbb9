package main

import (
	"fmt"
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// kernelAlarm is the heartbeat timer, built on timerfd. Each timer of package time wakes two threads and the Go runtime's
// monitor in an idle daemon; this one wakes a single thread. Like leases, it counts the time during a suspend.
type kernelAlarm struct {
	file *os.File
	conn syscall.RawConn
}

func newKernelAlarm() (*kernelAlarm, error) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_BOOTTIME, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("the heartbeat timer failed: %w", err)
	}
	a := &kernelAlarm{file: os.NewFile(uintptr(fd), "alarm")}
	if a.conn, err = a.file.SyscallConn(); err != nil {
		a.file.Close()
		return nil, fmt.Errorf("the heartbeat timer failed: %w", err)
	}
	return a, nil
}

// Set implements leaseholder.Alarm. The system calls here never block, so they bypass the Go scheduler.
func (a *kernelAlarm) Set(d time.Duration) {
	spec := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(max(1, d)))} // zero would mean never
	_ = a.conn.Control(func(fd uintptr) {                                 // fails once it is closed
		if _, _, errno := unix.RawSyscall6(unix.SYS_TIMERFD_SETTIME, fd, 0, uintptr(unsafe.Pointer(&spec)), 0, 0, 0); errno != 0 {
			panic(errno) // impossible with a valid descriptor and a positive time
		}
	})
}

// Run implements leaseholder.Alarm.
func (a *kernelAlarm) Run(ring func()) {
	for {
		var expirations [8]byte // timerfd's counter, whose value is not needed
		expired := false
		err := a.conn.Read(func(fd uintptr) bool {
			n, _, errno := unix.RawSyscall(unix.SYS_READ, fd, uintptr(unsafe.Pointer(&expirations)), uintptr(len(expirations)))
			expired = n == uintptr(len(expirations))
			return errno != unix.EAGAIN
		})
		if err != nil {
			return
		}
		if expired {
			ring()
		}
	}
}

// Close implements leaseholder.Alarm.
func (a *kernelAlarm) Close() error { return a.file.Close() }
