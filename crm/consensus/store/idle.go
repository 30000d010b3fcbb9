package store

import (
	"time"

	"github.com/hashicorp/raft"

	"systole/crm/consensus/lease"
)

// This file suppresses raft's redundant messages, so that an idle daemon uses little CPU time.
//
// Raft sends every peer a heartbeat and the commit index many times a second, over TLS. But the voters also answer the lease
// renewals of renew.go by datagram, and those answers carry the same information. So while a voter's last answer is recent, the
// gate (the wrapper around raft's transport) answers raft's messages to that voter locally. Raft's knowledge of its peers may
// then be up to maxAnswerAge old. That only affects when raft steps down: the right to give orders depends on the DC lease, which
// uses the datagrams (rule D1). On the voter, [gate.heartbeatForRaft] turns the renewals back into heartbeats.

// contact is a peer's newest answer to a lease renewal by datagram.
type contact struct {
	term     uint64
	sent     time.Duration // when the datagram was sent that it answered
	commit   uint64        // the peer's commit index; 0 when its raft does not know this leader
	writable time.Duration // for how long the peer's test writes have been fast; see stall.go
}

// appended is the newest append that a peer has accepted on a stream.
type appended struct {
	term uint64
	last uint64 // index of the last entry in its log
}

// maxAnswerAge is how old a peer's last answer may be. One answer may be lost.
func (g *gate) maxAnswerAge() time.Duration { return g.timing.Beat * 5 / 2 }

const (
	// renewalsPerHeartbeat is how many renewals cause one real heartbeat. That saves work, and is often enough for
	// raft, which waits for six beats.
	renewalsPerHeartbeat = 2
	// renewalsPerAppend is after how many renewals an append that is held back is released. The peer may need it to learn that
	// one of raft's internal entries was committed.
	renewalsPerAppend = 20
)

// answerLocally fakes the peer's answer to a message that has nothing new for that peer. It first holds the message back for a
// while, because raft sends the next one soon after an answer. It returns false if the message must really be sent.
func (g *gate) answerLocally(id raft.ServerID, q *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) bool {
	if len(q.Entries) > 0 {
		return false
	}
	if !g.upToDate(id, q) || !g.waitUntilNeeded(q) || !g.upToDate(id, q) { // the peer may fall silent during the wait
		return false
	}
	// The header stays empty: raft writes the next answer into the same memory, so it must not share the header of q.
	*r = raft.AppendEntriesResponse{Term: q.Term, LastLog: q.PrevLogEntry, Success: true}
	return true
}

// sendHeartbeat waits for the peer's answer on the stream, or for its next answer by datagram. The stream may be on a link that
// has just failed, and raft would step down long before the stream is closed.
func (g *gate) sendHeartbeat(id raft.ServerID, a raft.ServerAddress, q raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) error {
	var answer raft.AppendEntriesResponse
	done := make(chan error, 1)
	go func() { done <- g.send(id, a, &q, &answer) }()
	for {
		select {
		case err := <-done:
			*r = answer
			return err
		case <-g.answered.Wait():
			if g.upToDate(id, &q) {
				*r = raft.AppendEntriesResponse{Term: q.Term, Success: true}
				return nil
			}
		}
	}
}

// waitUntilNeeded holds a message back until the log grows or Renew rings the message's bell. It returns false if the store
// stops. No timer is needed: a node on which Renew is no longer called must lose the leadership anyway.
func (g *gate) waitUntilNeeded(q *raft.AppendEntriesRequest) bool {
	bell := &g.appendBell
	if isHeartbeat(q) {
		bell = &g.heartbeatBell
	}
	rung := bell.Wait()
	if bell == &g.appendBell && g.hasMoreThan(q) {
		return true
	}
	select {
	case <-rung:
		return true
	case <-g.storeStopped:
		return false
	}
}

// wakeWaiting wakes all messages that wait in waitUntilNeeded.
func (g *gate) wakeWaiting() {
	g.heartbeatBell.Ring()
	g.appendBell.Ring()
}

// isHeartbeat reports whether an append is a heartbeat: it has no entries and no position in the log.
func isHeartbeat(q *raft.AppendEntriesRequest) bool {
	return len(q.Entries) == 0 && q.PrevLogEntry == 0 && q.LeaderCommitIndex == 0
}

// upToDate reports whether the peer has answered recently and already has all that the message contains.
func (g *gate) upToDate(id raft.ServerID, q *raft.AppendEntriesRequest) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	c := g.contacts[id]
	follows := c.term == q.Term && c.commit != 0 && g.clock()-c.sent <= g.maxAnswerAge()
	if !follows || g.sendingBlocked() || q.Term <= g.resignedTerm {
		return false
	}
	a := g.appended[id]
	return isHeartbeat(q) || a.term == q.Term && a.last == q.PrevLogEntry && c.commit >= q.LeaderCommitIndex
}

// noteRenewed notes the newest answer of a peer. A peer that was restarted does not know what is
// committed, so the waiting appends are sent to it.
func (g *gate) noteRenewed(m lease.Renewed) {
	id := raft.ServerID(m.Voter)
	before := g.contacts[id]
	if m.Term < before.term || m.Term == before.term && m.Sent <= before.sent {
		return
	}
	g.contacts[id] = contact{m.Term, m.Sent, m.Commit, m.Writable}
	g.answered.Ring()
	if m.Commit < before.commit {
		g.wakeWaiting()
	}
}

// noteAppended notes which entries a peer has accepted on a stream.
func (g *gate) noteAppended(id raft.ServerID, q *raft.AppendEntriesRequest) {
	if last := lastOf(q); last > 0 {
		g.appended[id] = appended{q.Term, last}
	}
}

// lastOf is the index of the last entry that a peer has once it has accepted the message.
func lastOf(q *raft.AppendEntriesRequest) uint64 {
	if n := len(q.Entries); n > 0 {
		return q.Entries[n-1].Index
	}
	return q.PrevLogEntry
}

// heartbeatForRaft turns every second renewal into a heartbeat for the local raft, and returns raft's commit index. It returns 0
// if raft does not follow that leader yet. If raft is busy, one heartbeat is queued, and further ones are dropped.
func (g *gate) heartbeatForRaft(m lease.Renew) (commit uint64) {
	addr, id, term, commit := g.followedLeader()
	if string(id) != m.Leader || term != m.Term {
		return 0
	}
	g.renewalsReceived++
	if g.renewalsReceived%renewalsPerHeartbeat != 0 {
		return commit
	}
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(id), Addr: g.EncodePeer(id, addr)}
	heartbeat := raft.RPC{
		Command:  &raft.AppendEntriesRequest{RPCHeader: header, Term: term},
		RespChan: make(chan raft.RPCResponse, 1),
	}
	select {
	case g.toRaft <- heartbeat:
		return commit
	default:
	}
	select {
	case g.heartbeats <- heartbeat:
	default:
	}
	return commit
}

// countRenewal is called after each renewal and wakes the waiting heartbeats after some of them. One beat
// before that it calls wakeRaft, so that raft sends its next heartbeats at once and they wait here again,
// instead of waiting for a timer of raft. Such a timer costs an idle daemon more than everything else in a beat.
func (g *gate) countRenewal() {
	g.renewalsSent++
	switch g.renewalsSent % renewalsPerHeartbeat {
	case 0:
		g.heartbeatBell.Ring()
	case renewalsPerHeartbeat - 1:
		g.wakeRaft()
	}
	if g.renewalsSent%renewalsPerAppend == 0 {
		g.appendBell.Ring()
	}
}

// followedLeader returns the leader that raft follows, its term, and raft's commit index.
func (s *Store) followedLeader() (addr raft.ServerAddress, id raft.ServerID, term, commit uint64) {
	addr, id = s.raft.LeaderWithID()
	return addr, id, s.raft.CurrentTerm(), s.raft.CommitIndex()
}

// hasMoreThan reports whether the log, or what is committed, has more than an append contains.
func (s *Store) hasMoreThan(q *raft.AppendEntriesRequest) bool {
	return s.disk.last.Load() > q.PrevLogEntry || s.machine.reached.Load() > q.LeaderCommitIndex
}
