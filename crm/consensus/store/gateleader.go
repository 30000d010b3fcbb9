package store

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"systole/crm/consensus/lease"
	"systole/crm/consensus/wake"
)

// This file is the leader's side of the gate, which stands between raft and the network. Each successful answer of a
// voter, to an append or to a datagram, is a promise not to help another candidate for some time. While a majority is
// bound in that way, this node holds the DC lease, the right to give orders. The rules D1 to D3 are in
// crm/consensus/lease/DESIGN.md.
//
// g.leader computes the lease from the promises that it is told of (Granted), and ends it when it is told of a newer
// term (Seen). g.voter has the promises that this node has made itself.

var (
	errStalled    = errors.New("a write to this node's disk is hanging: check the disk")
	errWithheld   = errors.New("this node has not yet compared its history with that of its peer")
	errNotSending = errors.New("this node is no longer the leader, or its store has failed")
)

// appendOnce makes one attempt to send an append or a heartbeat. If the message has nothing new for the peer, the gate
// answers it in the peer's place (idle.go).
func (g *gate) appendOnce(
	id raft.ServerID, addr raft.ServerAddress, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse,
) error {
	if g.mutedByStall() {
		return errStalled // a leader whose disk hangs falls silent, so that another is elected (rule D2)
	}
	if g.withholds(id) { // in a two-node cluster, this log may be an outdated one that must not overwrite the peer's
		return errWithheld
	}
	g.mu.Lock()
	hasResigned := request.Term <= g.resignedTerm
	blocked := g.sendingBlocked() || hasResigned
	g.mu.Unlock()
	if blocked {
		return errNotSending
	}
	if g.answerLocally(id, request, response) {
		if !isHeartbeat(request) {
			// It is an append without entries, which raft sends only to a peer that has the whole log.
			const reachedEnd = true
			g.updateFollower(id, request.Term, func(f *follower) { f.markStored(reachedEnd) })
		}
		return nil
	}
	if isHeartbeat(request) {
		return g.sendHeartbeat(id, addr, *request, response)
	}
	return g.send(id, addr, request, response)
}

// send sends an append or a heartbeat on a stream. A success renews the DC lease from the moment of sending, because
// the voter's promise began at some unknown time after that (rule D1).
func (g *gate) send(
	id raft.ServerID, addr raft.ServerAddress, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse,
) error {
	sent := g.clock()
	// The calls of updateFollower only track how far the peer has the log. They have no part in the lease.
	reachedEnd := lastOf(request) >= g.lastIndex() // with this append, the peer will have the whole log
	if !isHeartbeat(request) {
		g.updateFollower(id, request.Term, func(f *follower) { f.markOutstanding(sent) })
	}
	*response = raft.AppendEntriesResponse{}
	err := g.NetworkTransport.AppendEntries(id, target(id, addr), request, response)
	g.updateFollower(id, request.Term, func(f *follower) {
		f.noteAppendResult(g.clock(), request, response, err, reachedEnd)
	})
	if err != nil {
		return err
	}
	g.mu.Lock()
	if response.Success && response.Term == request.Term {
		g.leader.Granted(string(id), request.Term, sent)
		g.noteAppended(id, request)
	}
	g.leader.Seen(response.Term)
	g.mu.Unlock()
	g.wakeLeaseWaiter()
	return nil
}

// mayRenew reports whether this node may ask the voters, by datagram, to renew their promises.
func (g *gate) mayRenew(term uint64) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return !g.sendingBlocked() && !g.mutedByStall() && term > g.resignedTerm
}

// countPromise takes a voter's answer to such a datagram. Here too, the lease counts from the sending (rule D1).
func (g *gate) countPromise(answer lease.Renewed) {
	now := g.clock()
	answersThisNode := answer.Leader == string(g.self) && answer.Sent <= now // Sent is from this node's clock
	if !answersThisNode {
		return
	}
	g.mu.Lock()
	g.leader.Granted(answer.Voter, answer.Term, answer.Sent)
	// Since is how long ago the voter last answered an earlier leader, or 0 if it reports nothing; see
	// lastFormerContact.
	if answer.Since > 0 {
		g.leader.NoteOlderAnswer(answer.Voter, answer.Term, now-answer.Since)
	}
	g.noteRenewed(answer)
	g.mu.Unlock()
	g.wakeLeaseWaiter()
}

// wakeLeaseWaiter wakes the goroutine that waits for the DC lease after an election, if there is one.
func (g *gate) wakeLeaseWaiter() {
	if g.leaseAwaited.Load() {
		wake.Nudge(g.promiseRenewed)
	}
}

// leaseEnd returns when the DC lease of the term ends, or 0 if there is none.
func (g *gate) leaseEnd(term uint64, voters []string) time.Duration {
	if g.mutedByStall() {
		return 0
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	votedInNewerTerm := g.voter.Floor() > term // Floor is the newest term in which it may have voted
	if g.sendingBlocked() || votedInNewerTerm {
		return 0
	}
	end, hasLease := g.leader.End(g.clock(), term, voters)
	if !hasLease {
		return 0
	}
	return end
}

// lastFormerContact returns the latest time at which a leader of an earlier term can have renewed its lease with a
// majority of these voters. From that, this node knows when its predecessor's lease has ended. If three voters last
// answered it at 10 s, 12 s and 15 s, the result is 12 s: after that, it had no majority.
//
// It returns false until a majority has reported such a time.
func (g *gate) lastFormerContact(term uint64, voters []string) (time.Duration, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	// This node is one of the voters, so its own report counts too.
	g.leader.NoteOlderAnswer(string(g.self), term, g.voter.LastAnswerBefore(term))
	return g.leader.LastOlderAnswer(term, voters)
}

// releaseLease ends the DC lease for the rest of this term. A leader that hands over must do that before it releases
// the voters from their promises (rule D3).
func (g *gate) releaseLease() {
	g.mu.Lock()
	g.leader.Release()
	g.mu.Unlock()
}

// TimeoutNow asks a released voter to become a candidate.
func (g *gate) TimeoutNow(
	id raft.ServerID, addr raft.ServerAddress, request *raft.TimeoutNowRequest, response *raft.TimeoutNowResponse,
) error {
	return g.NetworkTransport.TimeoutNow(id, target(id, addr), request, response)
}

// stopHeartbeats stops the heartbeats of a term in which this node leads, so that another node is elected.
func (g *gate) stopHeartbeats(term uint64) {
	g.mu.Lock()
	g.resignedTerm = max(g.resignedTerm, term)
	g.mu.Unlock()
	g.wakeWaiting() // the messages that the gate is holding back now fail
}
