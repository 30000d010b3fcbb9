package pair

import (
	"fmt"
	"time"

	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/config/options"
	"systole/crm/consensus/lease"
	"systole/crm/control/risk"
	"systole/resources"
)

// This file computes how long a machine waits before it takes over data without proof that its peer is off. It splits
// the option takeover-deadline into failure detection, the ride-out (a grace period for the peer's return) and the
// peer's stops.

// Budget is the split of takeover-deadline. The zero value stands for no deadline.
type Budget struct {
	Wait    time.Duration // from the last heartbeat to the takeover: the deadline, unless that is too short
	RideOut time.Duration // the option ride-out, shortened to fit
	GiveUp  time.Duration // the remaining time, in which the peer stops its resources
}

// minStopTime lets quick stops end in good order, and leaves a second to unmount and demote after a kill.
const minStopTime = 2 * time.Second

// rideOutGrain keeps a shortened ride-out readable.
const rideOutGrain = 100 * time.Millisecond

// ReadBudget returns the budget of a pair with these options.
func ReadBudget(t lease.Timing, o options.Options) Budget {
	deadline := Read(o).Deadline
	if deadline <= 0 {
		return Budget{}
	}
	return splitDeadline(t, deadline, o.RideOut())
}

// FromDeadtime converts the deadtime of an imported Linux-HA Heartbeat configuration. With takeover-deadline set to
// Wait and ride-out to RideOut, a pair takes over as soon as Heartbeat did, or as close to that as it can.
func FromDeadtime(deadtime time.Duration) Budget {
	return splitDeadline(lease.Default(), deadtime, deadtime)
}

// splitDeadline chooses RideOut and GiveUp such that
//
//	Wait = 2 * DetectWithin + lease.Stretch(RideOut) + GiveUp
//
// One DetectWithin passes until the peer is missed. The other is the peer's time to find out that it is cut off.
func splitDeadline(t lease.Timing, deadline, rideOut time.Duration) (b Budget) {
	detection := 2 * t.DetectWithin
	shortest := detection + t.DetectWithin + minStopTime // the Wait with no ride-out, and the shortest GiveUp
	b.Wait = max(deadline, shortest)
	longestRideOut := (b.Wait - shortest) / 11 * 9 // undoes lease.Stretch, the 11/9 margin for clock drift
	b.RideOut = min(rideOut, longestRideOut.Truncate(rideOutGrain))
	b.GiveUp = (b.Wait - detection - lease.Stretch(b.RideOut)).Truncate(time.Millisecond)
	return b
}

// Shorten fits a ride-out into the budget.
func (b Budget) Shorten(r lease.RideOutSpec) lease.RideOutSpec {
	switch {
	case b.Wait == 0: // there is no deadline
		return r
	case b.RideOut == 0: // the deadline leaves no time for one
		return lease.RideOutSpec{}
	}
	r.Span = min(r.Span, b.RideOut)
	return r
}

// DescribeWait says how long two-node-takeover=everything waits before it takes data, with the default detect-within.
// The sentence has no full stop, and is "" if no resource has to wait.
func DescribeWait(v *effective.View) string {
	o := v.Options()
	if Read(o).Takeover != Everything || !Addresses.LeavesOut(v) {
		return ""
	}
	const begins = "After a crash, the takeover of data begins in "
	budget := ReadBudget(lease.Default(), o)
	switch {
	case budget.Wait == 0:
		wait := lease.Stretch(o.RideOut()) + stopTimeouts(v)
		return begins + "about " + WholeSeconds(wait).String() +
			" (ride-out and the stop timeouts); set takeover-deadline to choose the time"
	case budget.RideOut < o.RideOut():
		return begins +
			fmt.Sprintf("%v (takeover-deadline), which shortens ride-out to %v", budget.Wait, budget.RideOut)
	}
	return begins + fmt.Sprintf("%v (takeover-deadline)", budget.Wait)
}

// stopTimeouts estimates how long a machine that runs everything may need to stop the resources that must not run
// twice.
func stopTimeouts(v *effective.View) (sum time.Duration) {
	for _, r := range v.Resources() {
		kind := risk.Of(r.Agent())
		harmless := kind == risk.None || kind == risk.Address || r.Agent().Class == resources.ClassStonith
		if r.Kind == model.Primitive && !harmless {
			sum += v.Op(r.Resource, string(resources.ActionStop), 0, false).Timeout()
		}
	}
	return sum
}
