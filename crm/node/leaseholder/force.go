package leaseholder

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"systole/resources/executor"
)

// This file computes when resources that have not stopped are killed, and kills them on request.
//
// A node that has lost its lease (its permission to run resources) stops them, and the other nodes wait for that only
// for an agreed time. So stops that take too long end in a kill. Usually that time follows from the stop timeouts. In a
// two-node cluster, the option takeover-deadline can fix it instead: the peer starts the resources at that deadline,
// whatever their stop timeouts are (rule P20 in crm/control/pair/DESIGN.md).

// allowance says how long stops may take before the resources are killed. At most one field is set. If the stop
// timeouts allow 60 s, the kill comes after 60 s with neither, after 55 s with a deduction of 5 s, and after 5 s with a
// fixed time of 5 s.
type allowance struct {
	// fixed comes from takeover-deadline, and holds whatever the stop timeouts are.
	fixed time.Duration
	// deduction is taken off the time that the stop timeouts allow. It is set while the other nodes count on less than
	// that time, as after a timeout was lowered.
	deduction time.Duration
}

// fixedAllowance returns an allowance with a fixed time. That is at least a millisecond, because 0 means "not fixed".
func fixedAllowance(fixed time.Duration) allowance {
	return allowance{fixed: max(fixed, time.Millisecond)}
}

func (a allowance) isFixed() bool { return a.fixed > 0 }

// killAfter returns how long stops may take under this allowance, if their timeouts alone would allow byTimeouts.
func (a allowance) killAfter(byTimeouts time.Duration) time.Duration {
	if a.isFixed() {
		return min(byTimeouts, a.fixed)
	}
	return max(0, byTimeouts-a.deduction)
}

// strictest returns the fixed time that satisfies all the allowances, of which at least one must be fixed.
func strictest(byTimeouts time.Duration, allowances ...allowance) allowance {
	var times []time.Duration
	for _, a := range allowances {
		switch {
		case a.isFixed():
			times = append(times, a.fixed)
		case a.deduction > 0:
			times = append(times, a.killAfter(byTimeouts))
		}
	}
	return fixedAllowance(slices.Min(times))
}

// encode returns the allowance as the one number that a [Note] holds: a deduction as it is, and a fixed time negated.
func (a allowance) encode() time.Duration {
	if a.isFixed() {
		return -a.fixed
	}
	return a.deduction
}

// decodeAllowance is the inverse of encode. The mark [LeaveAlone] is read as no allowance.
func decodeAllowance(number time.Duration) allowance {
	switch {
	case number == LeaveAlone:
		return allowance{}
	case number < 0:
		return allowance{fixed: -number}
	}
	return allowance{deduction: number}
}

// allowance returns the allowance in force, which [Enforcer.GiveUp] keeps up to date.
func (e *Enforcer) allowance() allowance {
	return decodeAllowance(time.Duration(e.bound.encodedAllowance.Load()))
}

// ForceAfter returns how long stops may take before the kill if takeover-deadline fixes that time, and otherwise 0.
func (e *Enforcer) ForceAfter() time.Duration { return e.allowance().fixed }

// stopTime returns how long the stops of these resources may take before the kill: the [orderlyPart] of the sum of
// their timeouts, or 0 if all are harmless. It goes by the timeouts that the executor (which runs the resource agents)
// has on record, since those need no CIB. It applies even with fencing, because somebody may turn fencing off while
// this node is cut off.
func (e *Enforcer) stopTime(running []*executor.Active) time.Duration {
	return e.stopTimeBy(running, func(active *executor.Active) time.Duration { return active.StopTimeout })
}

// stopTimeIfLowered is like stopTime, but takes the configured timeout of a resource where that is shorter.
func (e *Enforcer) stopTimeIfLowered(running []*executor.Active, facts Facts) time.Duration {
	return e.stopTimeBy(running, func(active *executor.Active) time.Duration {
		configured := cmp.Or(facts.StopTimeout(active.Op), active.StopTimeout)
		return min(active.StopTimeout, configured)
	})
}

func (e *Enforcer) stopTimeBy(running []*executor.Active, timeout func(*executor.Active) time.Duration) time.Duration {
	var sum time.Duration
	for _, active := range running {
		if !e.cfg.harmless(active.Op.Agent) {
			sum += timeout(active)
		}
	}
	return orderlyPart(sum)
}

// orderlyPart returns the part of a bound that orderly stops may use. The rest is for cleaning up after a kill.
func orderlyPart(bound time.Duration) time.Duration { return bound * 7 / 8 }

// Force kills the resources at once, although the lease has not ended, and then stops them to clean up. It is for a
// machine that is cut off when takeover-deadline is about to pass. It leaves the spared resources alone: those that the
// peer may not take over ([Permit.Spare]).
func (e *Enforcer) Force(ctx context.Context) error {
	e.permit.forcing.Add(1) // meanwhile, the grace period after the lease protects no resource
	defer e.permit.forcing.Add(-1)
	if len(e.exec.Unspared()) == 0 {
		return nil
	}
	killErr := e.exec.Kill(ctx, false) // false: the goal is to stop the resources, and not merely to demote them
	stopErr := e.exec.StopUnspared(ctx, "takeover-deadline is about to pass")
	return errors.Join(killErr, stopErr)
}
