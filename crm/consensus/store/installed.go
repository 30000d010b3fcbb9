package store

import (
	"errors"
	"fmt"
	"strconv"

	"github.com/hashicorp/raft"
)

// This file repairs the local log after a leader has sent a snapshot. Raft keeps the old entries, even those that contradict the
// snapshot. Entries after the snapshot's end are never deleted here, because this node may have acknowledged them.

// position names one entry of the log.
type position struct{ index, term uint64 }

// adoptSnapshot deletes the entries up to the end of raft's snapshot, unless the log contains the snapshot's last entry.
// Otherwise this node could later, as a leader, send entries that were never committed. It also runs at each start, in case of a
// crash.
func (s *Store) adoptSnapshot() error {
	end, err := s.snapshotEnd()
	if err != nil || end.index == 0 {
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

// joinToSnapshot rewrites an append that begins right after the snapshot, so that raft skips its check of the previous entry. If
// the local log is longer than the snapshot, raft would search the log for that entry, not find it, and refuse the append for
// ever.
func (g *gate) joinToSnapshot(q *raft.AppendEntriesRequest) {
	end := g.snapshotEnd.Load()
	if end == nil || *end != (position{q.PrevLogEntry, q.PrevLogTerm}) {
		return
	}
	q.LeaderCommitIndex = min(q.LeaderCommitIndex, lastOf(q)) // later entries of this log have not been compared
	q.PrevLogEntry = 0
	q.PrevLogTerm = 0
}
