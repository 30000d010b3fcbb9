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

const (
	// ShortWait is how long to wait for a server whose answer is useful but not required.
	ShortWait = 500 * time.Millisecond
	// RetryInterval is the pause before another instance is queried again.
	RetryInterval = 200 * time.Millisecond
	// ToleratedLag is the longest replication lag that is not reported, unless max_slave_lag is less.
	ToleratedLag = 30 * time.Second
	// PollInterval is the pause between two checks for something that is expected soon.
	PollInterval = 20 * time.Millisecond
	// QueryTimeout bounds one query.
	QueryTimeout = 5 * time.Second
	// KillGrace is how long the kernel may take to end a killed server.
	KillGrace = 5 * time.Second
	// StallTime is how long commits may wait without any acknowledgement before the replicas count as unreachable.
	StallTime = 2 * time.Second
	// MaxBriefOutage is the longest network outage through which a primary keeps waiting for its replicas.
	MaxBriefOutage = 5 * time.Second
	// RetransmitTime is how long TCP may need to retransmit after such an outage.
	RetransmitTime = 1500 * time.Millisecond
	// ProbeTimeout bounds the wait for a replica to acknowledge a test write.
	ProbeTimeout = 3 * time.Second
	// WarningTimeout bounds a query that can only lead to a warning.
	WarningTimeout = 2 * time.Second
	// SampleInterval is how often the replication of an instance is sampled between monitors.
	SampleInterval = time.Second
)

// Remaining returns the time until ctx's deadline, or the default timeout if it has none.
func Remaining(ctx context.Context) time.Duration {
	if end, ok := ctx.Deadline(); ok {
		return time.Until(end)
	}
	return resources.DefaultTimeout
}
