package store

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// This file decides whether this node is the DC, the node that may give orders. Being raft's leader is not enough: the node also
// needs the DC lease, which lasts while a majority of the voters have promised not to elect another leader
// (gateleader.go).

// DC is this node's part in the cluster's leadership.
type DC struct {
	// Leader is the leader as far as this node knows, "" for nobody. Addr is its address.
	Leader, Addr string
	// Term is raft's current term.
	Term uint64
	// Elected is when this node noticed that it was elected in Term, on Config.Clock. It is 0 if
	// this node is not the leader.
	Elected time.Duration
	// Active says that this node is the DC: it was elected, has applied everything that was committed before, and
	// had a valid DC lease when this value was made. Check [Store.LeaseEnd] before each order.
	Active bool
	// Apart is true if this node has lost its peer, and is the DC only of a private copy of the CIB (see [Store.Branch]).
	Apart bool
	// Former is the previous DC, if its own services may still run because of its DC lease; "" if the log does not
	// name one (see [Store.MarkDC]). It is set only when Active is true.
	Former string
	// Next is closed when any of these values has changed.
	Next <-chan struct{}
}

// DC returns the current state. To wait for a change, wait for its channel Next.
func (s *Store) DC() DC { return s.leader.get() }

// LeaseEnd is when the DC lease of the term ends, on Config.Clock. If the lease is not valid, the result is not in the
// future. This node must not send any order after that time, whatever [DC.Active] says.
func (s *Store) LeaseEnd(term uint64) time.Duration {
	if b := s.branch.Load(); b != nil && b.dc.Term == term {
		return s.cfg.Clock() + s.cfg.Timing.DCLease
	}
	own := s.leading()
	if own.term != term || !own.barrier || own.resigned {
		return 0
	}
	return s.gate.leaseEnd(term, s.members().voters)
}

// Answered returns the latest time at which an earlier leader can have renewed its lease with a majority. This node must be the
// leader of the term. The result is false until enough voters have reported when they last answered an earlier leader.
func (s *Store) Answered(term uint64) (time.Duration, bool) {
	own := s.leading()
	if own.term == 0 || own.term != term { // the branch of a daemon that has never had a DC is in term 0
		return 0, false
	}
	return s.gate.lastFormerContact(term, own.voters)
}

// ownTerm is the term in which this node leads.
type ownTerm struct {
	term     uint64        // 0 when this node does not lead
	elected  time.Duration // when this node noticed its election
	barrier  bool          // everything committed before is applied
	former   string        // see [DC.Former]
	resigned bool          // this node has handed over or stepped down
	voters   []string      // the voters at the election
}

// leading returns a copy of the term in which this node leads.
func (s *Store) leading() ownTerm {
	s.ownTermMu.Lock()
	defer s.ownTermMu.Unlock()
	return s.ownTerm
}

// leadershipPollInterval is how often the leadership is checked when no event came.
const leadershipPollInterval = time.Second

// watchLeadership runs until ctx is done. It follows raft's leadership and the DC lease, publishes every change, and makes sure that a
// silent leader is replaced in time.
func (s *Store) watchLeadership(ctx context.Context) {
	observations := make(chan raft.Observation, 16)
	observer := raft.NewObserver(observations, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	})
	s.raft.RegisterObserver(observer)
	defer s.raft.DeregisterObserver(observer)
	for {
		s.yieldIfStalled()
		timer := time.NewTimer(min(s.refreshDC(), s.checkLeader()))
		select {
		case <-ctx.Done():
			timer.Stop()
			return
		case <-s.recheck:
		case won := <-s.notify:
			s.leadershipChanged(won)
		case term := <-s.barrierDone:
			s.barrierPassed(term)
		case <-s.gate.promiseRenewed:
		case <-observations:
		case <-timer.C:
		}
		timer.Stop()
	}
}

// leadershipChanged records that this node has won or lost the leadership.
func (s *Store) leadershipChanged(won bool) {
	own := ownTerm{}
	if won {
		own = ownTerm{term: s.raft.CurrentTerm(), elected: s.cfg.Clock(), voters: s.voterIDs()}
	}
	s.ownTermMu.Lock()
	s.ownTerm = own
	s.ownTermMu.Unlock()
	if !won {
		s.gate.wakeWaiting() // release the messages that the gate holds back for this leader
		return
	}
	go s.passBarrier(own)
}

func (s *Store) barrierPassed(term uint64) {
	if s.raft.CurrentTerm() != term || s.raft.State() != raft.Leader {
		return
	}
	former := s.formerDC(term)
	s.ownTermMu.Lock()
	defer s.ownTermMu.Unlock()
	if s.ownTerm.term == term {
		s.ownTerm.barrier, s.ownTerm.former = true, former
	}
}

// formerDC returns the DC of the previous term, if it called [Store.MarkDC] in that term. There cannot have been
// another DC since, because it would have left an entry in the log.
func (s *Store) formerDC(term uint64) string {
	m := s.machine.state().mark
	for index := s.raft.LastIndex(); index > 0; index-- {
		var l raft.Log
		if s.disk.GetLog(index, &l) != nil {
			return ""
		}
		if l.Term < term {
			if m.Term == l.Term {
				return m.Node
			}
			return ""
		}
	}
	return ""
}

// refreshDC publishes the current leadership, and returns when to check again. That is the end of the lease only if it is less
// than two beats away. [Store.Renew] triggers a check when that happens, which saves setting a timer at each beat.
func (s *Store) refreshDC() (again time.Duration) {
	addr, id := s.knownLeader()
	dc := DC{Leader: nodeOf(id), Addr: string(addr), Term: s.raft.CurrentTerm()}
	own := s.leading()
	again = leadershipPollInterval
	leads := own.term != 0 && own.term == dc.Term && s.raft.State() == raft.Leader
	if leads && s.successor() == "" {
		dc.Elected = own.elected
		left := s.LeaseEnd(own.term) - s.cfg.Clock()
		dc.Active = left > 0
		if dc.Active {
			dc.Former = own.former
		}
		if 0 < left && left < s.twoBeats() {
			again = left + time.Millisecond
		}
	}
	s.gate.leaseAwaited.Store(!dc.Active && dc.Elected != 0)
	s.publish(dc)
	return again
}

// twoBeats is the time between a call of Renew and the second one after it.
func (s *Store) twoBeats() time.Duration { return 2 * s.cfg.Timing.Beat }

// publish makes dc visible to the callers of [Store.DC], if anything has changed.
func (s *Store) publish(dc DC) {
	s.publishing.Lock()
	defer s.publishing.Unlock()
	if b := s.branch.Load(); b != nil {
		dc = b.dc
	}
	old := s.leader.get()
	dc.Next = old.Next
	if dc == old && old.Next != nil {
		return
	}
	if dc.Active != old.Active {
		s.log.Info("DC", "active", dc.Active, "term", dc.Term, "node", s.cfg.Node)
	}
	s.leader.set(func(next <-chan struct{}) DC {
		dc.Next = next
		return dc
	})
}

// MarkDC commits a log entry, the mark, which says that this node's own services run only as long as its DC lease of this term.
// The next DC can then tell when they must have stopped. Call it once in each term as Active DC, after [lease.NodeLease.Lead].
func (s *Store) MarkDC(ctx context.Context) error {
	if err := s.mark(ctx, s.cfg.Node); err != nil {
		return fmt.Errorf("cannot record the DC in the replicated log: %w", err)
	}
	return nil
}

func (s *Store) mark(ctx context.Context, node string) error {
	_, err := s.commit(ctx, raft.Log{Extensions: encodeMark(node)})
	return err
}
