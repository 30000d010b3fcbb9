package main

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// wantedNice kept the p99 wake-up latency at 5.8 ms instead of 12 ms, measured with four busy threads on two cores.
const wantedNice = -15

// prioritize raises the daemon's priority and locks its memory, to keep heartbeats on time on a busy machine. It returns a
// summary of what it got. New threads inherit their creator's priority, so call it early.
func prioritize(realtime bool) string {
	var got []string
	err := eachThread(func(tid int) error { return setPriority(tid, realtime) })
	if err != nil && realtime { // fall back to the nice value, which the systemd unit may already have set
		realtime = false
		err = eachThread(func(tid int) error { return setPriority(tid, false) })
	}
	switch {
	case err == nil && realtime:
		got = append(got, "round-robin real-time scheduling")
	case err == nil:
		got = append(got, fmt.Sprintf("nice %d", wantedNice))
	default:
		got = append(got, fmt.Sprintf("running at normal priority (%v; CAP_SYS_NICE is needed)", err))
	}
	// MCL_ONFAULT locks only pages that are used. Locking all mapped pages would multiply the memory in use.
	if err := unix.Mlockall(unix.MCL_CURRENT | unix.MCL_FUTURE | unix.MCL_ONFAULT); err == nil {
		got = append(got, "memory locked")
	} else {
		got = append(got, fmt.Sprintf("memory may be swapped out (%v; CAP_IPC_LOCK is needed)", err))
	}
	if err := os.WriteFile("/proc/self/oom_score_adj", []byte("-900"), 0); err == nil {
		got = append(got, "last to be chosen by the OOM killer")
	}
	return strings.Join(got, ", ")
}

func setPriority(tid int, realtime bool) error {
	if realtime {
		return unix.SchedSetAttr(tid, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_RR, Priority: 1}, 0)
	}
	return unix.Setpriority(unix.PRIO_PROCESS, tid, wantedNice)
}

// eachThread calls f for every thread of this process, including those that start meanwhile.
func eachThread(f func(tid int) error) error {
	seen := map[string]bool{}
	for again := true; again; {
		again = false
		tasks, err := os.ReadDir("/proc/self/task")
		if err != nil {
			return err
		}
		for _, t := range tasks {
			tid, err := strconv.Atoi(t.Name())
			if err != nil || seen[t.Name()] {
				continue
			}
			seen[t.Name()] = true
			again = true
			if err := f(tid); err != nil && !errors.Is(err, unix.ESRCH) { // that one has ended
				return err
			}
		}
	}
	return nil
}
