package vip

import (
	"context"
	"time"

	"systole/agents/internal/drain"
	"systole/agents/internal/retry"
	"systole/resources"
)

// This file decides what a stop does with the TCP connections of the address. A planned stop waits for them to finish. A stop for
// a recovery resets them, so that clients reconnect at once. An urgent stop, as after the loss of the node's lease, does neither.

// drainLimit returns for how long a stop that begins now may wait for clients.
func (c config) drainLimit(ctx context.Context) time.Duration {
	return min(c.drainTimeout, retry.TimeLeft(ctx)/4)
}

// contested reports whether the address is shared with a VRRP router outside the cluster, which may have taken it already.
func (a *Agent) contested(c config) bool { return a.cfg.Shared != nil && a.cfg.Shared(c.ip) }

// urgentAfter returns a context in which the stop turns urgent at end, or without the lease, or if the address is contested.
func (a *Agent) urgentAfter(ctx context.Context, c config, end time.Time) context.Context {
	return resources.WithOccasion(ctx, func() resources.Occasion {
		if !time.Now().Before(end) || !a.leased() || a.contested(c) {
			return resources.Urgent
		}
		return resources.OccasionOf(ctx)
	})
}

// drain ends the connections of an address that is about to be removed. The caller calls release after the removal.
func (a *Agent) drain(ctx context.Context, c config, turn drain.Turn) (release func()) {
	d := drain.Drain{
		Addr: c.ip, Log: a.cfg.Log,
		Urgent:          func() bool { return resources.OccasionOf(ctx) == resources.Urgent || !a.leased() },
		ServerHasFailed: func() bool { return resources.OccasionOf(ctx) == resources.Recovery },
	}
	switch {
	case c.drainTimeout <= 0, d.Urgent(), c.staysOnLoopback(): // leave the connections alone
	case d.ServerHasFailed(), a.contested(c):
		d.Abort(ctx)
	default:
		return d.Finish(ctx, turn)
	}
	return func() {}
}

// staysOnLoopback reports whether this machine is a real server, whose connections go on through the next director.
func (c config) staysOnLoopback() bool {
	if c.nic == loopback {
		return false
	}
	c.nic = loopback
	_, there, _ := c.locate()
	return there || c.lvs && c.ignoresARPOnLoopback()
}
