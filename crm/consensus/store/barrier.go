package store

import (
	"errors"

	"github.com/hashicorp/raft"
)

// This file has the first step of a new leader: it must apply all entries of earlier terms before it may act as the DC.

var errRefusesEntries = errors.New("the replicated log accepts no entries after an interrupted handover of the DC role; starting the daemon again repairs this")

// passBarrier commits a raft barrier, and notifies watchLeadership when all earlier entries are applied. After an interrupted
// leadership transfer in an earlier term, raft may refuse all entries for ever. This node then steps down, or stops the store if
// no other node can lead. After any other error, raft has ended the term itself.
func (s *Store) passBarrier(own ownTerm) {
	for s.raft.CurrentTerm() == own.term {
		err := s.raft.Barrier(0).Error()
		switch {
		case err == nil:
			select {
			case s.barrierDone <- own.term:
			case <-s.done:
			}
			return
		case !errors.Is(err, raft.ErrLeadershipTransferInProgress):
			return
		case !s.OnlyVoter() && s.StepDown(own.term):
			s.log.Warn("this node is giving up the DC role, because an earlier handover has not finished", "term", own.term)
			return
		case s.cfg.Clock()-own.elected > s.cfg.Timing.NoProgressTimeout: // nobody else can lead
			s.fail(errRefusesEntries)
			return
		}
		if !s.gate.sleep(s.cfg.Timing.Beat) {
			return
		}
	}
}
