package store

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"

	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
)

// This file has the log operations that only a two-node cluster (a "pair", crm/control/pair) needs. When one node is lost, the
// other has no majority, and must make itself the only voter ("go alone"). When both logs have diverged, one node must discard
// its log. The pair also keeps a few named numbers ("notes") on disk. An auxiliary is a further node without a vote.

// termLeap is the minimum by which a node raises its term when it goes alone. The peer may have raised its own term in failed
// elections meanwhile, and would depose this node on its return if that term were higher.
const termLeap = 1 << 10

// randomTermLeap returns a random multiple of termLeap, so that the terms differ if both nodes go alone at once.
func randomTermLeap() uint64 { return termLeap * (1 + rand.Uint64N(1<<10)) }

// GoAlone makes this disconnected node the only voter and has it elect itself. The others stay as non-voters. The entries
// are written atomically with the new configuration. Never call it without proof that the other voter cannot do the same.
//
// acknowledged is the newest term of a DC that this node has heard, even if raft has not. The node refuses orders of older
// terms, also its own, so the new term is higher.
//
// Raft changes its configuration only on a leader, or from a leader's message. So the gate injects such a message.
func (s *Store) GoAlone(ctx context.Context, acknowledged uint64, entries ...command.Entry) error {
	header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(s.id), Addr: s.gate.EncodePeer(s.id, s.gate.LocalAddr())}
	request := raft.AppendEntriesRequest{RPCHeader: header, Term: max(s.raft.CurrentTerm(), acknowledged) + randomTermLeap()}
	enterTerm := request
	if err := s.gate.injectRPC(ctx, &enterTerm); err != nil { // raft becomes a follower, so the log stops growing
		return fmt.Errorf("cannot continue alone: %w", err)
	}
	add := func(kind raft.LogType, data []byte) {
		request.Entries = append(request.Entries, &raft.Log{Index: s.raft.LastIndex() + 1 + uint64(len(request.Entries)), Term: request.Term, Type: kind, Data: data, AppendedAt: time.Now()})
	}
	var c raft.Configuration
	for _, v := range s.members().source {
		v.Suffrage = raft.Nonvoter
		if v.ID == s.id {
			v.Suffrage = raft.Voter
		}
		c.Servers = append(c.Servers, v)
	}
	add(raft.LogConfiguration, raft.EncodeConfiguration(c)) // first: see BeforeServers
	for _, e := range entries {
		data, err := command.Encode(e)
		if err != nil {
			return fmt.Errorf("cannot continue alone: %w", err)
		}
		add(raft.LogCommand, data)
	}
	if err := s.gate.injectRPC(ctx, &request); err != nil {
		return fmt.Errorf("cannot continue alone: %w", err)
	}
	return s.gate.injectRPC(context.WithoutCancel(ctx), &raft.TimeoutNowRequest{RPCHeader: header})
}

// BeforeServers returns the index just before the newest raft configuration entry, and at least 1. After GoAlone, that is the
// last entry that was written before this node went alone. It may read the whole log.
func (s *Store) BeforeServers() (uint64, error) {
	last, err := s.disk.LastIndex() // raft.LastIndex can lag behind a configuration that raft already uses
	if err != nil {
		return 0, fmt.Errorf("cannot find the end of the replicated log: %w", err)
	}
	for index := last; index > 0; index-- {
		var l raft.Log
		err := s.disk.GetLog(index, &l)
		if errors.Is(err, raft.ErrLogNotFound) {
			break
		}
		if err != nil {
			return 0, fmt.Errorf("cannot read entry %d of the replicated log: %w", index, err)
		}
		if l.Type == raft.LogConfiguration {
			return s.beforeNewestConfiguration(index)
		}
	}
	return s.beforeNewestConfiguration(0)
}

// beforeNewestConfiguration returns the index before the newest of a configuration entry and the snapshots' configurations.
func (s *Store) beforeNewestConfiguration(index uint64) (uint64, error) {
	snapshots, err := s.files.snaps.List()
	if err != nil {
		return 0, fmt.Errorf("cannot list the snapshots: %w", err)
	}
	for _, snapshot := range snapshots {
		index = max(index, snapshot.ConfigurationIndex)
	}
	return max(index, 2) - 1, nil
}

// LastIndex returns the index of the last log entry, committed or not.
func (s *Store) LastIndex() uint64 { return s.raft.LastIndex() }

// Withhold sets whether this leader keeps its log from its peer. Raft assumes that two entries with the same index and
// term are equal, which need not be true after a disk was restored from a backup.
func (s *Store) Withhold(on bool) { s.withheld.Store(on) }

// withholds reports whether the log is kept from a server. Auxiliaries always get it, because they check it themselves.
func (s *Store) withholds(from raft.ServerID) bool {
	return s.withheld.Load() && !s.IsAuxiliary(nodeOf(from))
}

// AwaitPromiseExpiry waits until this disconnected node's promise to a leader has expired, so that no other node has a DC lease.
// It returns false if ctx ends first.
func (s *Store) AwaitPromiseExpiry(ctx context.Context) bool {
	for _, left := s.gate.currentPromise(); left > 0; _, left = s.gate.currentPromise() {
		if !wake.Sleep(ctx, left) {
			return false
		}
	}
	return true
}

// injectRPC passes a message to the local raft, and waits for its answer.
func (g *gate) injectRPC(ctx context.Context, message any) error {
	answer := make(chan raft.RPCResponse, 1)
	select {
	case g.toRaft <- raft.RPC{Command: message, RespChan: answer}:
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-g.done:
		return ErrClosed
	}
	select {
	case r := <-answer:
		if a, ok := r.Response.(*raft.AppendEntriesResponse); ok && !a.Success {
			return errors.New("the replicated log could not be written: is the disk full or broken?")
		}
		return r.Error
	case <-g.done:
		return ErrClosed
	}
}

// Note returns a number that [Store.SetNote] has kept beside the log; 0 if there is none.
func (s *Store) Note(name string) (uint64, error) {
	return s.readNumber([]byte("systole:note:" + name))
}

// SetNote writes a number to the disk.
func (s *Store) SetNote(name string, n uint64) error {
	return s.disk.write(func() error { return s.files.stable.SetUint64([]byte("systole:note:"+name), n) })
}

// WriteAge returns how long the oldest unfinished disk write has taken so far. It is cheaper than [Store.Stats].
func (s *Store) WriteAge() time.Duration { return s.disk.stalled() }

// keyDiscard is set while a store is being emptied.
var keyDiscard = []byte("systole:discard")

// discardedFiles is the pattern of the files in which Discard saves a configuration.
const discardedFiles = "overruled-*.xml"

// Discard saves the configuration in a file and gives up the log: Run returns [ErrDiscarded], and the next Open begins
// an empty store with a new raft id.
func (s *Store) Discard() error {
	c, _, err := s.Tail()
	if err == nil && s.cfg.Dir != "" {
		err = save(s.cfg.Dir, c.Root().WithChildren(c.Configuration()).String())
	}
	if err != nil {
		return fmt.Errorf("cannot save this node's configuration before it is discarded: %w", err)
	}
	return s.discardUnsaved()
}

// discardUnsaved is [Store.Discard] without saving the configuration. An auxiliary never leads, so it has no changes to lose.
func (s *Store) discardUnsaved() error {
	if err := s.files.stable.SetUint64(keyDiscard, 1); err != nil {
		return fmt.Errorf("cannot discard this node's copy of the replicated log: %w", err)
	}
	s.fail(ErrDiscarded)
	return nil
}

// save writes a configuration to a new file, durably. It leaves no incomplete file, which would be reported as a saved one.
func save(dir, configuration string) error {
	f, err := os.CreateTemp(dir, discardedFiles)
	if err != nil {
		return err
	}
	_, err = f.WriteString(configuration)
	if err := errors.Join(err, f.Sync(), f.Close(), syncDir(dir)); err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}

func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Discarded lists the files that Discard has saved, until somebody deletes them.
func (s *Store) Discarded() (paths []string) {
	if s.cfg.Dir != "" {
		paths, _ = filepath.Glob(filepath.Join(s.cfg.Dir, discardedFiles)) // the pattern is valid
	}
	return paths
}

// finishDiscard empties a store that has given up its log. After a crash the next start does it again.
func finishDiscard(cfg *Config, f files) error {
	if due, err := readUint64(f.stable, keyDiscard); due == 0 {
		return err
	}
	first, err1 := f.log.FirstIndex()
	last, err2 := f.log.LastIndex()
	err := errors.Join(err1, err2)
	for _, step := range []func() error{
		f.dropSnapshots,
		func() error {
			if last == 0 {
				return nil
			}
			return f.log.DeleteRange(first, last)
		},
		func() error { return f.stable.Set(keyID, newID(cfg.Node, "")) },
		func() error { return f.stable.Set(keyVote, nil) },
		func() error { return f.stable.SetUint64(keyTerm, 0) },
		func() error { return f.stable.SetUint64(keyDiscard, 0) },
	} {
		if err == nil {
			err = step()
		}
	}
	cfg.Bootstrap = nil
	return err
}
