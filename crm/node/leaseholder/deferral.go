package leaseholder

import (
	"context"

	"systole/crm/consensus/lease"
)

// This file lets an auxiliary (a node without a vote beside a two-node cluster) keep harmless resources running after its lease
// has ended, because without a DC nobody could start them again (rule A6 in crm/control/pair/DESIGN.md). When the node hears a
// DC, it must stop them before its virtual IPs may answer again: that DC may have started them elsewhere.

// deferral is what may keep running after the end of the lease.
type deferral struct {
	resources lease.Primitives // empty on other nodes
	ended     bool             // the deferral is over, so the stops are due; reset with the next lease
}

// Defer sets the resources whose stop may be deferred, as read from the CIB at the given log index. It does nothing without a
// lease, or if a newer CIB has been read before.
func (r *Permit) Defer(resources lease.Primitives, index uint64) {
	r.change(func() {
		if index >= r.index && !r.expired() && resources != r.deferral.resources {
			r.deferral.resources = resources
			r.policyIndex = index // so that the next daemon ignores older CIBs
		}
	})
}

// deferrable returns the resources whose stop is deferred under a policy. The caller holds r.mu.
func (r *Permit) deferrable(policy lease.Policy) lease.Primitives {
	if r.deferral.ended || policy != lease.PolicyStop || r.heldUntil > 0 {
		return ""
	}
	return r.deferral.resources
}

// Deferring reports whether the lease has ended and the stops are deferred. Guarded addresses are then configured, but silent.
func (r *Permit) Deferring() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.deferring()
}

func (r *Permit) deferring() bool { return r.expired() && r.state().deferrable != "" }

// endDeferral makes the deferred stops due.
func (r *Permit) endDeferral() {
	r.change(func() {
		if r.deferring() {
			r.deferral.ended = true
		}
	})
}

// deferStops reports whether all stops can still be deferred. If any resource must stop now, it ends the deferral for all of
// them, because the others may have to stop before that resource.
func (k *Enforcer) deferStops(ctx context.Context) bool {
	if !k.permit.Deferring() {
		return false
	}
	if k.exec.Loaded(ctx) && len(k.exec.Unspared()) == 0 {
		k.deferredUntil = k.cfg.Clock()
		return true
	}
	k.permit.endDeferral()
	return false
}
