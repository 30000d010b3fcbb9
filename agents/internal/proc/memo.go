package proc

import (
	"maps"
	"os"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Memo caches, for each process, a fact that only the process itself can change, such as its name. The entry is valid
// while the process's CPU time is unchanged, which is far cheaper to read than a file in /proc. The zero value is
// ready, and safe for concurrent use.
type Memo[T any] struct {
	mu    sync.Mutex
	known map[int]remembered[T]
	swept int // how many were left by the last sweep
}

type remembered[T any] struct {
	fact T
	ran  time.Duration
}

// Of returns the cached fact about a process, or calls read if the process has run since it was cached. If read returns false,
// nothing is cached.
func (m *Memo[T]) Of(pid int, read func() (fact T, ok bool)) (fact T, ok bool) {
	ran, timed := RunTime(pid) // first, so that a change during the reading shows next time
	if !timed {
		return read()
	}
	m.mu.Lock()
	before := m.known[pid]
	m.mu.Unlock()
	if before.ran == ran {
		return before.fact, true
	}
	if fact, ok = read(); ok {
		m.keep(pid, remembered[T]{fact, ran})
	}
	return fact, ok
}

// minSweep is how many processes a Memo may know before it removes outdated ones.
const minSweep = 1024

func (m *Memo[T]) keep(pid int, r remembered[T]) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.known == nil {
		m.known = map[int]remembered[T]{}
	}
	if len(m.known) >= max(minSweep, 2*m.swept) {
		maps.DeleteFunc(m.known, func(pid int, r remembered[T]) bool {
			ran, _ := RunTime(pid)
			return ran != r.ran
		})
		m.swept = len(m.known)
	}
	m.known[pid] = r
}

// RunTime returns the CPU time of all threads of a process. It grows whenever the process runs, at the latest with the
// kernel's next tick. ok is false for a process that is gone or has not yet run, and where the clock is too coarse.
func RunTime(pid int) (ran time.Duration, ok bool) {
	if pid <= 0 || !clocksUsable() {
		return 0, false
	}
	const schedulerTime = 2 // the kind of clock that clock_getcpuclockid(3) returns
	ran = readClock(^int32(pid)<<3 | schedulerTime)
	return ran, ran > 0
}

func readClock(id int32) time.Duration {
	var ts unix.Timespec
	_ = unix.ClockGettime(id, &ts) // on an error, ts stays zero
	return time.Duration(ts.Nano())
}

// clocksUsable reports whether even the shortest run shows in a process's CPU clock, and /proc has this process's pids.
var clocksUsable = sync.OnceValue(func() bool {
	const readings = 8
	seen := map[time.Duration]bool{}
	for range readings {
		seen[readClock(unix.CLOCK_PROCESS_CPUTIME_ID)] = true
	}
	return len(seen) > readings/2 && samePIDs()
})

func samePIDs() bool {
	self, _ := os.Readlink("/proc/self")
	return self == strconv.Itoa(os.Getpid())
}
