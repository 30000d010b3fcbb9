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

// This file handles hiccups: a node is silent, or its disk stalls, but it recovers within the ride-out (the grace period after
// its lease has ended). A hiccup cancels a pending fencing, and is recorded as an event.

// errBack cancels the fencing of a silent node that has responded again.
const errBack = fencing.Cancelled("the node responded again before the fence device was used")

// stillLost returns nil if a node is still lost, and errBack if it has returned. It waits while the node is stopping.
func (h *heartbeater) stillLost(ctx context.Context, node string) error {
	for {
		presence := lease.Absent
		h.update(func() {
			if h.detector != nil {
				presence = h.detector.Presence(h.clock(), node)
			}
		})
		switch {
		case presence == lease.Absent:
			return nil
		case presence == lease.Present:
			return errBack
		case !wake.Sleep(ctx, h.timing.Beat):
			return context.Cause(ctx)
		}
	}
}

// granted is when this node last got a lease, and in which term.
type granted struct {
	at   time.Duration
	term uint64
}

// noteGrant reports a hiccup of this node if the DC cannot know its length: the DC is new, or is this node.
func (h *heartbeater) noteGrant(g lease.Grant) {
	last := h.granted
	h.granted = granted{h.clock(), g.Term}
	unwitnessed := g.Term != last.term || g.DC == h.name
	if last.at > 0 && unwitnessed && h.permit.UntilDue() > 0 {
		h.reportHiccup(h.name, h.granted.at-last.at)
	}
}

// reportHiccup makes an event of a silence that a node has ridden out. A pair reports its own.
func (h *heartbeater) reportHiccup(node string, length time.Duration) {
	span := h.permit.RideOut()
	if length < h.timing.DetectWithin || length > h.timing.DetectWithin+span || h.mode().Paired {
		return
	}
	h.recordEvent(hiccupEvent(node, length, span))
}

func hiccupEvent(node string, length, rideOut time.Duration) command.Told {
	return command.Told{Kind: events.KindHiccup, Time: time.Now(), Warning: true, Nodes: []string{node},
		Text: fmt.Sprintf("Node %s was out of contact for %.1f s and returned in time (ride-out is %v)", node, length.Seconds(), rideOut)}
}

// toleratesStalls reports whether this node asks the others to wait while its disk stalls. A daemon whose disk stalls right after
// a boot cannot read the options from the log. It then asks them to wait unless it is the leader, and the DC decides.
func (h *heartbeater) toleratesStalls() bool {
	if h.snap.Index == 0 {
		return h.dc.Elected == 0
	}
	return h.rideOut > 0
}
