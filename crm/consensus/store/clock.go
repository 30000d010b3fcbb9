package store

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Boottime is the daemon's lease.Clock. It reads CLOCK_BOOTTIME, which cannot be set and includes suspended time, as a lease
// requires. It uses a raw system call, which bypasses the Go scheduler: ordinary calls took a third of an idle daemon's CPU time.
func Boottime() time.Duration {
	var ts unix.Timespec
	if _, _, errno := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ts)), 0); errno != 0 {
		panic(errno) // the clock exists since Linux 2.6.39
	}
	return time.Duration(ts.Nano())
}
