package store

import "github.com/hashicorp/raft"

// This file makes elections quick: of several candidates only one goes on.
//
// A raft voter may give its pre-vote to several candidates. If two candidates hear of each other late, both
// get all pre-votes, each votes for itself, and a whole election time-out is lost. By then the
// leases of healthy nodes have ended. So a voter that has given its pre-vote to another node waits a
// little before it becomes a candidate itself. It lets those go first that asked before it did. Among
// those that asked at the same time, the one with the lowest raft id goes first. If
// that one's request comes only after the other has voted for itself, it is refused.

// yieldSlots is how long such a voter waits, in units of Timing.Slot. The answer to a pre-vote and the request for the
// vote each take less than one.
const yieldSlots = 3

// confirmPreVote reports whether a pre-vote that raft has granted stands. If the candidate goes first, this voter waits for it.
// A refusal lasts only until this node's own request for the vote has had time to arrive, as that may have been lost.
func (g *gate) confirmPreVote(candidate raft.ServerID, term uint64) bool {
	_, _, reached, _ := g.followedLeader()
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.clock()
	hasVotedForItself := term == g.campaignTerm && term == reached
	if hasVotedForItself && now < g.campaignedAt+yieldSlots*g.timing.Slot {
		return false
	}
	goesFirst := term > g.campaignTerm || candidate < g.self
	if term > g.voter.Floor() && goesFirst { // Floor is the newest term in which this voter has voted
		g.yieldUntil = now + yieldSlots*g.timing.Slot
	}
	return true
}

// awaitTurn waits while another candidate goes first. It returns false if this node must not go on: another
// candidate was elected in this term or a later one, or the gate was closed.
func (g *gate) awaitTurn(term uint64) bool {
	for {
		g.mu.Lock()
		wait, decided := g.yieldUntil-g.clock(), term <= g.voter.Floor()
		if wait <= 0 && !decided {
			g.campaignTerm, g.campaignedAt = max(g.campaignTerm, term), g.clock()
		}
		g.mu.Unlock()
		if wait <= 0 || decided || !g.sleep(wait) {
			return wait <= 0 && !decided
		}
	}
}
