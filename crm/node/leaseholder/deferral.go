package leaseholder

import (
	"context"

	"systole/crm/consensus/lease"
)

// This file lets an auxiliary (a node without a vote beside a two-node cluster) keep harmless resources running after
// its lease has ended, because without a DC, the leading node, nobody could start them again (rule A6 in
// crm/control/pair/DESIGN.md). When the node hears a DC, it must stop them before its virtual IPs may answer again:
// that DC may have started them elsewhere.

// deferral is what may keep running after the end of the lease.
type deferral struct {
	resources lease.Primitives // empty unless this node is an auxiliary
	ended     bool             // the deferral is over, so the stops are due; reset with the next lease
}

// Defer sets the resources whose stop may be deferred, as read from the CIB at the given log index. It changes nothing
// after the lease has expired, or if a newer CIB has been read before.
func (p *Permit) Defer(resources lease.Primitives, index uint64) {
	p.change(func() {
		if index < p.newestIndex || p.expired() {
			return
		}
		if resources != p.deferral.resources {
			p.deferral.resources = resources
			p.policyIndex = index // so that the next daemon ignores older CIBs
		}
	})
}

// deferrable returns the resources whose stop is deferred under a policy, or "" for none. The caller holds p.mu.
func (p *Permit) deferrable(policy lease.Policy) lease.Primitives {
	stopsAsPromised := policy == lease.PolicyStop && p.heldUntil == 0 // and not because Permit.Hold has run out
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

func (p *Permit) deferring() bool { return p.expired() && p.state().deferrable != "" }

// endDeferral makes the deferred stops due.
func (p *Permit) endDeferral() {
	p.change(func() {
		if p.deferring() {
			p.deferral.ended = true
		}
	})
}

// deferStops reports whether all stops can still be deferred. If any resource must stop now, it ends the deferral for
// all of them, because the others may have to stop before that resource.
func (e *Enforcer) deferStops(ctx context.Context) bool {
	if !e.permit.Deferring() {
		return false
	}
	if e.mayHaveToStop(ctx) {
		e.permit.endDeferral()
		return false
	}
	e.lastDeferred = e.cfg.Clock()
	return true
}
