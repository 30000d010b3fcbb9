package vip

import (
	"context"
	"time"

	"systole/agents/internal/drain"
	"systole/resources"
)

// This file decides what a stop does for the clients of the address. agents/internal/drain/DESIGN.md has the rule.

// drainLimit is for how long a stop that begins now may wait for clients.
func (c config) drainLimit(ctx context.Context) time.Duration {
	if deadline, bounded := ctx.Deadline(); bounded {
		return min(c.drainTimeout, time.Until(deadline)/4)
	}
	return c.drainTimeout
}

// contested says that another router may have the address already.
func (a *Agent) contested(c config) bool { return a.cfg.Shared != nil && a.cfg.Shared(c.ip) }

// urgentAfter bounds the wait of [Config.Leaving] like that of the drain.
func (a *Agent) urgentAfter(ctx context.Context, c config, end time.Time) context.Context {
	return resources.WithOccasion(ctx, func() resources.Occasion {
		if !time.Now().Before(end) || !a.leased() || a.contested(c) {
			return resources.Urgent
		}
		return resources.OccasionOf(ctx)
	})
}

// drain ends the connections of an address that is about to be removed. Call release when it is gone.
func (a *Agent) drain(ctx context.Context, c config, turn drain.Turn) (release func()) {
	d := drain.Drain{Addr: c.ip, Log: a.cfg.Log, Urgent: func() bool { return resources.OccasionOf(ctx) == resources.Urgent || !a.leased() }}
	switch {
	case c.drainTimeout <= 0, d.Urgent(), c.staysOnLoopback():
	case resources.OccasionOf(ctx) == resources.Recovery, a.contested(c):
		d.Abort(ctx)
	default:
		return d.Finish(ctx, turn)
	}
	return func() {}
}

// staysOnLoopback says that this machine is a real server, whose connections go on through the next director.
func (c config) staysOnLoopback() bool {
	if c.nic == loopback {
		return false
	}
	c.nic = loopback
	_, there, _ := c.locate()
	return there || c.lvs && c.keepsQuiet()
}
