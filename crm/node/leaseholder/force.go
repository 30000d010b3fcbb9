package leaseholder

import (
	"context"
	"errors"
	"time"
)

// This file computes when resources that have not stopped are killed, and kills them on request.
//
// A node that has lost its lease (its permission to run resources) stops them, and the other nodes wait for that only
// for an agreed time. So stops that take too long end in a kill. Usually that time follows from the stop timeouts. In a
// two-node cluster, the option takeover-deadline can fix it instead: the peer starts the resources at that deadline,
// whatever their stop timeouts are (rule P20 in crm/control/pair/DESIGN.md).

// allowance says how long stops may take before the resources are killed. There are two kinds:
//
//   - A fixed limit comes from takeover-deadline.
//   - A deduction is taken off the time that the stop timeouts allow. It is 0, unless the other nodes count on less
//     than that time, as after a timeout was lowered.
//
// The allowance must outlive the daemon, in a [Note], which holds only one number. So the sign gives the kind. Only
// fixedAllowance, isFixed, fixed and deduction decode or encode the sign. If the stop timeouts allow 60 s:
//
//	value  kind                                                 the kill comes after
//	 5 s   a deduction of 5 s                                   55 s
//	 0     a deduction of nothing                               60 s
//	-1 ns  [LeaveAlone], a mark in the Note that is read as 0   60 s
//	-5 s   a fixed limit of 5 s                                  5 s
type allowance time.Duration

// fixedAllowance returns a fixed limit. It is at least a millisecond, so that it cannot be taken for 0 or LeaveAlone.
func fixedAllowance(limit time.Duration) allowance { return allowance(-max(limit, time.Millisecond)) }

// isFixed reports whether a is a fixed limit: any negative value but LeaveAlone.
func (a allowance) isFixed() bool { return time.Duration(a) < LeaveAlone }

// fixed returns the fixed limit, or 0 if a is a deduction.
func (a allowance) fixed() time.Duration {
	if a.isFixed() {
		return -time.Duration(a)
	}
	return 0
}

// deduction returns the deduction, or 0 if a is a fixed limit.
func (a allowance) deduction() time.Duration { return max(0, time.Duration(a)) }

// limit returns how long stops may take under this allowance, if their timeouts alone would allow stopTime.
func (a allowance) limit(stopTime time.Duration) time.Duration {
	if a.isFixed() {
		return min(stopTime, a.fixed())
	}
	return max(0, stopTime-a.deduction())
}

// stricterOf returns a fixed limit that satisfies both a and b, if the stop timeouts allow stopTime. The caller must
// have checked that at least one of the two is a fixed limit.
func stricterOf(a, b allowance, stopTime time.Duration) allowance {
	if a.isFixed() {
		return lowerFixedLimit(a, b, stopTime)
	}
	return lowerFixedLimit(b, a, stopTime)
}

// lowerFixedLimit lowers a fixed limit so that it satisfies another allowance too.
func lowerFixedLimit(limit, other allowance, stopTime time.Duration) allowance {
	switch {
	case other.isFixed():
		return fixedAllowance(min(limit.fixed(), other.fixed()))
	case other.deduction() > 0:
		return fixedAllowance(min(limit.fixed(), other.limit(stopTime)))
	}
	return limit // other allows all of stopTime, and no allowance gives more than that
}

// allowance returns the allowance in force, which [Enforcer.GiveUp] keeps up to date.
func (e *Enforcer) allowance() allowance { return allowance(e.bound.allowance.Load()) }

// ForceAfter returns how long stops may take before the kill if takeover-deadline sets a fixed limit, and otherwise 0.
func (e *Enforcer) ForceAfter() time.Duration { return e.allowance().fixed() }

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
