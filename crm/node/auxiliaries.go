package node

import (
	"slices"

	"systole/crm/lease"
)

// This file is the part of the heart that keeps auxiliaries serving while their pair has no DC (rules A2 and A3 in
// crm/control/pair/DESIGN.md). It runs under the heart's lock, and must never wait.

// prolong answers the beat of an auxiliary if no DC can.
func (h *heart) prolong(b lease.Beat) {
	isDC := h.detector != nil && !h.dc.Apart
	asksForLease := !b.Leaving && !b.Stopping
	if isDC || !asksForLease || h.withheld[b.Node] > 0 || !h.store.IsAuxiliary(b.Node) {
		return
	}
	if h.regime().Prolongs && h.store.VotesUnbound() {
		h.replies = append(h.replies, reply{b.Node, true, lease.Prolong(b, h.timing)})
	}
}

// allowForProlonging makes the detector wait anew for the auxiliaries if the DC lease may have had a gap since the last call.
func (h *heart) allowForProlonging() {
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

func (h *heart) auxiliaries() []string {
	return slices.DeleteFunc(slices.Clone(h.nodes), func(name string) bool { return !h.store.IsAuxiliary(name) })
}
