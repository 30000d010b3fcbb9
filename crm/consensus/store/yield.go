package store

import (
	"time"

	"github.com/hashicorp/raft"
)

// This file makes elections quick: of several candidates only one goes on.
//
// A raft voter may give its pre-vote to several candidates. If two candidates hear of each other late, both
// get all pre-votes, each votes for itself, and a whole election time-out is lost. By then the
// leases of healthy nodes have ended. So a voter that has given its pre-vote to another node waits a
// little before it becomes a candidate itself. It lets those go first that asked before it did. Among
// those that asked at the same time, the one with the lowest raft id goes first.

// yieldSlots is how long such a voter waits, in units of Timing.Slot. The answer to a pre-vote and the request for the
// vote each take less than one.
const yieldSlots = 3

// notePreVote makes this voter wait for a candidate that has got its pre-vote, if that candidate goes first. The caller holds the
// lock.
func (g *gate) notePreVote(now time.Duration, candidate raft.ServerID, term uint64) {
	goesFirst := term > g.asked || candidate < g.self
	if term > g.voter.Floor() && goesFirst { // Floor is the newest term in which this voter has voted
		g.yieldUntil = now + yieldSlots*g.timing.Slot
	}
}

// awaitTurn waits while another candidate goes first. It returns false if this node must not go on: another
// candidate was elected in this term or a later one, or the gate was closed.
func (g *gate) awaitTurn(term uint64) bool {
	for {
		g.mu.Lock()
		wait, decided := g.yieldUntil-g.clock(), term <= g.voter.Floor()
		if wait <= 0 && !decided {
			g.asked = max(g.asked, term)
		}
		g.mu.Unlock()
		if wait <= 0 || decided || !g.sleep(wait) {
			return wait <= 0 && !decided
		}
	}
}
