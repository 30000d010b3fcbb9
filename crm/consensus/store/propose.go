package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
)

// This file writes to the replicated log and reads the CIB. An entry whose result is not known must never be reported
// as "not done": that is ErrMaybe.

// Snapshot is the CIB at one point of the log.
type Snapshot struct {
	CIB   *cib.CIB
	Index uint64 // of the last entry applied
	Term  uint64 // of that entry
	// Logged is the last applied index of the replicated log. It is lower than Index if a branch has applied further entries.
	Logged uint64
	// Apart is true if the CIB is a branch: a private copy on which a node works while its peer is unreachable (branch.go).
	Apart bool
	// Next is closed when there is a newer snapshot. Any number of goroutines may wait for it. The
	// newer snapshot may have several changes.
	Next <-chan struct{}
}

// Snapshot returns the CIB as this node has it. The DC may already have a newer one.
func (s *Store) Snapshot() Snapshot { return s.machine.out.get() }

// Propose commits one entry, waits until it is applied on this node, and returns the result. It works only on the
// leader; other nodes do nothing and return a [NotLeaderError]. [ErrMaybe] means that the entry may be
// committed, now or later. Any other error means that it is not committed.
func (s *Store) Propose(ctx context.Context, e command.Entry) (command.Reply, error) {
	if b := s.branch.Load(); b != nil {
		return b.apply(e)
	}
	return s.proposeToLog(ctx, e)
}

func (s *Store) proposeToLog(ctx context.Context, e command.Entry) (command.Reply, error) {
	data, err := command.Encode(e)
	if err != nil {
		return command.Reply{}, err
	}
	response, err := s.commit(ctx, raft.Log{Data: data})
	if err != nil {
		return command.Reply{}, err
	}
	switch r := response.(type) {
	case command.Reply:
		return r, nil
	case error:
		return command.Reply{}, r
	default: // raft has no response for an entry that came while the node was stopping
		return command.Reply{}, fmt.Errorf("%w: this node is stopping", ErrMaybe)
	}
}

// commit hands an entry to raft and waits until it is applied on this node.
func (s *Store) commit(ctx context.Context, l raft.Log) (any, error) {
	replaced := s.stalls.replaced.Wait() // closed if another leader is elected while this node's disk hangs
	if s.raft.State() != raft.Leader || s.successor() != "" {
		return nil, s.notLeader()
	}
	if isDone(s.done) {
		return nil, ErrClosed
	}
	select {
	case s.proposals <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-s.done:
		return nil, ErrClosed
	}
	type outcome struct {
		response any
		err      error
	}
	out := make(chan outcome, 1)
	go func() {
		defer func() { <-s.proposals }()
		f := s.raft.ApplyLog(l, s.enqueueTimeout(ctx))
		err := f.Error()
		out <- outcome{f.Response(), err}
	}()
	select {
	case o := <-out:
		return o.response, s.classifyError(o.err)
	case <-replaced:
		return nil, fmt.Errorf("%w: %w", ErrMaybe, errStalled)
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", ErrMaybe, context.Cause(ctx))
	}
}

// enqueueTimeout is how long raft may take to accept an entry.
func (s *Store) enqueueTimeout(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return max(time.Millisecond, time.Until(deadline))
	}
	return 20 * s.cfg.Timing.Heartbeat
}

// classifyError turns an error of raft into one that says whether the entry may be committed.
func (s *Store) classifyError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return s.notLeader()
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return fmt.Errorf("the change was not made: the store is too busy, or its disk is hung")
	default: // leadership lost, shutdown, a failed write: the entry may be in some log
		return fmt.Errorf("%w: %w", ErrMaybe, err)
	}
}

func (s *Store) notLeader() error {
	addr, id := s.knownLeader()
	if id == s.id { // raft has not noticed yet that it lost the leadership
		return &NotLeaderError{}
	}
	return &NotLeaderError{Leader: nodeOf(id), Addr: string(addr)}
}

// Read returns a snapshot that has every entry acknowledged before the call (a linearizable read). It works only
// on the DC, whose lease makes a round trip unnecessary; other nodes return a [NotLeaderError].
func (s *Store) Read(ctx context.Context) (Snapshot, error) {
	index, err := s.ReadIndex(ctx)
	if err != nil {
		return Snapshot{}, err
	}
	return s.WaitIndex(ctx, index)
}

// ReadIndex returns the log index that a linearizable read must wait for. Another node asks the DC for it, and then calls
// [Store.WaitIndex].
func (s *Store) ReadIndex(ctx context.Context) (uint64, error) {
	dc := s.DC()
	if !dc.Active {
		if dc.Elected != 0 {
			return 0, ErrLeaseLost
		}
		return 0, s.notLeader()
	}
	if dc.Apart {
		return s.Snapshot().Index, nil
	}
	index := s.raft.CommitIndex()
	if s.LeaseEnd(dc.Term) <= s.cfg.Clock() { // checked after reading the index, so no other node can have led until now
		return 0, ErrLeaseLost
	}
	return s.lastAppliable(index), nil
}

// lastAppliable returns the index of the last entry, up to a committed index, that the state machine gets. Raft does
// not pass on its internal entries.
func (s *Store) lastAppliable(index uint64) uint64 {
	for applied := s.machine.state().index; index > applied; index-- {
		var l raft.Log
		if err := s.disk.GetLog(index, &l); err != nil {
			return applied // the entry is not in the log any more, so it is in the snapshot that this node has
		}
		if l.Type == raft.LogCommand || l.Type == raft.LogConfiguration {
			return index
		}
	}
	return index
}

// WaitIndex waits until this node has applied the index.
func (s *Store) WaitIndex(ctx context.Context, index uint64) (Snapshot, error) {
	for {
		snap := s.Snapshot()
		if snap.Index >= index {
			return snap, nil
		}
		select {
		case <-snap.Next:
		case <-ctx.Done():
			return Snapshot{}, fmt.Errorf("this node has applied the replicated log only up to entry %[2]d, but needs entry %[1]d: %[3]w", index, snap.Index, context.Cause(ctx))
		case <-s.done:
			return Snapshot{}, ErrClosed
		}
	}
}
