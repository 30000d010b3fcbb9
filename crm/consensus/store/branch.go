package store

import (
	"context"
	"fmt"
	"sync"

	"github.com/hashicorp/raft"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
)

// This file lets a machine of a two-node cluster keep working while it cannot reach its peer, and so cannot commit
// (crm/control/pair/DESIGN.md). It works on a branch: a private copy of the CIB in memory. A branch never reaches the
// disk, so it accepts a configuration change only from a caller that has saved it.

// branch is a copy of the CIB that only this node changes.
type branch struct {
	dc      DC // what [Store.DC] returns while the branch exists
	store   *Store
	prepare func(command.Entry) error // called before each entry; may refuse it

	mu   sync.Mutex
	snap Snapshot
	over bool // EndBranch was called
}

// SetDisconnected cuts this node's raft off from the others, or reconnects it. Meanwhile it has no DC lease and grants none.
func (s *Store) SetDisconnected(on bool) {
	s.gate.mu.Lock()
	s.gate.disconnected = on
	s.gate.mu.Unlock()
	s.gate.wakeWaiting()
	wake.Nudge(s.recheck)
}

// Tail returns the CIB as it is after the whole log, committed or not, and the last index. It may have to apply thousands of entries.
func (s *Store) Tail() (*cib.CIB, uint64, error) {
	st, last := s.machine.state(), s.raft.LastIndex()
	c := st.cib
	for index := st.index + 1; index <= last; index++ {
		var l raft.Log
		if err := s.disk.GetLog(index, &l); err != nil {
			return nil, 0, fmt.Errorf("cannot read entry %d of the replicated log: %w", index, err)
		}
		if l.Type != raft.LogCommand || len(l.Extensions) > 0 {
			continue
		}
		e, err := command.Decode(l.Data)
		if err != nil {
			return nil, 0, &EntryError{Index: index, Err: err}
		}
		c, _ = command.Apply(c, e)
	}
	return c, last, nil
}

// Branch makes this disconnected node the DC of a copy of the CIB, which begins at an index of the log. Snapshots, reads and proposals use that
// copy until [Store.EndBranch]. term is the newest one that the node has acknowledged. prepare is called before each entry, and may refuse it.
func (s *Store) Branch(c *cib.CIB, index, term uint64, prepare func(command.Entry) error) {
	b := &branch{store: s, prepare: prepare, snap: Snapshot{CIB: c, Index: index, Logged: index, Apart: true, Term: term},
		dc: DC{Leader: s.cfg.Node, Addr: s.cfg.Fabric.Addr(), Term: term, Elected: s.cfg.Clock(), Active: true, Apart: true}}
	b.publish()
	s.branch.Store(b)
	s.publish(b.dc)
}

// EndBranch throws the branch away and returns its last CIB; nil if there is no branch.
func (s *Store) EndBranch() *cib.CIB {
	b := s.branch.Swap(nil)
	if b == nil {
		return nil
	}
	s.publish(DC{})
	wake.Nudge(s.recheck)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.over = true
	s.machine.overlay(nil)
	return b.snap.CIB
}

// ProposeAs is like [Store.Propose], but refuses the entry unless this node is still in the state for which the caller made it:
// on a branch if apart is true, else on the log in this term. The state can change within a millisecond.
func (s *Store) ProposeAs(ctx context.Context, term uint64, apart bool, e command.Entry) (command.Reply, error) {
	switch b := s.branch.Load(); {
	case apart && b != nil:
		return b.apply(e)
	case apart || b != nil || s.raft.CurrentTerm() != term:
		return command.Reply{}, &NotLeaderError{}
	}
	return s.proposeToLog(ctx, e)
}

// ProposeShared is [Store.Propose] for an entry of another node. A branch refuses it: the branch is thrown away, and that node
// would never send the entry again.
func (s *Store) ProposeShared(ctx context.Context, e command.Entry) (command.Reply, error) {
	if s.branch.Load() != nil {
		return command.Reply{}, &NotLeaderError{}
	}
	return s.proposeToLog(ctx, e)
}

// Amend applies an entry to the branch, even one that changes the configuration. The branch is not durable, so the caller must
// save the change itself, and propose it to the log later.
func (s *Store) Amend(e command.Entry) (command.Reply, error) {
	b := s.branch.Load()
	if b == nil {
		return command.Reply{}, &NotLeaderError{}
	}
	return b.applyEntry(e, true)
}

// TextNote returns the text that [Store.SetTextNote] has saved on this node's disk under a name; empty if there is none.
func (s *Store) TextNote(name string) ([]byte, error) {
	text, err := s.files.stable.Get([]byte("systole:note:" + name))
	if isNotFound(err) {
		return nil, nil
	}
	return text, err
}

// SetTextNote writes a text to the disk.
func (s *Store) SetTextNote(name string, text []byte) error {
	return s.disk.write(func() error { return s.files.stable.Set([]byte("systole:note:"+name), text) })
}

func (b *branch) apply(e command.Entry) (command.Reply, error) { return b.applyEntry(e, false) }

// applyEntry applies an entry to the branch. It refuses a configuration change unless saved is true, which means that the caller
// has its own durable copy of the change.
func (b *branch) applyEntry(e command.Entry, saved bool) (command.Reply, error) {
	if err := b.prepare(e); err != nil {
		return command.Reply{}, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.over {
		return command.Reply{}, &NotLeaderError{}
	}
	before := b.snap.CIB
	after, reply := command.Apply(before, e)
	if after.Configuration() != before.Configuration() && !saved {
		return command.Reply{}, ErrApart
	}
	b.snap.CIB = after
	b.snap.Index++
	b.store.machine.applied(Applied{Index: b.snap.Index, Base: b.snap.Logged, Entry: e, Before: before, After: after})
	b.publish()
	return reply, nil
}

func (b *branch) publish() {
	snap := b.snap
	b.store.machine.overlay(&snap)
}
