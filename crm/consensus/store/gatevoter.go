package store

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"systole/crm/consensus/lease"
)

// This file is the voter's side of the gate, which stands between raft and the network. A voter that answers a leader
// promises not to help another candidate for some time. The leader's lease rests on these promises, so the gate refuses
// every incoming message that would break one. The rules V1 to V4 are in crm/consensus/lease/DESIGN.md.
//
// g.voter keeps the promise: Heard makes or renews it, and Vote and MayCampaign fail while it binds. g.leader has this
// node's own lease, if it has been the leader. Seen tells it of a term, and a newer term ends that lease.

var (
	errNewerTerm   = errors.New("this voter follows the leader of a newer term")
	errNotReleased = errors.New("TimeoutNow refused: the lease that this voter granted to the leader is still valid")
)

// admit checks an incoming message. If it returns false, raft does not get the message: the gate has answered it.
func (g *gate) admit(rpc *raft.RPC) bool {
	if g.rejectsIncoming() {
		rpc.Respond(nil, errDisconnected)
		return false
	}
	switch request := rpc.Command.(type) {
	case *raft.AppendEntriesRequest:
		return g.admitAppend(rpc, request)
	case *raft.RequestPreVoteRequest:
		return g.admitPreVote(rpc, request)
	case *raft.RequestVoteRequest:
		return g.admitVote(rpc, request)
	case *raft.TimeoutNowRequest:
		return g.admitTimeoutNow(rpc, request)
	case *raft.InstallSnapshotRequest:
		g.intercept(rpc, g.snapshotAnswered)
	}
	return true
}

// admitAppend lets an append through, unless it contradicts entries that this node has already applied.
func (g *gate) admitAppend(rpc *raft.RPC, request *raft.AppendEntriesRequest) bool {
	if err := g.refuseFork(request); err != nil {
		rpc.Respond(nil, err)
		return false
	}
	g.promiseOnAppend(rpc, request)
	g.joinToSnapshot(request) // makes raft accept an append that begins right after its snapshot
	return true
}

// promiseOnAppend makes this voter's promise to the leader that sent an append. The leader counts every success as a
// promise, so if the voter cannot make one, raft's success is turned into an error (rule V1).
func (g *gate) promiseOnAppend(rpc *raft.RPC, request *raft.AppendEntriesRequest) {
	leader := string(request.ID)
	// The promise must outlast the leader's lease, whose length the leader announces when it connects. The length is 0
	// if the connection has ended; the answer then reaches nobody.
	length := g.leaseOf(nodeOf(raft.ServerID(leader)))
	g.mu.Lock()
	promised := length > 0 && g.voter.Heard(g.clock(), leader, request.Term, lease.PromiseFor(length))
	g.leader.Seen(request.Term)
	g.mu.Unlock()
	if promised {
		return
	}
	g.intercept(rpc, func(answer raft.RPCResponse) raft.RPCResponse {
		if response, ok := answer.Response.(*raft.AppendEntriesResponse); ok && response.Success {
			return raft.RPCResponse{Error: errNewerTerm}
		}
		return answer
	})
}

// admitPreVote refuses a pre-vote whenever the vote that would follow would be refused. It may also take back raft's
// consent, if this node is a candidate itself and goes first (yield.go).
func (g *gate) admitPreVote(rpc *raft.RPC, request *raft.RequestPreVoteRequest) bool {
	candidate := raft.ServerID(request.ID)
	g.mu.Lock()
	now := g.clock()
	mayHelp := g.ownLeaseAllowsVote(now, candidate) && g.voter.MayCampaign(now, string(candidate))
	g.mu.Unlock()
	if !mayHelp {
		rpc.Respond(&raft.RequestPreVoteResponse{Granted: false}, nil)
		return false
	}
	g.intercept(rpc, func(answer raft.RPCResponse) raft.RPCResponse {
		if preVote, ok := answer.Response.(*raft.RequestPreVoteResponse); ok && preVote.Granted {
			preVote.Granted = g.confirmPreVote(candidate, request.Term)
		}
		return answer
	})
	return true
}

// admitVote refuses a request for a vote while this voter is bound by a promise, even if the request is part of a
// leadership transfer (rule V2). A request that passes counts as a vote given until raft has answered it.
func (g *gate) admitVote(rpc *raft.RPC, request *raft.RequestVoteRequest) bool {
	candidate := raft.ServerID(request.ID)
	g.mu.Lock()
	now := g.clock()
	mayVote := g.ownLeaseAllowsVote(now, candidate) && g.voter.Vote(now, string(candidate), request.Term)
	if mayVote {
		g.leader.Seen(request.Term)
	}
	g.mu.Unlock()
	if !mayVote {
		rpc.Respond(&raft.RequestVoteResponse{Granted: false}, nil)
		return false
	}
	g.intercept(rpc, func(answer raft.RPCResponse) raft.RPCResponse {
		vote, outcomeKnown := answer.Response.(*raft.RequestVoteResponse)
		// If raft may have entered the candidate's term, this voter must never again answer a leader of a lower one.
		mayHaveReachedTerm := !outcomeKnown || vote.Granted || vote.Term >= request.Term
		g.mu.Lock()
		g.voter.EndVote(request.Term, mayHaveReachedTerm)
		g.mu.Unlock()
		return answer
	})
	return true
}

// ownLeaseAllowsVote reports whether this node's own lease as a leader allows it to vote for a candidate. A leader is
// one of the voters behind its lease, so it is bound to itself like any of them. The caller holds the lock.
func (g *gate) ownLeaseAllowsVote(now time.Duration, candidate raft.ServerID) bool {
	// Bound is when the promises behind its last lease end.
	return candidate == g.self || now >= g.leader.Bound(g.timing.Promise)
}

// admitTimeoutNow accepts raft's order "become a candidate now" only from a leader that has released this voter from
// its promise (rule V4).
func (g *gate) admitTimeoutNow(rpc *raft.RPC, request *raft.TimeoutNowRequest) bool {
	g.mu.Lock()
	released := g.voter.MayTimeoutNow(string(request.ID))
	g.mu.Unlock()
	if !released {
		rpc.Respond(nil, errNotReleased)
	}
	return released
}

// renewPromise extends this voter's promise to a leader that asks by datagram, and returns the answer to send. It
// returns false if the voter makes no promise; then there must be no answer (rule V1).
func (g *gate) renewPromise(request lease.Renew) (lease.Renewed, bool) {
	if g.mutedByStall() || g.rejectsIncoming() { // its disk hangs, or it runs without its peer in a two-node cluster
		return lease.Renewed{}, false
	}
	if request.Lease <= 0 || request.Lease > lease.LongestDCLease() {
		return lease.Renewed{}, false
	}
	// The leader's term and the promise's length must be on the disk already, because a restart would lose them.
	promise := lease.PromiseFor(request.Lease)
	_, _, storedTerm, _ := g.followedLeader()
	if request.Term > storedTerm || promise > g.longestPromise() {
		return lease.Renewed{}, false
	}

	g.mu.Lock()
	promised := !g.storeFailed && g.voter.Heard(g.clock(), request.Leader, request.Term, promise)
	var since time.Duration
	if promised {
		g.leader.Seen(request.Term)
		since = g.sinceOlderLeader(request.Term, promise)
	}
	g.mu.Unlock()
	if !promised {
		return lease.Renewed{}, false
	}

	g.wakeWaiting() // outgoing messages may still wait in the gate, from a term in which this node led
	// Raft does not see the datagrams, so it needs a heartbeat in their place, or it would start an election.
	commit := g.heartbeatForRaft(request) // raft's commit index, for the leader
	return lease.Renewed{
		Voter: string(g.self), Leader: request.Leader, Term: request.Term,
		Sent: request.Sent, Lease: request.Lease, Commit: commit, Since: since,
	}, true
}

// sinceOlderLeader returns how long ago this voter last answered a leader of an earlier term, possibly itself. From
// that, the new leader learns when its predecessor's lease has ended. The result is 0 if it is too long ago to matter.
// The caller holds the lock.
func (g *gate) sinceOlderLeader(term uint64, promise time.Duration) time.Duration {
	const offset = 0 // Bound returns the beginning of this node's last lease as the leader, plus an offset
	ownLeaseBegan := g.leader.Bound(offset)
	since := g.clock() - max(g.voter.LastAnswerBefore(term), ownLeaseBegan)
	if since > 2*promise {
		return 0
	}
	return max(since, time.Nanosecond) // "just now" must not read as 0
}

// releasePromise frees this voter from its promise, because the leader of the term is handing over (rule V4).
func (g *gate) releasePromise(leader string, term uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.voter.Release(leader, term)
}

// currentPromise returns the leader that this voter is bound to, and for how much longer.
func (g *gate) currentPromise() (leader string, left time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	leader, _, until := g.voter.Bound()
	return leader, max(0, until-g.clock())
}
