package proc

import (
	"iter"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// This file keeps a long search from starving the machine. The daemon runs at real-time priority, and so goes before
// the kernel's own workers: while its searches occupy every processor, no write to a disk completes.

const (
	// shortSearch is how long a search may run without a rest.
	shortSearch = 50 * time.Millisecond
	// A longer search sleeps at the end of each period. All searches sleep at the same time, so that the CPUs are really free.
	restPeriod, restLength = 10 * time.Millisecond, 2 * time.Millisecond
)

// All yields the [PIDs]. In a real-time process, it pauses now and then during a long loop.
func All() iter.Seq[int] { return paced(PIDs()) }

func paced(pids []int) iter.Seq[int] {
	if !isRealtime() {
		return slices.Values(pids)
	}
	return withRests(pids)
}

func isRealtime() bool {
	attr, err := unix.SchedGetAttr(0, 0)
	return err == nil && (attr.Policy == unix.SCHED_RR || attr.Policy == unix.SCHED_FIFO)
}

func withRests(pids []int) iter.Seq[int] {
	return func(yield func(int) bool) {
		began := time.Now()
		for _, pid := range pids {
			now := time.Now()
			left := restPeriod - time.Duration(now.UnixNano())%restPeriod
			if left <= restLength && now.Sub(began) > shortSearch {
				time.Sleep(left)
			}
			if !yield(pid) {
				return
			}
		}
	}
}
