package leaseholder

import (
	"context"

	"systole/crm/consensus/lease"
)

// This file lets an auxiliary (a node without a vote beside a two-node cluster) defer its stops: it keeps harmless
// resources running after its lease has ended. The lease may have ended because the cluster has no DC (leading node),
// and then nobody could start them again (rule A6 in crm/control/pair/DESIGN.md). It goes like this:
//
//  1. The lease ends. The kernel silences the virtual IPs, but nothing is stopped.
//  2. The node hears a DC, which may have started the resources elsewhere. That ends the deferral.
//  3. The node stops the resources. Only then does it take a lease, and its virtual IPs may answer again.

// deferral is what may keep running after the end of the lease.
type deferral struct {
	resources lease.Primitives // empty unless this node is an auxiliary
	ended     bool             // the deferral is over, so the stops are due; reset with the next lease
}

// Defer sets the resources whose stop may be deferred. index is the raft log index of the configuration that they were
// read from. The call is ignored after the lease has expired, or if a newer configuration has been read before.
func (p *Permit) Defer(resources lease.Primitives, index uint64) {
	p.changeUnlessSettling(func() {
		if index < p.newestIndex || p.expired() {
			return
		}
		if resources != p.deferral.resources {
			p.deferral.resources = resources
			p.policyIndex = index // it is saved, so that the next daemon ignores older configurations
		}
	})
}

// deferredUnder returns the resources whose stop is deferred under a policy (no-quorum-policy). The set is a string of
// ids, so "" means none. The caller holds p.mu.
func (p *Permit) deferredUnder(policy lease.Policy) lease.Primitives {
	// A permit that the daemon extends by itself (Permit.Hold) has the policy "stop" too, but never defers.
	stopsAsPromised := policy == lease.PolicyStop && p.heldUntil == 0
	if stopsAsPromised && !p.deferral.ended {
		return p.deferral.resources
	}
	return ""
}

// Deferring reports whether the lease has ended and the stops are deferred. The virtual IPs are then still configured,
// but the kernel silences them.
func (p *Permit) Deferring() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.deferring()
}

// deferring is Deferring for a caller that holds p.mu.
func (p *Permit) deferring() bool { return p.expired() && p.state().deferred != "" }

// endDeferral makes the deferred stops due.
func (p *Permit) endDeferral() {
	p.changeUnlessSettling(func() {
		if p.deferring() {
			p.deferral.ended = true
		}
	})
}

// keepDeferring puts all stops off once more if it may, and reports whether it did. If a resource runs whose stop may
// not be deferred, it ends the deferral for all, because the others may have to stop before that resource.
func (e *Enforcer) keepDeferring(ctx context.Context) bool {
	if !e.permit.Deferring() {
		return false
	}
	if e.mayHaveToStop(ctx) {
		e.permit.endDeferral()
		return false
	}
	e.lastDeferred = e.cfg.Clock() // the time that the stops may take counts from here
	return true
}
