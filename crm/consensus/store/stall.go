package store

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"systole/crm/consensus/lease"
	"systole/crm/consensus/quorum"
	"systole/crm/consensus/wake"
)

// This file keeps the DC lease alive during a stall, in which a write to the disk hangs (rule D2 in crm/consensus/lease/DESIGN.md). A
// stalled leader asks the voters for test writes, and resigns only if a majority of their disks work.

// keyTest is the key of test writes. Nothing reads it.
var keyTest = []byte("systole:test")

// stalls is what a store knows about its own stalls and those of its leader.
type stalls struct {
	tolerated atomic.Bool
	test      chan struct{} // signalled when the leader asks for a test write
	replaced  wake.Bell     // rings when a leader of a newer term is heard during a stall

	mu            sync.Mutex
	newest        lease.Renew   // the Renew with the highest term seen
	leaderStalled time.Duration // when a leader, which may be this node, last reported that its disk stalls
	first, last   time.Duration // the beginning and the end of an unbroken series of quick test writes
}

// TolerateStalls sets whether this node keeps renewing leases, as voter and as leader, while its disk stalls. Turn it on only if
// all nodes run a release that supports this.
func (s *Store) TolerateStalls(on bool) { s.stalls.tolerated.Store(on) }

// RidesOutStall reports whether this node's disk stalls, and that is tolerated.
func (s *Store) RidesOutStall() bool { return s.stalls.tolerated.Load() && s.stalled() }

// mutedByStall reports whether this node's disk stalls, and that is not tolerated.
func (s *Store) mutedByStall() bool { return !s.stalls.tolerated.Load() && s.stalled() }

// StalledAlone returns for how long this node's disk has stalled while the leader has not reported a stall of its own disk.
func (s *Store) StalledAlone() time.Duration {
	s.stalls.mu.Lock()
	defer s.stalls.mu.Unlock()
	return min(s.disk.stalled(), s.cfg.Clock()-s.stalls.leaderStalled)
}

// RefusesLog reports whether the last write to the log has failed, for example on a full disk. A hanging write does not count.
func (s *Store) RefusesLog() bool { return s.disk.failing.Load() }

// longStall is the shortest stall that is reported to users.
const longStall = time.Second

// LongStalls delivers the length of each long stall after it has ended. Values are dropped while the channel is not read.
func (s *Store) LongStalls() <-chan time.Duration { return s.disk.long }

// noteRenew records the leader's term and stall flag from each Renew that this node sends or receives, even one that it refuses.
func (s *Store) noteRenew(m lease.Renew) {
	s.stalls.mu.Lock()
	if m.Term > s.stalls.newest.Term {
		s.stalls.newest = m
	}
	if m.Stalled {
		s.stalls.leaderStalled = s.cfg.Clock()
	}
	s.stalls.mu.Unlock()
	if s.successor() != "" {
		wake.Nudge(s.recheck)
		s.stalls.replaced.Ring()
	}
}

// successor returns the leader of a newer term, if raft cannot follow it because the term cannot be written during a stall; else
// "".
func (s *Store) successor() raft.ServerID {
	s.stalls.mu.Lock()
	newest := s.stalls.newest
	s.stalls.mu.Unlock()
	if newest.Term <= s.raft.CurrentTerm() || !s.RidesOutStall() {
		return ""
	}
	return raft.ServerID(newest.Leader)
}

// knownLeader returns the leader to which requests should be sent: the successor, if there is one, or else raft's leader.
func (s *Store) knownLeader() (raft.ServerAddress, raft.ServerID) {
	if id := s.successor(); id != "" {
		return raft.ServerAddress(s.cfg.Fabric.Peer(nodeOf(id)).Addr()), id
	}
	return s.raft.LeaderWithID()
}

// testDisk makes the test writes that a stalled leader asks for, until ctx is done.
func (s *Store) testDisk(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.stalls.test:
		}
		began := s.cfg.Clock()
		err := s.disk.write(func() error { return s.disk.stable.SetUint64(keyTest, uint64(began)) })
		s.noteTest(began, err)
		wake.Sleep(ctx, s.cfg.Timing.Stall/2)
	}
}

// noteTest records a test write. A failed or slow one ends the series of quick writes.
func (s *Store) noteTest(began time.Duration, err error) {
	continues := s.writable() > 0
	now := s.cfg.Clock()
	s.stalls.mu.Lock()
	defer s.stalls.mu.Unlock()
	if err != nil || now-began > s.cfg.Timing.Stall {
		s.stalls.last = 0
		return
	}
	if !continues {
		s.stalls.first = began
	}
	s.stalls.last = now
}

// writable returns for how long this node's test writes have all been fast; 0 if none has succeeded recently.
func (s *Store) writable() time.Duration {
	s.stalls.mu.Lock()
	defer s.stalls.mu.Unlock()
	recent := max(2*s.cfg.Timing.Stall, s.stalls.newest.Lease) // a leader with a longer detect-within asks less often
	if s.stalls.last == 0 || s.cfg.Clock()-s.stalls.last > recent || s.stalled() {
		return 0
	}
	return max(s.stalls.last-s.stalls.first, 1)
}

// minHealthyTime is how long the disks of the others must have worked before a stalled DC resigns. Shared storage does
// not stop and return for all machines at once, and an election during a stall leaves the cluster without leases.
const minHealthyTime = time.Second

// yieldIfStalled stops a stalled leader's heartbeats if the others can elect a successor. Its DC lease runs out as usual.
func (s *Store) yieldIfStalled() {
	own := s.leading()
	if own.term == 0 || !s.RidesOutStall() || !s.gate.mayRenew(own.term) {
		return
	}
	var healthyFor time.Duration
	if own.barrier { // before the barrier this node is not yet the DC, so it can resign at once
		healthyFor = minHealthyTime
	}
	voters := s.members().voters
	if s.gate.healthyDisks(own.term, voters, healthyFor) < quorum.Of(len(voters)) {
		return
	}
	s.gate.deferCandidacy()
	s.gate.stopHeartbeats(own.term)
	s.log.Warn("this node is giving up the DC role, because its disk has stalled and the other nodes' disks are working", "term", own.term)
}

// healthyDisks counts the other voters whose disks have passed their tests for longer than healthyFor.
func (g *gate) healthyDisks(term uint64, voters []string, healthyFor time.Duration) (count int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, id := range voters {
		c := g.contacts[raft.ServerID(id)]
		if c.term == term && c.writable > healthyFor && g.clock()-c.sent <= g.maxAnswerAge() {
			count++
		}
	}
	return count
}
