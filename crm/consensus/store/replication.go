package store

import (
	"errors"
	"io"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"systole/crm/consensus/lease"
)

// This file sends the leader's log to its peers, and tracks how far each peer has stored it. crm/consensus/lease uses that to find nodes
// that answer heartbeats but cannot write.

// Replication returns how well a node keeps up with the log of this node, which is the leader of the term.
func (s *Store) Replication(term uint64, node string) (r lease.Replication) {
	servers := s.members().all
	s.gate.mu.Lock()
	defer s.gate.mu.Unlock()
	for _, v := range servers { // the last one counts: a node with a new store may be listed twice for a moment
		if v.Node != node {
			continue
		}
		r = s.gate.follower(raft.ServerID(v.ID), term).Replication
		if c := s.gate.contacts[raft.ServerID(v.ID)]; c.term == term {
			r.RenewSentAt = c.sent
		}
	}
	return r
}

// leadsPeer reports whether this node leads the peer in the term. That ends when a hand-over begins: released voters refuse every
// append, and raft can hand over only between two of them.
func (s *Store) leadsPeer(id raft.ServerID, term uint64) bool {
	r := s.leading()
	return r.term == term && !r.resigned && s.raft.State() == raft.Leader &&
		slices.ContainsFunc(s.members().all, func(v Server) bool { return v.ID == string(id) })
}

// follower is what the gate knows about one peer in one term.
type follower struct {
	lease.Replication
	term          uint64
	lastStored    uint64 // the last entry that the peer has stored
	snapshotBytes int64  // the most bytes of a snapshot that were sent since the peer last stored something
}

// follower returns the record of a peer in a term, and creates it if needed. The caller holds the lock.
func (g *gate) follower(id raft.ServerID, term uint64) *follower {
	f := g.followers[id]
	if f == nil || f.term != term {
		isNewest := f == nil || f.term < term // a late call for an old term must not replace the record
		f = &follower{term: term}
		if isNewest {
			g.followers[id] = f
		}
	}
	return f
}

func (g *gate) updateFollower(id raft.ServerID, term uint64, note func(*follower)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	note(g.follower(id, term))
}

// markOutstanding starts the clock for a peer that owes an acknowledgement, unless it is running. LogOwedSince is
// in the future while the peer loads a snapshot.
func (f *follower) markOutstanding(now time.Duration) {
	if f.LogOwedSince == 0 || f.LogOwedSince > now {
		f.LogOwedSince = now
	}
}

// markStored records that the peer has stored entries. reachedEnd is true if they reached to the end of the log when they were
// sent.
func (f *follower) markStored(reachedEnd bool) {
	f.LogOwedSince, f.RefusesLog, f.snapshotBytes = 0, false, 0
	f.HasWholeLog = f.HasWholeLog || reachedEnd
}

func (f *follower) noteAppendResult(now time.Duration, q *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse, err error, reachedEnd bool) {
	if err == nil {
		f.StreamAnsweredAt = now
	}
	switch {
	case isHeartbeat(q):
	case err == nil && r.Success:
		f.markStored(reachedEnd)
		f.lastStored = lastOf(q)
	default: // raft sets NoRetryBackoff if the peer only needs older entries first
		f.HasWholeLog, f.RefusesLog = false, err == nil && !r.NoRetryBackoff
	}
}

// AppendEntries sends entries or a heartbeat to a peer. It retries entries until the peer answers, or this node is no longer its
// leader. Raft itself would back off for up to ten seconds after an error, which would delay a node that has just returned.
func (g *gate) AppendEntries(id raft.ServerID, a raft.ServerAddress, q *raft.AppendEntriesRequest, r *raft.AppendEntriesResponse) error {
	for pause := maxRetryPause; ; pause = min(2*pause, g.timing.Heartbeat) {
		err := g.appendOnce(id, a, q, r)
		if err == nil && r.Term > q.Term && g.isAuxiliary(nodeOf(id)) && g.leadsPeer(id, q.Term) {
			g.adoptHigherTerm(r.Term)
		}
		if err == nil || isHeartbeat(q) || errors.Is(err, errNotSending) || !g.leadsPeer(id, q.Term) || !g.sleep(pause) {
			return err
		}
	}
}

// snapshotLoadTimeout is how long a peer may take to store and load a snapshot that it has received: the largest take seconds.
const snapshotLoadTimeout = 2 * time.Minute

// InstallSnapshot sends a snapshot, unless this node's disk hangs. The peer does not count as stuck while the transfer
// gets further than before, nor for snapshotLoadTimeout after that.
func (g *gate) InstallSnapshot(id raft.ServerID, a raft.ServerAddress, q *raft.InstallSnapshotRequest, r *raft.InstallSnapshotResponse, data io.Reader) error {
	if g.mutedByStall() {
		return errStalled
	}
	if g.withholds(id) {
		return errWithheld
	}
	g.updateFollower(id, q.Term, func(f *follower) { f.markOutstanding(g.clock()) })
	err := g.NetworkTransport.InstallSnapshot(id, target(id, a), q, r, &progressReader{Reader: data, onProgress: func(read int64) {
		g.updateFollower(id, q.Term, func(f *follower) {
			if read > f.snapshotBytes {
				f.snapshotBytes, f.LogOwedSince = read, g.clock()+snapshotLoadTimeout
			}
		})
	}})
	g.updateFollower(id, q.Term, func(f *follower) {
		f.HasWholeLog = false
		if err == nil && r.Success {
			f.markStored(false)
		} else {
			f.markOutstanding(g.clock())
		}
	})
	return err
}

// progressReader reports after each read how many bytes were read so far.
type progressReader struct {
	io.Reader
	read       int64
	onProgress func(read int64)
}

func (c *progressReader) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.read += int64(n)
	c.onProgress(c.read)
	return n, err
}
