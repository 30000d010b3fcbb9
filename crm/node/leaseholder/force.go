package leaseholder

import (
	"context"
	"errors"
	"time"
)

// This file computes when resources that have not stopped are killed, and kills them on request, so that the option
// takeover-deadline of a pair is kept (rule P20 in crm/control/pair/DESIGN.md).

// allowance encodes how long stops may take before the resources are killed. A positive value is a deduction: 5 s means 5 s less
// than the stop timeouts allow. A value below [LeaveAlone] is a fixed limit: -5 s means 5 s at most.
type allowance time.Duration

func fixedAllowance(span time.Duration) allowance { return allowance(-max(span, time.Millisecond)) }

// fixed returns the fixed limit, or 0 if a is a deduction.
func (a allowance) fixed() time.Duration {
	if time.Duration(a) < LeaveAlone {
		return -time.Duration(a)
	}
	return 0
}

func (a allowance) deduction() time.Duration { return max(0, time.Duration(a)) }

// of returns how long stops may take under this allowance, if their timeouts alone would allow grace.
func (a allowance) of(grace time.Duration) time.Duration {
	if a.fixed() > 0 {
		return min(grace, a.fixed())
	}
	return max(0, grace-a.deduction())
}

// stricter returns an allowance that satisfies both a and other. At least one of the two must be a fixed limit.
func (a allowance) stricter(other allowance, grace time.Duration) allowance {
	if a.fixed() == 0 {
		a, other = other, a
	}
	switch {
	case other.fixed() > 0:
		return fixedAllowance(min(a.fixed(), other.fixed()))
	case other.deduction() > 0:
		return fixedAllowance(min(a.fixed(), other.of(grace)))
	}
	return a
}

func (k *Enforcer) allowance() allowance { return allowance(k.bound.allowance.Load()) }

// ForceAfter returns how long stops may take before the kill if takeover-deadline sets a fixed limit, and otherwise 0.
func (k *Enforcer) ForceAfter() time.Duration { return k.allowance().fixed() }

// Force kills and stops all resources, except those that may keep running ([Permit.Spares]), although the lease has not ended.
func (k *Enforcer) Force(ctx context.Context) error {
	k.permit.forcing.Add(1)
	defer k.permit.forcing.Add(-1)
	if len(k.exec.Unspared()) == 0 {
		return nil
	}
	killed := k.exec.Kill(ctx, false)
	stopped := k.exec.StopUnspared(ctx, "takeover-deadline is about to pass")
	return errors.Join(killed, stopped)
}
