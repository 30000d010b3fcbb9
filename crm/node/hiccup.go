package node

import (
	"context"
	"fmt"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/wake"
	"systole/crm/control/fencing"
	"systole/crm/service/events"
)

// This file handles hiccups. In a hiccup a node is silent, or its disk stalls, but it recovers within the ride-out: the
// grace period between the end of its lease (its right to run resources) and the stop of those resources. A hiccup
// cancels a pending fencing, and is recorded as an event, so that the administrator learns of it.

// errBack cancels the fencing of a silent node that has responded again.
const errBack = fencing.Cancelled("the node responded again before the fence device was used")

// stillLost is the last check before a silent node is fenced. It returns nil if the node is still lost, and errBack if
// it has returned. While the node says that it is stopping its resources, stillLost waits for the outcome.
func (h *heartbeater) stillLost(ctx context.Context, node string) error {
	for {
		switch h.presence(node) {
		case lease.Absent:
			return nil
		case lease.Present:
			return errBack
		}
		if !wake.Sleep(ctx, h.timing.Beat) {
			return context.Cause(ctx)
		}
	}
}

// presence returns what the DC (the elected coordinator) hears of a node. Any other node hears nothing.
func (h *heartbeater) presence(node string) lease.Presence {
	presence := lease.Absent // only the DC has a detector
	h.update(func() {
		if h.detector != nil {
			presence = h.detector.Presence(h.clock(), node)
		}
	})
	return presence
}

// grantReceipt says when this node got a lease, and in which term of a DC. The zero value means never.
type grantReceipt struct {
	at   time.Duration
	term uint64
}

// checkForOwnHiccup is called for each grant of a lease to this node, and measures the gap since the last one. Normally
// the DC reports a node's hiccup. But it does not know the length if it was elected during the gap, or is the node
// itself. Then this node reports it.
func (h *heartbeater) checkForOwnHiccup(grant lease.Grant) {
	last := h.lastGrant
	h.lastGrant = grantReceipt{at: h.clock(), term: grant.Term}
	isFirstGrant := last.at <= 0
	dcSawTheGap := grant.Term == last.term && grant.DC != h.name
	if isFirstGrant || dcSawTheGap {
		return
	}
	if backInTime := h.permit.UntilDue() > 0; backInTime { // the stop of its resources is not due
		h.reportHiccup(h.name, h.lastGrant.at-last.at)
	}
}

// reportHiccup records an event if a silence was long enough to be noticed, but ended within the ride-out.
func (h *heartbeater) reportHiccup(node string, silence time.Duration) {
	rideOut := h.permit.RideOut()
	isHiccup := h.timing.DetectWithin <= silence && silence <= h.timing.DetectWithin+rideOut
	if isHiccup && !h.mode().Paired { // a two-node cluster reports its own; see reportPairHiccup
		h.recordEvent(hiccupEvent(node, silence, rideOut))
	}
}

func hiccupEvent(node string, silence, rideOut time.Duration) command.Told {
	text := fmt.Sprintf("Node %s was out of contact for %.1f s and returned in time (ride-out is %v)",
		node, silence.Seconds(), rideOut)
	return command.Told{Kind: events.KindHiccup, Time: time.Now(), Warning: true, Nodes: []string{node}, Text: text}
}

// toleratesStalls reports whether this node asks the others to wait while its disk stalls. It does if the cluster has a
// ride-out.
func (h *heartbeater) toleratesStalls() bool {
	if knowsOptions := h.snap.Index > 0; knowsOptions {
		return h.rideOut > 0
	}
	// The disk may have stalled right after a boot, before the log was read. A follower then asks anyway, and the DC
	// decides. A leader has nobody who would decide for it.
	isLeader := h.dc.Elected != 0 // the time of this node's election
	return !isLeader
}
