package store

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Boottime reads CLOCK_BOOTTIME: it cannot be set and counts suspended time, as a
// lease must. It is the daemon's lease.Clock. It makes the system call without notifying the Go scheduler, as the call
// never waits. The usual way, hundreds of times a second, took a third of an idle daemon's CPU time.
func Boottime() time.Duration {
	var ts unix.Timespec
	if _, _, errno := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ts)), 0); errno != 0 {
		panic(errno) // the clock exists since Linux 2.6.39
	}
	return time.Duration(ts.Nano())
}
