package store

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"systole/crm/consensus/quorum"
)

// This file adds, promotes, demotes and removes raft servers.

type Server struct {
	ID    string // raft id: node name, slash, incarnation
	Node  string
	Addr  string
	Voter bool
	// Auxiliary is true for a non-voter that may never be promoted. Two voters with auxiliaries still work as a two-node cluster.
	Auxiliary bool
}

// Servers is the latest configuration, committed or not, in its order.
func (s *Store) Servers() []Server { return slices.Clone(s.members().all) }

// Voters names the nodes that vote in the latest configuration. The caller must not change the list.
func (s *Store) Voters() quorum.Voters { return s.members().nodes }

// OnlyVoter reports whether nobody but this node votes in the latest configuration.
func (s *Store) OnlyVoter() bool {
	voters := s.members().voters
	return len(voters) == 1 && voters[0] == string(s.id)
}

// Committed reports whether this node knows that its whole log is committed, and so the latest configuration too.
func (s *Store) Committed() bool { return s.raft.CommitIndex() >= s.raft.LastIndex() }

func (s *Store) voterIDs() []string { return slices.Clone(s.members().voters) }

// members has the servers of a configuration. It is kept until the configuration changes, because every beat needs it.
type members struct {
	source []raft.Server // raft's own list, which it never changes
	all    []Server
	voters []string // raft ids
	nodes  quorum.Voters
}

// members returns the servers of the latest configuration. The caller must not change them.
func (s *Store) members() *members {
	f := s.raft.GetConfiguration()
	if f.Error() != nil {
		return &members{}
	}
	current := f.Configuration().Servers
	known := s.known.Load()
	// Raft makes a new slice for each configuration, so the cache is valid if it was made from this very slice.
	sameLength := known != nil && len(known.source) == len(current)
	if sameLength && (len(current) == 0 || &known.source[0] == &current[0]) {
		return known
	}
	known = &members{source: current, all: servers(f.Configuration())}
	for _, v := range known.all {
		s.cfg.Fabric.Introduce(v.Node, v.Addr)
		if v.Voter {
			known.voters, known.nodes = append(known.voters, v.ID), append(known.nodes, v.Node)
		}
	}
	s.known.Store(known)
	return known
}

func servers(c raft.Configuration) []Server {
	out := make([]Server, len(c.Servers))
	for i, v := range c.Servers {
		out[i] = Server{ID: string(v.ID), Node: nodeOf(v.ID), Addr: plainAddress(v.Address), Voter: v.Suffrage == raft.Voter}
		out[i].Auxiliary = !out[i].Voter && strings.HasSuffix(string(v.Address), auxiliaryMark)
	}
	return out
}

// uniqueAddress is how the configuration spells a server's address. Raft refuses to list an address twice, but a
// renumbered machine may get one that is still on record for another. The id is appended then.
func (s *Store) uniqueAddress(id, addr string) raft.ServerAddress {
	if slices.ContainsFunc(s.members().all, func(v Server) bool { return v.ID != id && v.Addr == addr }) {
		addr += "#" + id
	}
	return raft.ServerAddress(addr)
}

// plainAddress removes the suffix that uniqueAddress or AddAuxiliary has added to an address.
func plainAddress(a raft.ServerAddress) string {
	addr, _, _ := strings.Cut(string(a), "#")
	return addr
}

// AddNonvoter adds a server without a vote, or changes its address.
//
// All membership changes must be made on the leader. They are made one at a time, and each waits until it is
// committed. They may return [NotLeaderError], [ErrMaybe] or an error of raft.
func (s *Store) AddNonvoter(ctx context.Context, id, addr string) error {
	return s.changeMembers(ctx, "cannot add "+id, "", func() raft.IndexFuture {
		return s.raft.AddNonvoter(raft.ServerID(id), s.uniqueAddress(id, addr), 0, s.enqueueTimeout(ctx))
	})
}

// Promote gives a server a vote. Its log should be nearly complete before, because a voter that is
// behind delays every commit.
func (s *Store) Promote(ctx context.Context, id string) error {
	for _, v := range s.Servers() {
		if v.ID == id && v.Auxiliary {
			return fmt.Errorf("cannot give a vote to %s, because it is an auxiliary", id)
		}
		if v.ID == id {
			return s.changeMembers(ctx, "cannot give a vote to "+id, "", func() raft.IndexFuture {
				return s.raft.AddVoter(raft.ServerID(id), s.uniqueAddress(id, v.Addr), 0, s.enqueueTimeout(ctx))
			})
		}
	}
	return fmt.Errorf("cannot give a vote to %s, because it is not a member of this cluster", id)
}

// Demote takes a server's vote away. It returns a [MajorityError] if too few of the other voters answer.
func (s *Store) Demote(ctx context.Context, id string) error {
	return s.changeMembers(ctx, "cannot remove the vote of "+id, id, func() raft.IndexFuture {
		return s.raft.DemoteVoter(raft.ServerID(id), 0, s.enqueueTimeout(ctx))
	})
}

func (s *Store) Remove(ctx context.Context, id string) error {
	return s.changeMembers(ctx, "cannot remove "+id, id, func() raft.IndexFuture {
		return s.raft.RemoveServer(raft.ServerID(id), 0, s.enqueueTimeout(ctx))
	})
}

// changeMembers makes a membership change after all earlier ones have ended. losesVote is the id of the server that loses its
// vote by the change, or "".
func (s *Store) changeMembers(ctx context.Context, what, losesVote string, do func() raft.IndexFuture) error {
	select {
	case s.changes <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("%s: %w", what, context.Cause(ctx))
	case <-s.done:
		return ErrClosed
	}
	if err := s.checkMajorityWithout(losesVote); err != nil {
		<-s.changes
		return err
	}
	out := make(chan error, 1)
	go func() {
		defer func() { <-s.changes }()
		out <- do().Error()
	}()
	select {
	case err := <-out:
		if err = s.classifyError(err); err != nil {
			return fmt.Errorf("%s: %w", what, err)
		}
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%s: %w: %w", what, ErrMaybe, context.Cause(ctx))
	}
}

// checkMajorityWithout returns an error unless a majority of the other voters answers and stores a new entry. Raft uses a new
// configuration before it is committed, so removing a voter while too many others are down could never be undone.
func (s *Store) checkMajorityWithout(without string) error {
	voters := quorum.Voters(s.members().voters)
	began := s.cfg.Clock()
	if !voters.Has(without) {
		return nil
	}
	term, barrierIndex := s.raft.CurrentTerm(), s.raft.LastIndex()+1
	s.raft.Barrier(s.cfg.Timing.DetectWithin) // an empty entry, to find out which voters can store it
	answers := func(id string) bool {
		s.gate.mu.Lock()
		defer s.gate.mu.Unlock()
		peer := raft.ServerID(id)
		answeredSince := s.gate.contacts[peer].sent >= began // it has answered a request that was sent during this check
		return id == s.ID() || answeredSince && s.gate.follower(peer, term).lastStored >= barrierIndex
	}
	rest := voters.Without(without)
	for !rest.Met(answers) { // until a majority of the remaining voters has stored the entry
		if s.raft.State() != raft.Leader {
			return s.notLeader()
		}
		if s.cfg.Clock() > began+2*s.cfg.Timing.DetectWithin {
			err := &MajorityError{Node: nodeOf(raft.ServerID(without))}
			for _, id := range rest.Absent(answers) {
				err.Absent = append(err.Absent, nodeOf(raft.ServerID(id)))
			}
			return err
		}
		time.Sleep(s.cfg.Timing.Beat / 4)
	}
	return nil
}
