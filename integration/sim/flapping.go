package sim

import (
	"context"
	"time"
)

// This file has links that fail again and again, each time for less than the ride-out (rule W7 in crm/consensus/lease/DESIGN.md).

// flapsToFail is enough periods for the absences to add up.
const flapsToFail = 10

// flap is one period. With the default ride-out the link fails for 3.9 s and works for 1.5 s.
func (c *cluster) flap(ctx context.Context, victims ...*machine) {
	rideOut := max(c.rideOut, shortRideOut)
	c.hush(ctx, noNetwork, rideOut*13/20, victims...)
	wait(ctx, max(rideOut/4, time.Second))
}

// beginFlapping lets other faults go on meanwhile.
func (c *cluster) beginFlapping(ctx context.Context, victim *machine) {
	periods := 2 + c.rng.IntN(flapsToFail-2)
	c.hiccups.Go(func() {
		for range periods {
			c.flap(ctx, victim)
		}
	})
}

// flappingLink is the story of such a link. The data must leave the machine behind it. If the switch flaps for all, nothing may be harmed.
func flappingLink(t target) story {
	return func(c *cluster, ctx context.Context) {
		active, victims := c.aim(ctx, t)
		if t == allMachines {
			defer c.unharmed("the switch flapped")()
		}
		for range flapsToFail {
			c.flap(ctx, victims...)
		}
		if moves := t == activeFollower || t == activeDC; c.runsElsewhere("fs1", active) != moves {
			c.fail("the link of %s flaps; that fs1 has moved should be %v: %s", t, moves, c.describe())
		}
		c.mustRecover(ctx)
	}
}
