package store

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// This file handles auxiliaries: nodes without a vote that only copy the log of a two-node cluster, a pair. The pair
// does not count them, so one must never get a vote before both machines have stored that it is no longer an auxiliary.
// The rules A1 to A5 are in crm/control/pair/DESIGN.md.

// auxiliaryMark ends the address of an auxiliary. So it is part of raft's configuration, and earlier releases ignore it.
const auxiliaryMark = "#auxiliary"

// Principals returns the servers that are no auxiliaries. A cluster with two of them is a pair.
func Principals(servers []Server) []Server {
	return slices.DeleteFunc(slices.Clone(servers), func(v Server) bool { return v.Auxiliary })
}

// IsAuxiliary reports whether a node is an auxiliary in the latest configuration.
func (s *Store) IsAuxiliary(node string) bool {
	return slices.ContainsFunc(s.members().all, func(v Server) bool { return v.Node == node && v.Auxiliary })
}

// AddAuxiliary is [Store.AddNonvoter] for an auxiliary. It also turns a server without a vote into one; AddNonvoter turns it back.
func (s *Store) AddAuxiliary(ctx context.Context, id, addr string) error {
	if slices.Contains(s.members().voters, id) {
		return fmt.Errorf("cannot make %s an auxiliary, because it has a vote", id)
	}
	return s.changeMembers(ctx, "cannot add "+id, "", func() raft.IndexFuture {
		return s.raft.AddNonvoter(raft.ServerID(id), s.uniqueAddress(id, addr)+auxiliaryMark, 0, s.enqueueTimeout(ctx))
	})
}

// VotesUnbound reports whether this node is a voter of a pair, and its promise to the other one has run out. That one then has no DC lease,
// unless it has gone alone.
func (s *Store) VotesUnbound() bool {
	_, left := s.gate.currentPromise()
	m := s.members()
	return left == 0 && len(Principals(m.all)) == 2 && slices.Contains(m.voters, string(s.id))
}

// MissesLeap reports whether this node is an auxiliary that has not stored the much higher term of a machine that went
// alone. It must not acknowledge that term yet: the other machine may go on in a lower one, and would learn of the
// higher one only through raft.
func (s *Store) MissesLeap(term uint64) bool {
	return term >= s.raft.CurrentTerm()+termLeap && s.IsAuxiliary(s.cfg.Node)
}

// MayBeForgotten reports whether this node is an auxiliary or a newcomer, and hears no leader. The side of a pair that has
// admitted it may have lost, so it should ask again (rule A5).
func (s *Store) MayBeForgotten() bool {
	_, leader := s.raft.LeaderWithID()
	isListed := slices.ContainsFunc(s.Servers(), func(v Server) bool { return v.ID == s.ID() })
	return leader == "" && (!isListed || s.IsAuxiliary(s.cfg.Node))
}

// adoptHigherTerm makes this leader store the higher term of an auxiliary (rule A5). Raft only steps down, and would learn the
// term from a vote. Without that, it would need one election for each term in between.
//
// A machine that is alone leaps further. Its peer may be alone too, and would use the next term after a reboot.
func (g *gate) adoptHigherTerm(term uint64) {
	if g.onlyVoter() {
		term += randomTermLeap()
	}
	notice := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: term}
	select {
	case g.ch <- raft.RPC{Command: notice, RespChan: make(chan raft.RPCResponse, 1)}:
	case <-g.ending:
	}
}

var errForked = errors.New("this node has applied entries that the leader's log lacks")

// refuseFork gives up the log of an auxiliary that has followed the losing side of a pair (rule A4). Raft would replace or skip
// the entries in question, and leave their effect in the CIB.
func (s *Store) refuseFork(q *raft.AppendEntriesRequest) error {
	if !s.IsAuxiliary(s.cfg.Node) || q.Term < s.raft.CurrentTerm() || !slices.ContainsFunc(q.Entries, s.contradictsApplied) {
		return nil
	}
	s.forked.Do(func() {
		s.log.Warn("the DC has continued from an older state of the cluster; this node is discarding its copy and will join again")
		if err := s.discardUnsaved(); err != nil {
			s.fail(err)
		}
	})
	return errForked
}

// contradictsApplied compares the time as well, because a restored leader may use a term again.
func (s *Store) contradictsApplied(theirs *raft.Log) bool {
	applied := s.machine.state()
	if theirs.Index > applied.index {
		return false
	}
	var own raft.Log
	if s.disk.GetLog(theirs.Index, &own) != nil { // a snapshot has replaced it
		return theirs.Term > applied.term
	}
	return own.Term != theirs.Term || !own.AppendedAt.Equal(theirs.AppendedAt)
}
