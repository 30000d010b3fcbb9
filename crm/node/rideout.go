package node

import (
	"context"
	"fmt"
	"time"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/consensus/wake"
	"systole/crm/control/division"
	"systole/crm/control/fencing"
	"systole/crm/effective"
	"systole/crm/lease"
	"systole/crm/service/events"
)

// This file connects the second deadline (crm/lease/DESIGN.md) with the configuration, the fence devices and the events.

// requestRideOut has the next beats ask for the ride-out of the newest CIB. It may take long. A branch changes nothing: the peer goes by the shared log.
func (b *bound) requestRideOut() {
	snap := b.store.Snapshot()
	regime := b.regime()
	if regime.Secluded {
		return
	}
	layout := division.Majority
	if regime.KeepsRunning {
		layout = division.Pair
	}
	var reprieve lease.Reprieve
	// The DC is about to give such a node up. A ride-out after that would only delay the failover.
	diskFailed := b.store.RefusesLog() || b.store.StalledAlone() > lease.StallPatience-3*lookEvery
	spent := diskFailed && layout == division.Majority
	if command.AllRideOut(snap.CIB) && !spent {
		reprieve = b.configured.reprieve(snap.CIB, layout)
	}
	b.right.Request(b.budget(snap.CIB).Shorten(reprieve), snap.Logged)
}

// reprieve is the ride-out that the configuration asks for.
func (k *configured) reprieve(c *cib.CIB, layout division.Layout) (r lease.Reprieve) {
	k.with(c, func(v *effective.View) {
		if _, ok := k.reprieves[layout]; !ok {
			k.reprieves[layout] = division.Reprieve(v, layout)
		}
		r = k.reprieves[layout]
	})
	return r
}

// LinkPatience is for how long the link of an address may be down before that is a failure: the ride-out, if data is tied to the address.
func (n *Node) LinkPatience(resource string) (span time.Duration) {
	n.intake.configured.with(n.lastKnown(), func(v *effective.View) {
		if division.TiedToData(v)[resource] {
			span = n.right.RideOut()
		}
	})
	return span
}

// askPowerEvery is the pause between two questions to the fence device of a suspect node.
const askPowerEvery = time.Second

// watchPower ends the wait for a suspect node as soon as its fence device says that it is off.
func (f *fences) watchPower(ctx context.Context, node string) {
	if f.awaitOff(ctx, node) {
		f.heart.do(func() {
			if f.heart.detector != nil {
				f.heart.detector.SeenOff(node)
			}
		})
	}
}

// awaitOff asks the fence devices until they say that a node is off. It returns false when ctx is done.
func (f *fences) awaitOff(ctx context.Context, node string) bool {
	for !fencing.SeenOff(ctx, f.setup(f.lastKnown(), node).ByPower(), node, f.turns.Around(f.run)) {
		if !wake.Sleep(ctx, askPowerEvery) {
			return false
		}
	}
	f.log.Info("the fence device reports that the node is off, so the cluster does not wait for it", "node", node)
	return true
}

// errBack calls off a fencing for silence.
const errBack = fencing.Cancelled("the node responded again before the fence device was used")

// stillLost waits while a lost node is stopping its resources, and returns errBack if it is lost no longer.
func (h *heart) stillLost(ctx context.Context, node string) error {
	for {
		presence := lease.Absent
		h.do(func() {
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
func (h *heart) noteGrant(g lease.Grant) {
	last := h.granted
	h.granted = granted{h.clock(), g.Term}
	unwitnessed := g.Term != last.term || g.DC == h.name
	if last.at > 0 && unwitnessed && h.right.UntilDue() > 0 {
		h.tellHiccup(h.name, h.granted.at-last.at)
	}
}

// tellHiccup makes an event of a silence that a node has ridden out. A pair reports its own.
func (h *heart) tellHiccup(node string, length time.Duration) {
	span := h.right.RideOut()
	if length < h.timing.DetectWithin || length > h.timing.DetectWithin+span || h.regime().Paired {
		return
	}
	h.remember(hiccup(node, length, span))
}

func hiccup(node string, length, rideOut time.Duration) command.Told {
	return command.Told{Kind: events.ToldHiccup, Time: time.Now(), Warning: true, Nodes: []string{node},
		Text: fmt.Sprintf("Node %s was out of contact for %.1f s and returned in time (ride-out is %v)", node, length.Seconds(), rideOut)}
}

// toleratesStalls says whether a stalled disk is waited for. A daemon learns the options only from the log, and cannot take that
// while its disk stalls. So until then it asks for patience as a follower, and the DC decides.
func (h *heart) toleratesStalls() bool {
	if h.snap.Index == 0 {
		return h.dc.Elected == 0
	}
	return h.rideOut > 0
}
