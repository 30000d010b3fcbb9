package leaseholder

import (
	"context"
	"errors"
	"time"
)

// This file computes when resources that have not stopped are killed, and kills them on request. A two-node cluster
// with the option takeover-deadline needs that: the peer starts them at that deadline, whatever their stop timeouts are
// (rule P20 in crm/control/pair/DESIGN.md).

// allowance says how long stops may take before the resources are killed. It is a single number, because a [Note]
// stores it, and its sign selects the meaning:
//
//	 5 s  a deduction: 5 s less than the stop timeouts allow
//	 0    as long as the stop timeouts allow
//	-1 ns [LeaveAlone], which counts as 0 here
//	-5 s  a fixed limit: 5 s at most
type allowance time.Duration

// fixedAllowance returns a fixed limit. It is at least a millisecond, so that it cannot be taken for 0 or LeaveAlone.
func fixedAllowance(limit time.Duration) allowance { return allowance(-max(limit, time.Millisecond)) }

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

// stricter returns an allowance that satisfies both a and other. At least one of the two must be a fixed limit.
func (a allowance) stricter(other allowance, stopTime time.Duration) allowance {
	if !a.isFixed() {
		a, other = other, a // from here on, a is a fixed limit
	}
	switch {
	case other.isFixed():
		return fixedAllowance(min(a.fixed(), other.fixed()))
	case other.deduction() > 0:
		return fixedAllowance(min(a.fixed(), other.limit(stopTime)))
	}
	return a
}

func (e *Enforcer) allowance() allowance { return allowance(e.bound.allowance.Load()) }

// ForceAfter returns how long stops may take before the kill if takeover-deadline sets a fixed limit, and otherwise 0.
func (e *Enforcer) ForceAfter() time.Duration { return e.allowance().fixed() }

// Force kills and stops the resources although the lease has not ended. It leaves those alone that the peer may not
// take ([Permit.Spare]).
func (e *Enforcer) Force(ctx context.Context) error {
	e.permit.forcing.Add(1)
	defer e.permit.forcing.Add(-1)
	if len(e.exec.Unspared()) == 0 {
		return nil
	}
	const onlyDemote = false
	killErr := e.exec.Kill(ctx, onlyDemote)
	stopErr := e.exec.StopUnspared(ctx, "takeover-deadline is about to pass")
	return errors.Join(killErr, stopErr)
}
