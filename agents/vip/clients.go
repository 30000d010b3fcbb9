package vip

import (
	"context"
	"time"

	"systole/agents/internal/drain"
	"systole/resources"
)

// This file decides what a stop does for the clients of the address. agents/internal/drain/DESIGN.md has the rule.

// drain ends the connections of an address that is about to be removed. Call release when it is gone.
func (a *Agent) drain(ctx context.Context, c config) (release func()) {
	d := drain.Drain{Addr: c.ip, Log: a.cfg.Log, Urgent: func() bool { return resources.OccasionOf(ctx) == resources.Urgent || !a.leased() }}
	switch {
	case c.drainTimeout <= 0, d.Urgent(), c.staysOnLoopback():
	case resources.OccasionOf(ctx) == resources.Recovery, a.cfg.Shared != nil && a.cfg.Shared(c.ip): // another router may have it already
		d.Abort(ctx)
	default:
		within := c.drainTimeout
		if deadline, bounded := ctx.Deadline(); bounded {
			within = min(within, time.Until(deadline)/4)
		}
		return d.Finish(ctx, within)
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
