package node

import (
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/lease"
	"systole/crm/control/controller"
)

// This file extends the leases of auxiliaries, the nodes without a vote beside a pair, while the pair has no DC (rules A2,
// A3 and A7 in crm/control/pair/DESIGN.md). It runs under the heartbeater's lock, and must never wait.

// prolong answers the beat of an auxiliary if no DC can.
func (h *heartbeater) prolong(b lease.Beat) {
	isDC := h.detector != nil && !h.dc.Apart
	asksForLease := !b.Leaving && !b.Stopping
	if isDC || !asksForLease || h.withheld[b.Node] > 0 || !h.store.IsAuxiliary(b.Node) {
		return
	}
	if h.mode().Prolongs && h.store.VotesUnbound() {
		g := lease.Prolong(b, h.timing)
		g.Interim = !h.mayResume(b.Node)
		h.replies = append(h.replies, reply{b.Node, true, g})
	}
}

// intactNodes caches the result of [controller.Intact] for one CIB: the auxiliaries from which no DC has moved anything.
type intactNodes struct {
	of    *cib.CIB
	names []string
}

// mayResume reports whether an auxiliary may get its lease back after it has ended: no DC may have moved its resources. That is
// known only on a branch, the private copy of the CIB that a machine builds from its whole log when it loses its peer.
func (h *heartbeater) mayResume(auxiliary string) bool {
	snap := h.store.Snapshot()
	if !snap.Apart {
		return false
	}
	if h.intact.of != snap.CIB {
		h.intact = intactNodes{snap.CIB, controller.Intact(snap.CIB, h.auxiliaries(), time.Now())}
	}
	return slices.Contains(h.intact.names, auxiliary)
}

// allowForProlonging restarts the detector's timers for the auxiliaries if the DC lease may have had a gap since the last
// call, because the peer may have extended their leases in that gap.
func (h *heartbeater) allowForProlonging() {
	end := h.store.LeaseEnd(h.term) // before the clock is read, or a pause between the two could hide a gap
	now := h.clock()
	hadGap := now >= h.leasedUntil
	h.leasedUntil = end
	if !hadGap {
		return
	}
	for _, name := range h.auxiliaries() {
		h.detector.Prolonged(now, name)
	}
}

func (h *heartbeater) auxiliaries() []string {
	return slices.DeleteFunc(slices.Clone(h.nodes), func(name string) bool { return !h.store.IsAuxiliary(name) })
}
