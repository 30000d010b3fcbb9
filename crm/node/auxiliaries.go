package node

import (
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/lease"
	"systole/crm/control/controller"
)

// This file keeps the leases of auxiliaries alive while a two-node cluster (a pair) has no DC. An auxiliary is a
// further node without a vote, such as a web server. Like any node, it may run resources only while it has a lease,
// which it asks for in beats, and which normally only the DC (the elected coordinator) grants. Without this file, the
// loss of either machine of the pair would stop the auxiliaries too.
//
// The rule numbers are those of crm/control/pair/DESIGN.md. All of this runs under the heartbeater's lock, and must
// never wait.

// prolongAuxiliaryLease extends the lease of an auxiliary that asks for one, if no DC can exist (rule A2).
func (h *heartbeater) prolongAuxiliaryLease(beat lease.Beat) {
	// Only a DC has a detector. One that is apart has lost its peer, and is DC only for itself.
	isClusterDC := h.detector != nil && !h.dc.Apart // then answerBeat gives a normal grant
	asksForLease := !beat.Leaving && !beat.Stopping
	isBarred := h.withheld[beat.Node] > 0 // for example, so that its watchdog resets it
	if isClusterDC || !asksForLease || isBarred || !h.store.IsAuxiliary(beat.Node) {
		return
	}
	// The peer can be DC in two ways: as the only voter, or with this machine's vote. Both must be ruled out.
	peerCannotGoAlone := h.mode().Prolongs
	if peerCannotGoAlone && h.store.VotesUnbound() { // unbound: this machine's promise to support a leader has expired
		grant := lease.Prolong(beat, h.timing)
		grant.Interim = !h.mayResume(beat.Node) // an interim grant extends a lease, but does not revive an ended one
		h.replies = append(h.replies, reply{to: beat.Node, isGrant: true, Message: grant})
	}
}

// intactNodes caches the result of [controller.Intact] for one CIB.
type intactNodes struct {
	source *cib.CIB
	names  []string // the auxiliaries from which no DC has moved anything
}

// mayResume reports whether an auxiliary may get its lease back after that has ended. It may if no DC has moved any of
// its resources (rule A7). Only a branch shows that: the private copy of the CIB (the cluster's configuration and
// status) that a machine builds from its whole log when it loses its peer.
func (h *heartbeater) mayResume(auxiliary string) bool {
	snap := h.store.Snapshot()
	if isBranch := snap.Apart; !isBranch {
		return false
	}
	if h.intact.source != snap.CIB {
		h.intact = intactNodes{source: snap.CIB, names: controller.Intact(snap.CIB, h.auxiliaries(), time.Now())}
	}
	return slices.Contains(h.intact.names, auxiliary)
}

// resetAuxiliarySilenceAfterGap runs on the DC. Its DC lease, the right to act as DC, may have had a gap since the last
// call, and the peer may have extended leases in that gap. The DC must wait for those too before it moves an
// auxiliary's resources. So the silence of each auxiliary then counts from now (rule A3).
func (h *heartbeater) resetAuxiliarySilenceAfterGap() {
	end := h.store.LeaseEnd(h.term) // before the clock is read, or a pause between the two could hide a gap
	now := h.clock()
	hadGap := now >= h.lastDCLeaseEnd // the lease that the last call saw has run out
	h.lastDCLeaseEnd = end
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
