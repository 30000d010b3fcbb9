package proc

import (
	"fmt"
	"os"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// Birth identifies a process until the next boot, even if its pid is used again.
type Birth struct {
	PID       int
	SinceBoot time.Duration // rounded up
}

// BirthOf returns the pid and start time of a process; false if it is not alive.
func BirthOf(pid int) (Birth, bool) {
	const afterName, tick = 19, 10 * time.Millisecond // starttime in proc_pid_stat(5)
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	stat := string(text)
	fields := fieldsAfterName(stat)
	if len(fields) <= afterName {
		return Birth{}, false
	}
	if _, alive := parseStat(stat); !alive && len(Threads(pid)) <= 1 { // the first thread may end before the others
		return Birth{}, false
	}
	ticks, _ := strconv.Atoi(fields[afterName])
	return Birth{pid, time.Duration(ticks+1) * tick}, true
}

// Lives reports whether the process is still there.
func (b Birth) Lives() bool {
	now, alive := BirthOf(b.PID)
	return alive && now == b
}

// Age returns how long ago the process was started.
func (b Birth) Age() time.Duration { return Uptime() - b.SinceBoot }

// Uptime returns CLOCK_BOOTTIME, which nobody can set, and which is the same for a later daemon.
func Uptime() time.Duration {
	var up unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &up) // every supported kernel has this clock
	return time.Duration(up.Nano())
}
