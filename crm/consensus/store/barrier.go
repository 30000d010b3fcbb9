package store

import (
	"errors"

	"github.com/hashicorp/raft"
)

// This file commits the first entry of a new leader, and ends a term in which raft refuses it (hole 8 in DESIGN.md).

var errRefusesEntries = errors.New("the replicated log accepts no entries after an interrupted handover of the DC role; starting the daemon again repairs this")

// passBarrier commits a raft barrier, and notifies watchLeadership when all entries before the term are applied. Raft
// refuses all entries while a handover of an earlier term seems unfinished, which may be for ever; this node then steps
// down, or stops if nobody else can lead. After any other error, raft has ended the term itself.
func (s *Store) passBarrier(r ownTerm) {
	for s.raft.CurrentTerm() == r.term {
		err := s.raft.Barrier(0).Error()
		switch {
		case err == nil:
			select {
			case s.barrierDone <- r.term:
			case <-s.done:
			}
			return
		case !errors.Is(err, raft.ErrLeadershipTransferInProgress), s.cfg.rules.keepRefusedTerm:
			return
		case !s.OnlyVoter() && s.StepDown(r.term):
			s.log.Warn("this node is giving up the DC role, because an earlier handover has not finished", "term", r.term)
			return
		case s.cfg.Clock()-r.elected > s.cfg.Timing.Patience: // nobody else can lead
			s.fail(errRefusesEntries)
			return
		}
		if !s.gate.sleep(s.cfg.Timing.Beat) {
			return
		}
	}
}
