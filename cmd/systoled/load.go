package main

import (
	"bytes"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"systole/crm/control/controller"
)

// loadSampleInterval is how long a measurement is reused. The kernel counts in ticks of 10 ms, so a shorter one would be
// too coarse.
const loadSampleInterval = 100 * time.Millisecond

// cpuSampler measures the CPU load between two calls of load. Niced processes do not count, because they yield the CPU anyway.
type cpuSampler struct {
	mu          sync.Mutex
	at          time.Time
	busy, total uint64 // since the boot
	last        controller.Load
}

// load returns the current load, or the zero Load if /proc/stat is unavailable. It is safe for concurrent use.
func (p *cpuSampler) load() controller.Load {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := time.Now(); now.Sub(p.at) >= loadSampleInterval {
		p.at = now
		text, err := os.ReadFile("/proc/stat")
		if err != nil {
			return controller.Load{}
		}
		p.read(text)
	}
	return p.last
}

// read updates the measurement from the content of /proc/stat (proc(5)).
func (p *cpuSampler) read(text []byte) {
	busy, total, count := parseCPUTimes(text)
	if total > p.total {
		p.last = controller.Load{Busy: int(100 * max(0, int64(busy-p.busy)) / int64(total-p.total)), Processors: count}
	}
	p.busy, p.total = busy, total
}

// parseCPUTimes returns the busy and the total ticks of all CPUs from /proc/stat, and the number of CPUs.
func parseCPUTimes(text []byte) (busy, total uint64, processors int) {
	for line := range bytes.Lines(text) {
		f := strings.Fields(string(line))
		if len(f) == 0 || !strings.HasPrefix(f[0], "cpu") {
			continue
		}
		if f[0] != "cpu" {
			processors++
			continue
		}
		for i, field := range f[1:min(len(f), 9)] { // user nice system idle iowait irq softirq steal
			n, _ := strconv.ParseUint(field, 10, 63)
			total += n
			const nice, idle, iowait = 1, 3, 4
			if i != nice && i != idle && i != iowait {
				busy += n
			}
		}
	}
	return busy, total, processors
}
