package leaseholder

import (
	"context"
	"time"

	"systole/crm/consensus/lease"
)

// This file handles the ride-out, a grace period that keeps a short outage from restarting a database:
//
//	the lease ends        The quick resources, such as virtual IPs, must stop, because the cluster may now start them
//	                      elsewhere. This is the quick stop. All other resources keep running.
//	the ride-out is over  The policy (no-quorum-policy) is due: usually, everything must stop.
//
// If a new lease comes in between, the policy is called off. But the permit, the node's right to run resources, stays
// expired until the quick stop is done, or a virtual IP could answer on two nodes (rule R3 in
// crm/consensus/lease/DESIGN.md).
//
// The Permit tracks what must stop, and the Enforcer stops it.

// Request sets the ride-out that this node asks for. index is the raft log index of the configuration that it was read
// from. The call is ignored after the lease has expired, or if a newer configuration has been read before.
func (p *Permit) Request(rideOut lease.RideOutSpec, index uint64) {
	p.changeUnlessSettling(func() {
		if index < p.newestIndex || p.expired() {
			return
		}
		if changed := p.lease.Request(rideOut); changed {
			p.policyIndex = index // it is saved, so that the next daemon ignores older configurations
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

// Spares reports whether an instance of a resource may keep running at this moment without a lease. The executor, which
// runs the resource agents, asks this before it stops a resource for the end of the lease. Spares may be the first to
// notice that end, and then records the quick stop.
func (p *Permit) Spares(instance string) bool {
	p.mu.Lock()
	p.recordQuickStopIfDue()
	quick := p.quickStop.resources
	s := p.state()
	p.mu.Unlock()
	withinRideOut := s.rideOut.Span > 0 && p.cfg.Clock() < s.rideOutEnd
	// A running call of Enforcer.Force has a deadline to keep, so it does not wait for the ride-out.
	ridesOut := withinRideOut && !quick.Has(instance) && p.forcing.Load() == 0
	// Two sets of resources outlast even the ride-out: those that no other node may take over (s.spared), and harmless
	// ones whose stop is put off until this node hears the cluster again (s.deferred).
	return ridesOut || s.spared.Has(instance) || s.deferred.Has(instance)
}

// quickStop is the pending stop of the quick resources after a lease has expired. It is zero if there is none.
type quickStop struct {
	leaseEnd  time.Duration    // when that lease expired
	resources lease.Primitives // the ids of the quick resources
	failed    bool             // the last attempt to stop them has failed
}

func (q quickStop) pending() bool { return q.leaseEnd > 0 }

// recordQuickStopIfDue makes the quick stop pending if the lease has expired. The caller holds p.mu.
//
// A lease expires by the clock alone, and a timer could be late. So whoever needs to know about the quick stop, or is
// about to renew the lease, calls this first. Further calls for the same lease do nothing.
func (p *Permit) recordQuickStopIfDue() {
	if p.quickStop.pending() || !p.expired() {
		return
	}
	s := p.state()
	hasQuickResources := s.rideOut.Span > 0 && s.rideOut.Quick != ""
	stopsAreDeferred := s.deferred != "" // all stops wait until this node hears the cluster again (deferral.go)
	policyStopsThem := s.policy.StopsAll() && !stopsAreDeferred
	alreadyStopped := s.end == p.quickStoppedFor // the quick stop for this end of a lease is done
	if hasQuickResources && policyStopsThem && !alreadyStopped {
		p.quickStop = quickStop{leaseEnd: s.end, resources: s.rideOut.Quick}
	}
}

// MustStopQuick reports whether the lease has ended, and the quick resources have not stopped yet. Like Spares, it
// records the quick stop if nobody has done so.
func (p *Permit) MustStopQuick() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.recordQuickStopIfDue()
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
	if ctx.Err() != nil { // the ride-out is over, so the policy takes over at once; or the enforcer is ending
		return 0
	}
	e.permit.noteQuickStopResult(err)
	if err != nil {
		return min(policyRetry, e.permit.UntilDue())
	}
	return 0
}

// noteQuickStopResult takes the outcome of an attempt to stop the quick resources.
//
// A success finishes the quick stop, so a lease that has come meanwhile takes effect. A failure makes the permit count
// as settling ([Permit.MustSettle]), in which it takes no lease and no other change. The quick stop then stays pending
// until a retry succeeds, or the policy has stopped everything.
func (p *Permit) noteQuickStopResult(err error) {
	p.mu.Lock()
	p.quickStop.failed = err != nil
	p.mu.Unlock()
	p.changeUnlessSettling(p.finishQuickStop) // skipped if failed was just set
}

// finishQuickStop records that the quick resources have stopped. The caller holds p.mu.
func (p *Permit) finishQuickStop() {
	p.quickStoppedFor = p.state().end
	p.quickStop = quickStop{}
}
