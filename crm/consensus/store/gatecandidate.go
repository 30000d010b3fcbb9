package store

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

// This file is the candidate's side of the gate, which stands between raft and the network. A voter that has answered a
// leader has promised to help no other candidate for some time, and that includes itself (rule V2 in
// crm/consensus/lease/DESIGN.md). So the gate holds raft's requests for pre-votes back until the promises have expired,
// and no longer: each failed election costs a whole election timeout.
//
// So that candidates do not split the vote, they also take turns: each waits for a delay of its own, and a node that
// has granted a pre-vote lets that candidate go first (yield.go).

var errPromised = errors.New(
	"this voter cannot vote yet, because the lease that it granted to another leader has not expired")

// These pauses separate the pre-vote requests to a voter that is still bound. The first is short, because most
// promises end together, and doubles up to maxRetryPause.
const minRetryPause, maxRetryPause = time.Millisecond, 5 * time.Millisecond

// RequestPreVote waits for this node's turn among the candidates. Then it repeats the request until the voter's promise
// to the old leader has expired.
func (g *gate) RequestPreVote(
	id raft.ServerID, addr raft.ServerAddress,
	request *raft.RequestPreVoteRequest, response *raft.RequestPreVoteResponse,
) error {
	if !g.sleep(g.campaignDelay()) {
		return ErrClosed
	}
	// A node that has just stepped down leaves the election to the others. awaitTurn fails if one of them has won it.
	if g.defersCandidacy(request.Term) || !g.awaitTurn(request.Term) {
		*response = raft.RequestPreVoteResponse{Granted: false}
		return nil
	}
	ask := func() error { return g.NetworkTransport.RequestPreVote(id, target(id, addr), request, response) }
	promisesEnd := g.clock() + g.timing.Promise // at the latest, if the old leader is gone
	for pause := minRetryPause; ; pause = min(2*pause, maxRetryPause) {
		*response = raft.RequestPreVoteResponse{Granted: false}
		if g.mayCampaign() { // this node may still be bound by its own promise
			if err := g.retryVoteRequest(ask); err != nil {
				return err
			}
		}
		if response.Granted {
			response.Granted = g.awaitTurn(request.Term) // another candidate may have come first meanwhile
			return nil
		}
		// Asking again is useless if the voter is in a later term, or if it refuses for another reason than the old
		// promise.
		refusalIsFinal := response.Term > request.Term || g.clock() > promisesEnd
		if refusalIsFinal || !g.sleep(pause) {
			return nil
		}
	}
}

// mayCampaign reports whether this node may ask for pre-votes now. It may not while its store has failed or is
// disconnected, while a write to its disk hangs (it could not lead), or while it is bound by a promise.
func (g *gate) mayCampaign() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return !g.sendingBlocked() && !g.ridesOutStall() && g.voter.MayCampaign(g.clock(), string(g.self))
}

// RequestVote asks for a vote, unless a promise forbids this node to vote for itself (rule V2).
func (g *gate) RequestVote(
	id raft.ServerID, addr raft.ServerAddress, request *raft.RequestVoteRequest, response *raft.RequestVoteResponse,
) error {
	g.mu.Lock()
	votedForItself := !g.sendingBlocked() && g.voter.Vote(g.clock(), string(g.self), request.Term)
	if votedForItself {
		// Vote leaves the vote pending until raft has entered the term. A candidate has done that already.
		const reachedTerm = true
		g.voter.EndVote(request.Term, reachedTerm)
		g.leader.Seen(request.Term) // ends any lease that this node had as the leader of an earlier term
	}
	g.mu.Unlock()
	if !votedForItself {
		return errPromised
	}
	ask := func() error { return g.NetworkTransport.RequestVote(id, target(id, addr), request, response) }
	return g.retryVoteRequest(ask)
}

// maxPool is how many idle connections to a peer the transport keeps.
const maxPool = 3

// retryVoteRequest repeats a request for a vote if it fails at once. After the peer's daemon was restarted, each old
// connection to it fails once. Raft would take that for a refusal, and wait for a whole election timeout.
func (g *gate) retryVoteRequest(ask func() error) (err error) {
	for range maxPool + 1 {
		began := g.clock()
		err = ask()
		failedAtOnce := err != nil && g.clock()-began <= g.timing.Slot // Slot: the gap between candidates' turns
		if !failedAtOnce {
			break
		}
	}
	return err
}
