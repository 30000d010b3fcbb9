package store

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/hashicorp/raft"
)

// This file joins the log to a snapshot that a leader has sent (hole 7 in DESIGN.md). Raft keeps the old log, even if the
// snapshot contradicts it. Nothing here deletes an entry after the snapshot, because it may have been acknowledged.

// position names one entry of the log.
type position struct{ index, term uint64 }

// adoptSnapshot makes raft's snapshot the beginning of the log, unless the log leads to it. Otherwise this node, as a leader,
// could send entries that were never committed. It runs at each start too, so a crash after the installation does no harm.
func (s *Store) adoptSnapshot() error {
	end, err := s.snapshotEnd()
	if err != nil || end.index == 0 || s.cfg.rules.keepStaleLog {
		return err
	}
	s.gate.snapshotEnd.Store(&end)
	first, err := s.disk.FirstIndex()
	if err != nil || first == 0 || first > end.index {
		return err
	}
	var entry raft.Log
	err = s.disk.GetLog(end.index, &entry)
	contradicts := err == nil && entry.Term != end.term
	if contradicts || errors.Is(err, raft.ErrLogNotFound) {
		return s.disk.write(func() error { return s.files.dropEntries(first, end.index) })
	}
	return err
}

// snapshotEnd is the last entry of the snapshot that raft uses; zero if there is none.
func (s *Store) snapshotEnd() (position, error) {
	stats := s.raft.Stats()
	index, err1 := strconv.ParseUint(stats["last_snapshot_index"], 10, 64)
	term, err2 := strconv.ParseUint(stats["last_snapshot_term"], 10, 64)
	if err := errors.Join(err1, err2); err != nil {
		return position{}, fmt.Errorf("cannot read the index of the snapshot: %w", err)
	}
	return position{index, term}, nil
}

// snapshotAnswered sees raft's answer to a snapshot before the leader does. After an error the leader sends the snapshot again.
func (s *Store) snapshotAnswered(r raft.RPCResponse) raft.RPCResponse {
	if answer, ok := r.Response.(*raft.InstallSnapshotResponse); !ok || !answer.Success {
		return r
	}
	if err := s.adoptSnapshot(); err != nil {
		return raft.RPCResponse{Error: err}
	}
	return r
}

// joinToSnapshot lets raft accept an append that begins right after the snapshot. With a longer log, raft would search for the
// previous entry there, and refuse for ever. Raft then replaces conflicting entries as usual, on the disk and in its memory.
func (g *gate) joinToSnapshot(q *raft.AppendEntriesRequest) {
	end := g.snapshotEnd.Load()
	if end == nil || *end != (position{q.PrevLogEntry, q.PrevLogTerm}) {
		return
	}
	q.LeaderCommitIndex = min(q.LeaderCommitIndex, lastOf(q)) // later entries of this log have not been compared
	q.PrevLogEntry = 0
	q.PrevLogTerm = 0
}
