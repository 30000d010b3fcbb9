package timing

import (
	"cmp"
	"context"
	"time"

	"systole/resources"
)

// StopGrace returns how long a clean shutdown may take. It leaves some of the stop's timeout for killing the server.
func StopGrace(op resources.Op) time.Duration {
	timeout := cmp.Or(op.Timeout, resources.DefaultTimeout)
	return timeout - min(timeout/4, 10*time.Second)
}

// ShortWait is how long a healthy server waits for one that it can do without.
const ShortWait = 500 * time.Millisecond

// RetryInterval is the pause before another instance is queried again.
const RetryInterval = 200 * time.Millisecond

// Remaining returns the time until ctx's deadline, or the default timeout if it has none.
func Remaining(ctx context.Context) time.Duration {
	if end, ok := ctx.Deadline(); ok {
		return time.Until(end)
	}
	return resources.DefaultTimeout
}

// ToleratedLag is the longest replication lag that is not reported, unless max_slave_lag is less.
const ToleratedLag = 30 * time.Second

// PollInterval is the pause between two checks for something that is expected soon.
const PollInterval = 20 * time.Millisecond

// QueryTimeout bounds one query.
const QueryTimeout = 5 * time.Second

// KillGrace is how long the kernel may take to end a killed server.
const KillGrace = 5 * time.Second

const (
	// StallTime is how long commits may wait while none is confirmed, before the members count as cut off.
	StallTime = 2 * time.Second
	// RetransmitTime is how long TCP may need to retransmit after a network outage of MaxBriefOutage.
	RetransmitTime = 1500 * time.Millisecond
	MaxBriefOutage = 5 * time.Second // what the default ride-out covers
)

// ProbeTimeout bounds the wait for a replica to confirm a test write.
const ProbeTimeout = 3 * time.Second

// WarningTimeout bounds a query that can only lead to a warning.
const WarningTimeout = 2 * time.Second

// SampleInterval is how often the replication of an instance is sampled between monitors.
const SampleInterval = time.Second
