package leaseholder

import (
	"context"
	"time"

	"systole/crm/consensus/lease"
)

// This file handles the ride-out: the grace period between the end of the lease and the moment at which the policy
// (no-quorum-policy) is due. Only the quick resources, such as virtual IPs, stop during it, because the cluster may
// already start them elsewhere. For the same reason, the permit must not become valid again before they have stopped
// (rule R3 in crm/consensus/lease/DESIGN.md).

// Request sets the ride-out that this node asks for, as read from the CIB at the given log index. It changes nothing
// after the lease has expired, or if a newer CIB has been read before.
func (p *Permit) Request(rideOut lease.RideOutSpec, index uint64) {
	p.change(func() {
		if index < p.newestIndex || p.expired() {
			return
		}
		if changed := p.lease.Request(rideOut); changed {
			p.policyIndex = index
		}
	})
}

// RideOut returns the length of the ride-out that is in force.
func (p *Permit) RideOut() time.Duration { return p.snapshot().rideOut.Span }

// RidesOut reports whether the lease has ended, and the policy is not due yet.
func (p *Permit) RidesOut() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.expired() && !p.rideOutOver()
}

// UntilDue returns how long it is until the policy is due: the rest of the lease, and the ride-out.
func (p *Permit) UntilDue() time.Duration { return max(0, p.snapshot().rideOutEnd-p.cfg.Clock()) }

// Spares reports whether an instance of a resource may keep running at this moment without a lease.
func (p *Permit) Spares(instance string) bool {
	p.mu.Lock()
	p.beginQuickStopIfDue()
	quick := p.quickStop.resources
	s := p.state()
	p.mu.Unlock()
	withinRideOut := s.rideOut.Span > 0 && p.cfg.Clock() < s.rideOutEnd
	// Enforcer.Force has a deadline to keep, so it does not wait for the ride-out.
	ridesOut := withinRideOut && !quick.Has(instance) && p.forcing.Load() == 0
	return ridesOut || s.spared.Has(instance) || s.deferrable.Has(instance)
}

// quickStop is the pending stop of the quick resources after a lease has expired. It is zero if there is none.
type quickStop struct {
	leaseEnd  time.Duration // when that lease expired
	resources lease.Primitives
	failed    bool // the last attempt to stop them has failed
}

func (q quickStop) pending() bool { return q.leaseEnd > 0 }

// beginQuickStopIfDue makes the quick stop pending if the lease has just expired. The caller holds p.mu.
func (p *Permit) beginQuickStopIfDue() {
	if p.quickStop.pending() || !p.expired() {
		return
	}
	s := p.state()
	hasQuickResources := s.rideOut.Span > 0 && s.rideOut.Quick != ""
	policyStopsThem := s.policy.StopsAll() && s.deferrable == ""
	alreadyStopped := s.end == p.quickStoppedFor
	if hasQuickResources && policyStopsThem && !alreadyStopped {
		p.quickStop = quickStop{leaseEnd: s.end, resources: s.rideOut.Quick}
	}
}

// MustStopQuick reports whether the lease has ended, and the quick resources have not stopped yet.
func (p *Permit) MustStopQuick() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.beginQuickStopIfDue()
	return p.quickStop.pending()
}

// stopQuick tries to stop the quick resources, until the policy is due at the latest. It returns how soon to call it
// again.
func (e *Enforcer) stopQuick(ctx context.Context) time.Duration {
	if !e.permit.MustStopQuick() {
		return min(pollInterval, e.permit.UntilDue())
	}
	ctx, cancel := context.WithTimeout(ctx, e.permit.UntilDue())
	defer cancel()
	var err error
	if e.mayHaveToStop(ctx) {
		err = e.exec.StopUnspared(ctx, LeaseEnded) // Spares protects all but the quick resources
	}
	if ctx.Err() != nil {
		return 0
	}
	e.permit.noteQuickStopResult(err)
	if err != nil {
		return min(policyRetry, e.permit.UntilDue())
	}
	return 0
}

// noteQuickStopResult takes the outcome of an attempt to stop the quick resources.
func (p *Permit) noteQuickStopResult(err error) {
	p.mu.Lock()
	p.quickStop.failed = err != nil
	p.mu.Unlock()
	p.change(p.finishQuickStop) // after a failure, change does nothing, so the stop stays pending
}

// finishQuickStop records that the quick resources have stopped. The caller holds p.mu.
func (p *Permit) finishQuickStop() {
	p.quickStoppedFor = p.state().end
	p.quickStop = quickStop{}
}
