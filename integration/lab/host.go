package lab

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// This file measures, during a test, whether this computer gives the machines the time that they need. A thread on each
// processor stands in for a machine: it mostly sleeps, and now and then it computes.

const (
	// A reading consists of so many naps, and then some work. The work outlasts the head start that the scheduler gives
	// to a thread that has slept.
	naps     = 10
	napTime  = 50 * time.Millisecond
	workTime = 10 * time.Millisecond
	// longestStall is about what the default of detect-within tolerates.
	longestStall = 300 * time.Millisecond
	// averaged is how many readings in a row tell a busy processor from an unlucky moment.
	averaged = 20
	// spare is how many busy programs a processor may have beside its machines: the measuring thread, and the test's clients.
	spare = 2
)

// reading is what a thread has met on its processor in about half a second.
type reading struct {
	at    time.Time     // its end
	stall time.Duration // the longest delay
	crowd float64       // how many times longer the work took than on a free processor
}

// load is the worst of some readings; crowd is an average.
type load struct {
	stall time.Duration
	crowd float64
}

func (l load) String() string {
	return fmt.Sprintf("the longest stall was %v, and up to %.1f programs shared a processor", l.stall.Round(time.Millisecond), l.crowd)
}

// starves says whether the load is more than so many machines on each processor can cause. A cluster that keeps its own
// machines busy is therefore never excused.
func (l load) starves(machines int) bool {
	return l.stall > longestStall || l.crowd > float64(machines+spare)
}

// host has the readings of each processor. Safe for concurrent use.
type host struct {
	mu       sync.Mutex
	readings [][]reading
}

// watchHost takes readings until ctx is done.
func watchHost(ctx context.Context) (*host, error) {
	var ours unix.CPUSet
	if err := unix.SchedGetaffinity(0, &ours); err != nil {
		return nil, fmt.Errorf("list the processors: %w", err)
	}
	h := &host{readings: make([][]reading, ours.Count())}
	for i := range h.readings {
		go func() {
			one, _ := turn(ours, i+1)
			runtime.LockOSThread()
			defer runtime.UnlockOSThread() // the end of a thread would signal the processes that it has started
			defer unix.SchedSetaffinity(0, &ours)
			_ = unix.SchedSetaffinity(0, one) // otherwise it measures any processor
			for last := time.Now(); ctx.Err() == nil; {
				r := takeReading(last)
				last = r.at
				h.mu.Lock()
				h.readings[i] = append(h.readings[i], r)
				h.mu.Unlock()
			}
		}()
	}
	return h, nil
}

// takeReading begins where the last reading has ended, so that no stall falls between two.
func takeReading(last time.Time) reading {
	r := reading{at: last}
	lap := func(due time.Duration) time.Duration {
		took := time.Since(r.at)
		r.at, r.stall = r.at.Add(took), max(r.stall, took-due)
		return took
	}
	for range naps {
		time.Sleep(napTime)
		lap(napTime)
	}
	for end := threadTime() + workTime; threadTime() < end; {
	}
	r.crowd = float64(lap(workTime)) / float64(workTime)
	return r
}

// threadTime returns the processor time that this thread has used.
func threadTime() time.Duration {
	var used unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &used) // every Linux has this clock
	return time.Duration(used.Nano())
}

// since returns the load of the worst processor after a time.
func (h *host) since(from time.Time) (worst load) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, all := range h.readings {
		window, sum := min(averaged, len(all)), 0.0
		for i, r := range all {
			if sum += r.crowd; i >= window {
				sum -= all[i-window].crowd
			}
			if r.at.After(from) {
				worst = load{max(worst.stall, r.stall), max(worst.crowd, sum/float64(window))}
			}
		}
	}
	return worst
}
