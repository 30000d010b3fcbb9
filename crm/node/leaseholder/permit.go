package leaseholder

import (
	"sync"
	"sync/atomic"
	"time"

	"systole/crm/consensus/lease"
	"systole/crm/consensus/wake"
)

// This file has the Permit, a node's right to run resources, and the phases that it goes through:
//
//	leased      The DC (the leading node) renews the lease all the time.
//	riding out  The lease has expired. For a grace period, the ride-out, only the quick resources such as virtual IPs
//	            stop. A new lease ends this phase.
//	settling    The ride-out is over, so the policy is due: usually, everything must stop. No lease is accepted.
//	settled     The policy has been applied. The node may take a lease again.
//
// The policy is the option no-quorum-policy in the CIB, the cluster's configuration. The node promises it to the DC in
// beats, its requests for a lease, and the DC answers with grants. The kernel guard is a firewall rule that silences
// the virtual IPs at the end of the permit, even if the daemon hangs.
//
// Two things can put off the stops. In a two-node cluster, the daemon may hold the permit: extend it by itself
// (hold.go). And a node without a vote may defer the stops of harmless resources until it hears a DC (deferral.go).

// Permit is this node's right to run resources. Make one with [New] for each run of the daemon. Its methods for the
// exchange with the DC are in beats.go.
//
// A Permit never stops a resource; its [Enforcer] does. It is safe for concurrent use, and nobody waits while holding
// its lock.
type Permit struct {
	cfg         Config
	incarnation uint64        // the number of this run of the daemon
	changed     chan struct{} // wakes the enforcer
	lapses      atomic.Uint64 // how often a lease has followed one that had expired
	forcing     atomic.Int32  // how many calls of Enforcer.Force are running
	stopFailed  atomic.Bool   // the enforcer's last attempt to apply the policy has failed

	mu            sync.Mutex // guards the fields below
	lease         *lease.NodeLease
	applied       lease.Policy  // the policy that has been applied since the lease ended; NoPolicy for none
	endAtLastTick time.Duration // see Tick
	guardReleased bool          // see ReleaseGuard

	// These fields track what the beats promise; see beats.go.
	promised      lease.Policy
	newestIndex   uint64        // log index of the newest CIB from which a promise was read
	policyIndex   uint64        // log index of the first CIB with the present policy, ride-out and deferral
	heldBackSince time.Duration // since when a stricter policy is waiting for a lease; 0 if none is
	stricterSince time.Duration // when the policy last became stricter after the ride-out

	// These fields are for a machine of a two-node cluster; see hold.go.
	heldUntil  time.Duration // until when the daemon itself has extended the permit; 0 if it has not
	spared     lease.Spared  // what keeps running after that
	rideOutCap time.Duration // when the ride-out after that ends at the latest; 0 for no limit

	quickStop       quickStop     // the stops that are due during the ride-out; see rideout.go
	quickStoppedFor time.Duration // the last end of a lease for which those stops have been made
	deferral        deferral      // the stops that may wait for a DC; see deferral.go
}

// New makes the permit of one run of the daemon, which promises the policy until it has read the configuration.
// earlier is what an earlier run has saved, or zero; the rest of that run's lease is taken over.
func New(cfg Config, incarnation uint64, policy lease.Policy, earlier Saved) *Permit {
	if cfg.Ending == nil {
		cfg.Ending = NewTimerAlarm()
	}
	promise := lease.Record{Policy: policy, GiveUp: cfg.Timing.GiveUp}
	p := &Permit{
		cfg:         cfg,
		incarnation: incarnation,
		changed:     make(chan struct{}, 1),
		lease:       lease.NewNodeLease(cfg.Timing, cfg.Node, incarnation, promise),
		promised:    policy,
	}
	p.lease.AdoptRideOut(earlier.RideOut)
	p.deferral.resources = earlier.Deferrable
	if earlier != (Saved{}) {
		p.adopt(earlier)
	}
	return p
}

// adopt takes over the lease of an earlier run of the daemon.
func (p *Permit) adopt(earlier Saved) {
	wasHeld := earlier.Held || earlier.Spared != (lease.Spared{}) // only a held permit spares resources
	if wasHeld {
		p.heldUntil, p.spared = earlier.End, earlier.Spared
		earlier.Policy = lease.PolicyIgnore // the saved "stop" came from the hold, and was not promised to a DC
	}
	p.lease.Adopt(earlier.End, earlier.Usual, earlier.Policy)
	p.promised = earlier.Policy
	p.newestIndex, p.policyIndex = earlier.Index, earlier.Index
	p.renewGuard(p.state())
}

// permitState is what the kernel guard and the enforcer must know: when the permit ends, and what happens then.
type permitState struct {
	end           time.Duration // of the permit; 0 before the first lease
	rideOutEnd    time.Duration
	policyDue     time.Duration // rideOutEnd, or the later moment at which the policy became stricter
	policy        lease.Policy
	policyIndex   uint64        // see Permit.policyIndex
	usualLength   time.Duration // of a lease, except one that bridges a restart of the daemon
	rideOut       lease.RideOutSpec
	spared        lease.Spared     // what keeps running after a hold, because the peer may not take it over
	deferred      lease.Primitives // what keeps running after the lease, until a DC is heard
	guardReleased bool
}

// state combines the DC's lease with the daemon's own hold and the ride-out. The caller holds p.mu.
func (p *Permit) state() permitState {
	s := permitState{
		end:           p.lease.End(),
		policy:        p.lease.Policy(),
		policyIndex:   p.policyIndex,
		usualLength:   p.lease.Usual(),
		rideOut:       p.lease.RideOut(),
		guardReleased: p.guardReleased,
	}
	if p.heldUntil > 0 {
		s = p.withHold(s)
	}
	s.rideOutEnd = s.end + s.rideOut.Span
	s.policyDue = max(s.rideOutEnd, p.stricterSince)
	if p.quickStop.pending() {
		// Until the quick resources have stopped, a new grant moves only rideOutEnd: the permit stays expired.
		s.end = p.quickStop.leaseEnd
		s.rideOut.Quick = p.quickStop.resources
	}
	s.deferred = p.deferredUnder(s.policy)
	return s
}

func (p *Permit) snapshot() permitState {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.state()
}

// Remaining returns how much longer the permit lasts. It implements resources.Lease.
func (p *Permit) Remaining() time.Duration {
	now := p.cfg.Clock()
	p.mu.Lock()
	defer p.mu.Unlock()
	return max(0, p.state().end-now)
}

// End returns when the permit ends or has ended.
func (p *Permit) End() time.Duration { return p.snapshot().end }

// Policy returns what the node must do when the permit ends.
func (p *Permit) Policy() lease.Policy { return p.snapshot().policy }

// Lapses counts how often the permit has come back after its end.
func (p *Permit) Lapses() uint64 { return p.lapses.Load() }

// expired reports whether there has been a lease, and it is over. The caller holds p.mu.
func (p *Permit) expired() bool {
	end := p.state().end
	return end > 0 && p.cfg.Clock() >= end
}

// rideOutOver reports whether the ride-out after that lease is over too. The caller holds p.mu.
func (p *Permit) rideOutOver() bool {
	s := p.state()
	return s.end > 0 && p.cfg.Clock() >= s.rideOutEnd
}

// MustSettle reports whether the policy is due, and has not been applied yet. Until it has, this node neither asks for
// a lease nor takes one: a late grant would revive services that may have started elsewhere. The same holds during the
// ride-out if the quick resources have failed to stop.
func (p *Permit) MustSettle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.mustSettle()
}

func (p *Permit) mustSettle() bool {
	if p.quickStop.failed {
		return true // the node takes no grants, so that its ride-out runs out and the policy follows
	}
	policyIsDue := p.rideOutOver() && !p.deferring()
	return policyIsDue && !satisfies(p.applied, p.state().policy)
}

// satisfies reports whether a node that has applied one policy has thereby done what the required one asks for.
func satisfies(applied, required lease.Policy) bool {
	if applied == required || applied.StopsAll() {
		return true
	}
	// "ignore" asks for nothing, so any policy that has been applied will do.
	return applied != lease.NoPolicy && required == lease.PolicyIgnore
}

// noteApplied records which policy has been applied. The enforcer passes NoPolicy before it applies one, so that no
// lease is accepted meanwhile. If there is a lease again, noteApplied does nothing and returns false.
func (p *Permit) noteApplied(applied lease.Policy) (stillDue bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.rideOutOver() {
		return false
	}
	p.applied = applied
	if applied != lease.NoPolicy {
		p.finishQuickStop() // the policy has dealt with the quick resources too
	}
	return true
}

// Stopping reports whether the node is carrying out its policy, and nothing has failed so far.
func (p *Permit) Stopping() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.rideOutOver() && p.mustSettle() && !p.stopFailed.Load()
}

// StopFailed reports whether the enforcer's last attempt to carry out the policy has failed.
func (p *Permit) StopFailed() bool { return p.stopFailed.Load() }

// changeUnlessSettling runs modify under the lock, and passes the new end on to the kernel guard and the enforcer.
// While [Permit.MustSettle] is true, it drops the change: nothing may call off stops that are due.
func (p *Permit) changeUnlessSettling(modify func()) {
	p.mu.Lock()
	if p.mustSettle() {
		p.mu.Unlock()
		return
	}
	p.recordQuickStopIfDue() // first, or a new grant would hide that the lease had expired
	before := p.state()
	modify()
	after := p.state()
	now := p.cfg.Clock()
	wasValid, isValid := now < before.end, now < after.end
	if isValid { // the next end of the lease starts from scratch
		p.applied = lease.NoPolicy
		p.heldBackSince = 0
		p.deferral.ended = false
	}
	hadExpired := before.end > 0 && !wasValid
	if hadExpired && isValid {
		p.lapses.Add(1)
	}
	p.mu.Unlock()

	if after == before {
		return
	}
	p.publish(after)
	endsSooner := after.end < before.end
	if endsSooner || !wasValid { // for an ordinary renewal, it is enough that publish has moved the alarm
		p.wakeEnforcer()
	}
}

func (p *Permit) wakeEnforcer() { wake.Nudge(p.changed) }

// publish passes a new state to the kernel guard, to the alarm that wakes the enforcer, and to the store, in which the
// next run of the daemon finds it.
func (p *Permit) publish(s permitState) {
	p.renewGuard(s)
	p.cfg.Ending.Set(max(0, s.end-p.cfg.Clock()))
	if p.cfg.Store == nil {
		return
	}
	saved := Saved{
		Incarnation: p.incarnation, End: s.end, Usual: s.usualLength, Policy: s.policy, Index: s.policyIndex,
		Spared: s.spared, RideOut: s.rideOut, Deferrable: s.deferred,
	}
	if s.policyDue > s.rideOutEnd { // the policy became stricter later, and the time for the stops counts from then
		saved.End = s.policyDue
		saved.RideOut = lease.RideOutSpec{}
	}
	_ = p.cfg.Store.Save(saved) // after an error, the next daemon merely cannot adopt the lease
}

// renewGuard sets the kernel guard to what remains of the lease at this moment, so that a late grant cannot lengthen
// it.
func (p *Permit) renewGuard(s permitState) {
	if p.cfg.Guard == nil {
		return
	}
	keepsAddresses := s.guardReleased || s.policy.KeepsAll() || s.spared.Addresses
	if keepsAddresses {
		p.cfg.Guard.Renew(Forever)
	} else {
		p.cfg.Guard.Renew(max(0, s.end-p.cfg.Clock()))
	}
}

// Tick lets the kernel guard catch up when the grants stop coming. The guard may skip a renewal that moves its end only
// a little, so Tick repeats the last one if the end has not moved since the previous call. Call it whenever the timer
// for the beats fires, which it does in each interval without a grant.
func (p *Permit) Tick() {
	p.mu.Lock()
	s := p.state()
	endUnchanged := s.end == p.endAtLastTick
	p.endAtLastTick = s.end
	p.mu.Unlock()
	if endUnchanged && s.end > p.cfg.Clock() {
		p.renewGuard(s)
	}
}

// ReleaseGuard keeps the kernel guard from silencing this node's addresses, when the daemon ends in good order and
// leaves unmanaged ones running. The next daemon puts them under its lease again.
func (p *Permit) ReleaseGuard() {
	p.mu.Lock()
	p.guardReleased = true
	s := p.state()
	p.mu.Unlock()
	p.renewGuard(s)
}
