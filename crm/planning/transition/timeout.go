package transition

import (
	"strconv"
	"strings"
	"time"

	"systole/resources"
)

// Defaults of the CIB properties that a graph carries (Pacemaker Explained, "Cluster Options").
const (
	DefaultClusterDelay   = 60 * time.Second
	DefaultFencingTimeout = 60 * time.Second
)

// Patience returns the total timeout for an action's result, after which it counts as failed. It adds up the action's timeout
// (fencing-timeout for fencing), its start-delay and priority-fencing-delay, and cluster-delay for the round trip.
func (g *Graph) Patience(a *Action) time.Duration {
	timeout := metaMillis(a, "timeout")
	switch {
	case timeout > 0:
	case a.Task == TaskFence:
		timeout = duration(g.FencingTimeout, DefaultFencingTimeout)
	default:
		timeout = resources.DefaultTimeout
	}
	return timeout + metaMillis(a, "start_delay") + a.FencingDelay() + duration(g.ClusterDelay, DefaultClusterDelay)
}

// FencingDelay returns how long a fencing waits because of priority-fencing-delay.
func (a *Action) FencingDelay() time.Duration { return duration(a.Meta("priority_fencing_delay"), 0) }

// NoWait reports whether an action counts as done once it was sent (CRM_meta_op_no_wait).
func (a *Action) NoWait() bool { return a.Meta("op_no_wait") == "true" }

// TargetRC returns the return code that means "as expected" (CRM_meta_op_target_rc), 0 when not given.
func (a *Action) TargetRC() resources.Code {
	n, err := strconv.Atoi(a.Meta("op_target_rc"))
	if err != nil {
		return resources.OK
	}
	return resources.Code(n)
}

// Interval of a recurring operation, 0 for all others.
func (a *Action) Interval() time.Duration { return metaMillis(a, "interval") }

// Timeout returns the operation's own time-out, 0 when the graph gives none.
func (a *Action) Timeout() time.Duration { return metaMillis(a, "timeout") }

func metaMillis(a *Action, name string) time.Duration {
	n, err := strconv.ParseUint(a.Meta(name), 10, 41) // 69 years: a sum of several still fits into a Duration
	if err != nil {
		return 0
	}
	return time.Duration(n) * time.Millisecond
}

// units are those of Pacemaker's time properties; the bare number is seconds.
var units = map[string]time.Duration{
	"": time.Second, "s": time.Second, "sec": time.Second,
	"ms": time.Millisecond, "msec": time.Millisecond, "us": time.Microsecond, "usec": time.Microsecond,
	"m": time.Minute, "min": time.Minute, "h": time.Hour, "hr": time.Hour,
}

// duration parses a cluster property such as "60s". It returns def for invalid text, about which validation has already warned.
func duration(text string, def time.Duration) time.Duration {
	text = strings.TrimSpace(text)
	digits := len(text) - len(strings.TrimLeft(text, "0123456789"))
	n, err := strconv.ParseUint(text[:digits], 10, 31)
	unit, ok := units[strings.TrimSpace(text[digits:])]
	if err != nil || !ok {
		return def
	}
	return time.Duration(n) * unit
}
