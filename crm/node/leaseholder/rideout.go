package leaseholder

import (
	"context"
	"time"

	"systole/crm/consensus/lease"
)

// This file handles the ride-out: the grace period between the end of the lease and the moment at which no-quorum-policy is due.
// Only the quick resources, such as virtual IPs, stop during it, because the DC may already move them. The permit must not become
// valid again before they have stopped (rule R3 in crm/consensus/lease/DESIGN.md).

// lapse is an end of the lease after which the quick resources have not stopped yet. A new grant then only postpones the policy.
type lapse struct {
	end   time.Duration // 0 for none
	quick lease.Primitives
	// failed says that a stop has failed. The node then takes no grants, so its ride-out runs out.
	failed bool
}

// pendingLapse returns the lapse whose stops are due, and begins one if the lease has just ended. The caller holds r.mu.
func (r *Permit) pendingLapse() lapse {
	s := r.state()
	stopsQuick := s.rideOut.Span > 0 && s.rideOut.Quick != "" && s.policy.StopsAll() && s.deferrable == ""
	if r.lapse.end == 0 && r.expired() && stopsQuick && s.end != r.quickDone {
		r.lapse = lapse{end: s.end, quick: s.rideOut.Quick}
	}
	return r.lapse
}

// MustStopQuick reports whether the lease has ended, and the quick resources have not stopped yet.
func (r *Permit) MustStopQuick() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.pendingLapse().end > 0
}

// noteQuickStops takes the outcome of the quick resources' stops.
func (r *Permit) noteQuickStops(err error) {
	r.mu.Lock()
	r.lapse.failed = err != nil
	r.mu.Unlock()
	r.change(r.endLapse)
}

// endLapse records that the quick resources have stopped. The caller holds r.mu.
func (r *Permit) endLapse() {
	r.quickDone = r.state().end
	r.lapse = lapse{}
}

// Spares reports whether an instance may keep running at this moment without a lease.
func (r *Permit) Spares(instance string) bool {
	r.mu.Lock()
	quick := r.pendingLapse().quick
	s := r.state()
	r.mu.Unlock()
	ridesOut := s.rideOut.Span > 0 && r.cfg.Clock() < s.rideOutEnd && !quick.Has(instance)
	return (ridesOut && r.forcing.Load() == 0) || s.spared.Has(instance) || s.deferrable.Has(instance)
}

// Request sets the ride-out that the beats ask for, as read from the CIB at the index. It changes nothing without a lease,
// or if that CIB is older than one that this daemon or an earlier run has read.
func (r *Permit) Request(rideOut lease.RideOutSpec, index uint64) {
	r.change(func() {
		if index >= r.index && !r.expired() && r.lease.Request(rideOut) {
			r.policyIndex = index
		}
	})
}

// RideOut returns the length of the ride-out that is in force.
func (r *Permit) RideOut() time.Duration { return r.snapshot().rideOut.Span }

// RidesOut reports whether the lease has ended, and the policy is not due yet.
func (r *Permit) RidesOut() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.expired() && !r.ended()
}

// UntilDue is how long it is until the policy is due: the rest of the lease, and the ride-out.
func (r *Permit) UntilDue() time.Duration { return max(0, r.snapshot().rideOutEnd-r.cfg.Clock()) }

// Lapses counts how often the permit has come back after its end.
func (r *Permit) Lapses() uint64 { return r.lapses.Load() }

// Stopping reports whether the node is carrying out its policy, and nothing has failed so far.
func (r *Permit) Stopping() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.ended() && r.unsettled() && !r.stopFailed.Load()
}

// StopFailed reports whether the enforcer's last attempt to carry out the policy has failed.
func (r *Permit) StopFailed() bool { return r.stopFailed.Load() }

// stopQuick stops the quick resources, until the policy is due at the latest. It returns when to call it again.
func (k *Enforcer) stopQuick(ctx context.Context) time.Duration {
	if !k.permit.MustStopQuick() {
		return min(pollInterval, k.permit.UntilDue())
	}
	ctx, cancel := context.WithTimeout(ctx, k.permit.UntilDue())
	defer cancel()
	var err error
	if !k.exec.Loaded(ctx) || len(k.exec.Unspared()) > 0 {
		err = k.exec.StopUnspared(ctx, LeaseEnded)
	}
	if ctx.Err() != nil {
		return 0
	}
	k.permit.noteQuickStops(err)
	if err != nil {
		return min(policyRetry, k.permit.UntilDue())
	}
	return 0
}
