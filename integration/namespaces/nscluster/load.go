package nscluster

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"systole/integration/namespaces/netlab"
)

// StartsSince returns how many resources the daemons have started after since, when the first start began and when the last one
// ended.
func (c *Cluster) StartsSince(since time.Time) (count int, first, last time.Time) {
	c.eachLogged(since, func(l logged) {
		if l.Msg != "resource started" {
			return
		}
		count++
		if began := l.Time.Add(-l.Took); first.IsZero() || began.Before(first) {
			first = began
		}
		if l.Time.After(last) {
			last = l.Time
		}
	})
	return count, first, last
}

// Usage is the memory and the CPU time of a daemon.
type Usage struct {
	RSS int64         // bytes
	CPU time.Duration // since its start
}

// ticksPerSecond is the kernel's USER_HZ, the unit of /proc/PID/stat (proc(5)).
const ticksPerSecond = 100

// DaemonUsage returns the memory and CPU time of systoled on a node.
func (c *Cluster) DaemonUsage(ctx context.Context, n *netlab.Node) (Usage, error) {
	pid := strconv.Itoa(c.daemons[n.Name])
	text, err := n.Run(ctx, nil, "cat", "/proc/"+pid+"/stat", "/proc/"+pid+"/status")
	if err != nil {
		return Usage{}, err
	}
	var u Usage
	// The program's name in parentheses may have any characters. Of the numbers after it, the 12th and 13th are utime and
	// stime.
	_, rest, _ := strings.Cut(text, ") ")
	numbers := strings.Fields(rest)
	_, rss, ok := strings.Cut(text, "VmRSS:")
	if !ok || len(numbers) < 13 {
		return u, fmt.Errorf("%s: /proc/%s: %q", n.Name, pid, text)
	}
	for _, ticks := range numbers[11:13] {
		t, err := strconv.ParseInt(ticks, 10, 64)
		if err != nil {
			return u, fmt.Errorf("%s: /proc/%s/stat: %w", n.Name, pid, err)
		}
		u.CPU += time.Duration(t) * time.Second / ticksPerSecond
	}
	kib, err := strconv.ParseInt(strings.Fields(rss)[0], 10, 64)
	u.RSS = kib << 10
	return u, err
}
