// Package startprogress reports to the executor that a starting server is making progress, as a database does in crash recovery.
//
// Only I/O counts. A server that burns CPU time, or logs the same error every second, must still run into its timeout.
package startprogress

import (
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"systole/agents/internal/retry"
	"systole/resources"
)

const (
	// step is how many bytes of I/O count as progress. It is more than a server logs in a minute.
	step = 64 << 10
	// cachedWeight discounts reads that reach no disk, because every program that a waiting script runs reads a few files.
	cachedWeight = 256
)

// Watch reports the progress of some processes every second, until stop is called.
func Watch(ctx context.Context, pids func() []int) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		var last Reading
		for retry.Sleep(ctx, time.Second) {
			t := trafficOf(pids()...)
			if now := Reading(t.work()); now.Beyond(last) {
				last = now
				resources.Progress(ctx, fmt.Sprintf("%.1f MiB read or written", float64(t.total())/(1<<20)))
			}
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}

// Reading is how much work a process has done, for a caller that cannot [Watch] it.
type Reading uint64

// Read returns the work that a process has done so far; 0 if it has exited.
func Read(pid int) Reading { return Reading(trafficOf(pid).work()) }

// Beyond reports whether there has been progress since an earlier reading.
func (r Reading) Beyond(earlier Reading) bool { return r >= earlier+step }

func trafficOf(pids ...int) (t traffic) {
	for _, pid := range pids {
		counters, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid)) // it may have ended
		t.add(string(counters))
	}
	return t
}

// traffic is a sum of the counters of proc_pid_io(5), in bytes. Asynchronous I/O shows only in those of the disk.
type traffic struct{ read, written, fromDisk, toDisk uint64 }

func (t *traffic) add(counters string) {
	sums := map[string]*uint64{"rchar:": &t.read, "wchar:": &t.written, "read_bytes:": &t.fromDisk, "write_bytes:": &t.toDisk}
	for line := range strings.Lines(counters) {
		var name string
		var bytes uint64
		if _, err := fmt.Sscan(line, &name, &bytes); err == nil && sums[name] != nil {
			*sums[name] += bytes
		}
	}
}

func (t traffic) total() uint64 { return max(t.read, t.fromDisk) + max(t.written, t.toDisk) }

func (t traffic) work() uint64 {
	return max(t.read/cachedWeight, t.fromDisk) + max(t.written, t.toDisk)
}
