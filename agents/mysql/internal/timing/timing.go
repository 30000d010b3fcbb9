package timing

import (
	"cmp"
	"context"
	"time"

	"systole/resources"
)

// StopGrace is how long a clean shutdown may take: most of the stop's timeout,
// so that killing the server is still part of it.
func StopGrace(op resources.Op) time.Duration {
	timeout := cmp.Or(op.Timeout, resources.DefaultTimeout)
	return timeout - min(timeout/4, 10*time.Second)
}

// Briefly is how long a healthy server waits for one that it can do without.
const Briefly = 500 * time.Millisecond

// AskAgain is the pause before another instance is asked again.
const AskAgain = 200 * time.Millisecond

// Remaining is what is left of an operation's time.
func Remaining(ctx context.Context) time.Duration {
	if end, ok := ctx.Deadline(); ok {
		return time.Until(end)
	}
	return resources.DefaultTimeout
}

// ToleratedLag is the most that is not reported, unless max_slave_lag is less.
const ToleratedLag = 30 * time.Second

// PollInterval is the pause between two looks at something that is expected soon.
const PollInterval = 20 * time.Millisecond

// AskWithin bounds one question at the server.
const AskWithin = 5 * time.Second

// KillGrace is how long the kernel may take to end a killed server.
const KillGrace = 5 * time.Second

const (
	// StallTime is how long commits may wait while none is confirmed, before the members count as cut off.
	StallTime = 2 * time.Second
	// RetransmitTime is how long after a network loss of LongestHiccup, which the default ride-out covers, TCP has tried again.
	RetransmitTime = 1500 * time.Millisecond
	LongestHiccup  = 5 * time.Second
)

// ProbeWithin bounds the wait for a confirmation.
const ProbeWithin = 3 * time.Second

// GlanceWithin bounds a question that can only lead to a warning.
const GlanceWithin = 2 * time.Second

// SampleInterval is how often the replication of an instance is looked at between monitors.
const SampleInterval = time.Second
