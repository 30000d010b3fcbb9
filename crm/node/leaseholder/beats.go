package leaseholder

import (
	"time"

	"systole/crm/consensus/lease"
)

// This file is the Permit's exchange with the DC, the node that leads the cluster. A beat is a heartbeat that asks for
// a lease, and promises a policy: what this node will do when the lease ends. A grant is the DC's answer.
//
// Set the promise with [Permit.Promise], send each [Permit.Beat] to the DC, and pass the answer to [Permit.Granted].
// Ask [Permit.Order] before acting on an order.

// Promise sets what the next beats promise, as read from the CIB at the given log index.
func (p *Permit) Promise(promise lease.Record, index uint64) {
	p.mu.Lock()
	before := p.state()
	promise.Policy = p.choosePolicy(promise.Policy, index)
	p.lease.Promise(promise)
	if p.rideOutOver() {
		p.noteStricterPromise(before)
	}
	after := p.state()
	p.mu.Unlock()
	if after != before {
		p.publish(after)
		p.wakeEnforcer()
	}
}

// choosePolicy returns the policy to promise, given the one that the CIB at index configures. The caller holds p.mu.
func (p *Permit) choosePolicy(configured lease.Policy, index uint64) lease.Policy {
	if index < p.newestIndex { // this daemon, or an earlier run, has already read a newer CIB
		return p.lease.Policy()
	}
	if configured != p.promised {
		if p.holdsBack(configured) {
			return p.promised
		}
		p.promised, p.policyIndex = configured, index
	}
	p.newestIndex, p.heldBackSince = index, 0
	return configured
}

// leastHoldBack is enough for an election, or for reading the rest of the log, on a busy machine.
const leastHoldBack = 3 * time.Second

// holdsBack reports whether a new, stricter policy must wait a little. Without a lease it would stop the resources at
// once. But a node that reads such a change has just got its network back, and will most likely have a lease in a
// moment. The first call starts the wait. The caller holds p.mu.
func (p *Permit) holdsBack(policy lease.Policy) bool {
	leaseExpired := p.lease.End() != 0 && p.lease.Remaining(p.cfg.Clock()) <= 0
	isStricter := policy.StopsAll() && !p.lease.Policy().StopsAll()
	if !leaseExpired || !isStricter {
		return false
	}
	now := p.cfg.Clock()
	if p.heldBackSince == 0 {
		p.heldBackSince = now
	}
	return now < p.heldBackSince+max(2*p.cfg.Timing.DetectWithin, leastHoldBack)
}

// noteStricterPromise handles a promise that changes when the old policy is already due. If more must stop now, the
// time for those stops counts from this moment. The caller holds p.mu.
func (p *Permit) noteStricterPromise(before permitState) {
	after := p.state()
	if after.policy != before.policy && !before.policy.StopsAll() {
		p.stricterSince = p.cfg.Clock()
	}
	if after.spared != before.spared { // what was left running must stop before a beat promises that it has
		p.stricterSince = p.cfg.Clock()
		p.applied = lease.NoPolicy
	}
}

// Pace returns the time between two beats.
func (p *Permit) Pace() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lease.Pace()
}

// Beat makes the next beat; appliedIndex is how far this node has applied the log. A beat may shorten the long lease
// that has bridged a restart of the daemon. The DC may rely on the shorter lease as soon as it has the beat, so the
// kernel guard is updated before Beat returns.
func (p *Permit) Beat(appliedIndex uint64) lease.Beat {
	p.mu.Lock()
	before := p.state()
	beat := p.lease.Beat(p.cfg.Clock(), appliedIndex)
	after := p.state()
	p.mu.Unlock()
	if after != before {
		p.publish(after)
		p.wakeEnforcer()
	}
	return beat
}

// Granted handles the answer to a beat.
func (p *Permit) Granted(grant lease.Grant) {
	p.change(func() {
		// A DC may have started the resources elsewhere, so stops that were put off must come before its lease. A
		// grant that only prolongs the lease comes from a node that is not the DC.
		if p.deferring() && !grant.Prolongs() {
			p.deferral.ended = true
			return
		}
		// An interim grant renews the lease, but cannot relax the policy. While virtual IPs still have to stop, a
		// policy that keeps resources running would let them answer again too early.
		grant.Interim = grant.Interim || p.quickStop.pending()
		p.lease.Granted(p.cfg.Clock(), grant)
	})
}

// Granting reports whether this node has a lease from a DC, and returns the policy that the DC may rely on.
func (p *Permit) Granting() (bool, lease.Policy) {
	now := p.cfg.Clock()
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lease.Remaining(now) > 0, p.lease.Policy()
}

// Hello acknowledges a new DC's term. If it returns true, the caller must send a beat at once.
func (p *Permit) Hello(hello lease.Hello) bool {
	p.endDeferral()
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lease.Hello(p.cfg.Clock(), hello)
}

// Order acknowledges the term of an order from the DC, and returns an error if the order must not be carried out.
// beat is the number of this node's newest beat that the DC had received; the order expires with that beat's lease.
func (p *Permit) Order(dc string, term, beat uint64) error {
	now := p.cfg.Clock()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lease.Acknowledge(dc, term)
	return p.lease.Order(now, term, beat)
}

// DC returns the DC and term that this node last acknowledged.
func (p *Permit) DC() (name string, term uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lease.DC()
}

// Lead takes the place of grants on the DC itself. Call it whenever the DC's right to lead has been renewed until end.
func (p *Permit) Lead(term uint64, end time.Duration) {
	p.change(func() { p.lease.Lead(term, end) })
}

// Follow ends Lead. It is allowed even while [Permit.MustSettle] is true, because it never extends the lease.
func (p *Permit) Follow() {
	p.mu.Lock()
	p.lease.Follow()
	p.mu.Unlock()
	p.wakeEnforcer()
}
