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

// auxiliaryMark is appended to an auxiliary's address. That stores the status in raft's configuration; older releases ignore it.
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

// VotesUnbound reports whether this node is a voter of a pair, and its promise not to vote against the leader has expired. The
// other machine then has no DC lease, unless it has made itself the only voter (see [Store.GoAlone]).
func (s *Store) VotesUnbound() bool {
	_, left := s.gate.currentPromise()
	m := s.members()
	return left == 0 && len(Principals(m.all)) == 2 && slices.Contains(m.voters, string(s.id))
}

// MissesLeap reports whether this node is an auxiliary whose term is far below the given one, which comes from a machine that has
// made itself the only voter. The auxiliary must not acknowledge that term before raft has stored it: the other machine may
// continue in a lower term, and would learn of the higher one only through raft.
func (s *Store) MissesLeap(term uint64) bool {
	return term >= s.raft.CurrentTerm()+termLeap && s.IsAuxiliary(s.cfg.Node)
}

// MayBeForgotten reports whether this node knows no leader, and is an auxiliary or has not been added yet. It should then ask to
// join again (rule A5): the machine of the pair that admitted it may have discarded its log since.
func (s *Store) MayBeForgotten() bool {
	_, leader := s.raft.LeaderWithID()
	isListed := slices.ContainsFunc(s.Servers(), func(v Server) bool { return v.ID == s.ID() })
	return leader == "" && (!isListed || s.IsAuxiliary(s.cfg.Node))
}

// adoptHigherTerm makes this leader store the higher term of an auxiliary (rule A5). Raft only steps down, and would learn the
// term from a vote. Without that, it would need one election for each term in between.
//
// A node that is the only voter raises the term further, because its peer may be an only voter too, and may use the next term.
func (g *gate) adoptHigherTerm(term uint64) {
	if g.onlyVoter() {
		term += randomTermLeap()
	}
	notice := &raft.AppendEntriesRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: term}
	select {
	case g.toRaft <- raft.RPC{Command: notice, RespChan: make(chan raft.RPCResponse, 1)}:
	case <-g.storeStopped:
	}
}

var errForked = errors.New("this node has applied entries that the leader's log lacks")

// refuseFork refuses an append that contradicts entries which this auxiliary has applied, and discards the local log (rule A4).
// That happens if the auxiliary followed the machine whose log was later discarded. Raft would leave those entries' effect in the
// CIB.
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

// contradictsApplied reports whether a leader's entry differs from the applied entry with the same index. It also compares the
// times, because a leader that was restored from a backup may use a term again.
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
