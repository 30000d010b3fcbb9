package pair

import (
	"cmp"
	"time"

	"systole/crm/control/risk"
	"systole/resources"
)

// This file decides which of two machines that have lost contact gets the first turn to fence (switch off) the other.
// Each computes that from the last heartbeats, and both must come to the same result (rule P13).
//
// The heavier machine, which runs more, should survive a cut link, so it normally goes first. But if it dies, the
// failover then waits for a whole unused turn. So a lighter machine that can tell a death from a cut link goes first
// instead, and uses that turn only if it sees the signs of death (race.go):
//
//	                  its address  first turn                second turn
//	the heavier dies  is silent    the lighter fences it
//	the link is cut   answers      the lighter lets it pass  the heavier fences the lighter

// Names are those of a machine and its peer.
type Names struct{ Self, Peer string }

func (n Names) hasLowerName() bool { return n.Self < n.Peer }

// Weight is how many resources a machine runs, and how many of them are promoted.
type Weight struct{ Promoted, Active uint32 }

// runsMore reports whether this machine is the heavier one. Of two equal machines, that is the one with the lower name.
func (n Names) runsMore(own, theirs Weight) bool {
	return cmp.Or(
		cmp.Compare(own.Promoted, theirs.Promoted),
		cmp.Compare(own.Active, theirs.Active),
		cmp.Compare(n.Peer, n.Self), // reversed, so that the lower name wins
	) > 0
}

// Rank is everything about a machine that the order depends on. It is frozen when contact is lost.
type Rank struct {
	Weight
	HasAddress   bool          // it holds a virtual IP
	HasThirdHost bool          // it may rely on a third host to test its network; see [Settings.reliesOnThirdHost]
	RideOut      time.Duration // the grace period that it gives a silent peer
}

// Add counts an active resource. Fence devices do not count, because any node can use them.
func (r *Rank) Add(agent resources.AgentID, promoted bool) {
	if promoted {
		r.Promoted++
	}
	if agent.Class != resources.ClassStonith {
		r.Active++
	}
	if risk.Of(agent) == risk.Address {
		r.HasAddress = true
	}
}

// reliesOnThirdHost reports whether a machine may trust a third host's answer to show that its own network works, and
// so that a silent peer is dead. A tie-breaker is a host that is configured for this test. Without one, a router that
// answers will do if there are several cluster links.
func (s Settings) reliesOnThirdHost(hasLinksAndRouter bool) bool {
	if len(s.TieBreakers) > 0 {
		// With sbd (fencing through a shared disk), a first turn for the lighter machine would save little time, and
		// could reset the active machine after a cut link.
		return !s.UsesSBD
	}
	return hasLinksAndRouter
}

// Order is a machine's place in the turns.
type Order struct {
	Heavier   bool // this machine should survive a partition
	GoesFirst bool // this machine has the first turn
	// PeerMayDisagree is true if this machine's rank changed just before contact was lost, and the order depends on
	// whether the peer has heard of that. Both might then claim the same turn, so this machine sits out some rounds.
	// race.go also sets it if the two may be counting their turns from different moments.
	PeerMayDisagree bool
	RideOut         time.Duration // the delay before the first turn; if in question, the longest possible one
}

// order returns this machine's place. The lighter machine gets the first turn only if it could detect the other's
// death: that one's address would fall silent, while a third host still answers.
func (n Names) order(own, theirs Rank) Order {
	rideOut := max(own.RideOut, theirs.RideOut)
	if n.runsMore(own.Weight, theirs.Weight) {
		peerCouldDetectDeath := own.HasAddress && theirs.HasThirdHost
		return Order{Heavier: true, GoesFirst: !peerCouldDetectDeath, RideOut: rideOut}
	}
	couldDetectDeath := theirs.HasAddress && own.HasThirdHost
	return Order{GoesFirst: couldDetectDeath, RideOut: rideOut}
}
