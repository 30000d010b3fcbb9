package leaseholder

import (
	"time"

	"systole/crm/consensus/lease"
)

// This file is the Permit's exchange with the DC, the node that leads the cluster. A beat is a heartbeat that asks for
// a lease, and promises a policy: what this node will do when the lease ends. A grant is the DC's answer. The policy
// comes from the CIB, the cluster's configuration, whose versions are numbered by their index in the raft log.
//
// After a lease has ended, the policy is due only after a grace period, the ride-out. The Enforcer then applies it.
// Whatever moves the end of the lease must be published: passed to the Enforcer's alarm, and to the kernel guard, which
// silences the virtual IPs at that moment.
//
// Set the promise with [Permit.Promise], send each [Permit.Beat] to the DC, and pass the answer to [Permit.Granted].
// Ask [Permit.Order] before acting on an order.

// Promise sets what the next beats promise, as read from the CIB at the given log index.
func (p *Permit) Promise(promise lease.Record, index uint64) {
	p.mu.Lock()
	before := p.state()
	promise.Policy = p.choosePolicy(promise.Policy, index)
	p.lease.Promise(promise)
	if p.rideOutOver() { // the old policy is due, or has been applied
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
		if p.holdBack(configured) {
			return p.promised
		}
		p.promised, p.policyIndex = configured, index
	}
	p.newestIndex = index
	p.heldBackSince = 0 // no policy is waiting any more
	return configured
}

// leastHoldBack is enough for an election, or for reading the rest of the log, on a busy machine.
const leastHoldBack = 3 * time.Second

// holdBack makes a new, stricter policy wait a little if the lease has expired, and reports whether it must still wait.
// The first call starts the wait. The caller holds p.mu.
//
// Without a lease, a change from "ignore" to "stop" would stop the resources at once. But a node that reads such a
// change has just got its network back, and will most likely have a lease in a moment.
func (p *Permit) holdBack(policy lease.Policy) bool {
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
	moreMayHaveToStop := after.policy != before.policy && !before.policy.StopsAll()
	if moreMayHaveToStop {
		p.stricterSince = p.cfg.Clock()
	}
	// The old policy may have spared some resources: left them running. They must stop before a beat promises that they
	// have, so the policy counts as not applied yet.
	if after.spared != before.spared {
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
	p.changeUnlessSettling(func() {
		// This node may have put off its stops while it heard no DC (deferral.go). A DC may have started the resources
		// elsewhere meanwhile, so its grant is dropped, and makes those stops due instead. A grant that merely prolongs
		// the lease comes from a node that is not the DC, and which has started nothing.
		if p.deferring() && !grant.Prolongs() {
			p.deferral.ended = true
			return
		}
		// If the lease had ended, the virtual IPs may still have to stop (the quick stop). A grant that put a laxer
		// policy in force, such as "ignore", would let them answer again too early. So it is treated as interim: it
		// renews the lease, but leaves the policy as it is.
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
	p.endDeferral() // there is a DC again, so stops that were put off are due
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
	p.changeUnlessSettling(func() { p.lease.Lead(term, end) })
}

// Follow ends Lead. Unlike a grant, it takes effect even while the policy is being applied, because it never extends
// the lease.
func (p *Permit) Follow() {
	p.mu.Lock()
	p.lease.Follow()
	p.mu.Unlock()
	p.wakeEnforcer()
}
