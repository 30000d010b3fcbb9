package store

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"
)

// retainingLog wraps raft's log, and keeps the entries that are needed if the newest snapshot is damaged. The state is
// then rebuilt from the snapshot before it, or from nothing, and those entries. Raft itself would delete them.
type retainingLog struct {
	raft.LogStore
	snaps raft.SnapshotStore
}

// DeleteRange implements raft.LogStore. If the range reaches the end of the log, a new leader has replaced these
// entries, and all are deleted. Otherwise a snapshot has replaced them, and those that the snapshot before it needs stay.
func (r retainingLog) DeleteRange(first, last uint64) error {
	end, err := r.LastIndex()
	if err != nil {
		return err
	}
	if last < end {
		kept, err := r.snaps.List()
		if err != nil || len(kept) < 2 || kept[1].Index < first {
			return err
		}
		last = min(last, kept[1].Index)
	}
	return r.LogStore.DeleteRange(first, last)
}

// dropDamaged deletes the newest snapshots in dir that cannot be read, if an older snapshot and the log lead to the same
// state. If they do not, it returns an error, because a voter must never lose an entry that it has
// acknowledged.
func dropDamaged(dir string, snaps raft.SnapshotStore, log raft.LogStore, logger *slog.Logger) error {
	readable, err := snaps.List()
	if err != nil {
		return err
	}
	for len(readable) > 0 {
		_, r, err := snaps.Open(readable[0].ID)
		if err == nil {
			r.Close()
			break
		}
		readable = readable[1:]
	}
	var from uint64
	if len(readable) > 0 {
		from = readable[0].Index
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var damaged []string
	for _, e := range entries {
		index, complete := snapshotIndex(e.Name())
		isNewestReadable := len(readable) > 0 && e.Name() == readable[0].ID
		if !complete || index < from || isNewestReadable {
			continue
		}
		path := filepath.Join(dir, e.Name())
		if err := checkContiguous(log, from, index); err != nil {
			return corrupt(path, err)
		}
		damaged = append(damaged, path)
	}
	for _, path := range damaged {
		logger.Warn("a damaged snapshot was deleted: the state is rebuilt from an older snapshot and the log", "path", path, "index", from)
		if err := os.RemoveAll(path); err != nil {
			return err
		}
	}
	return nil
}

// snapshotIndex reads the index from the name of a snapshot's directory, which has term, index and time. complete is
// false if the snapshot was not finished.
func snapshotIndex(name string) (index uint64, complete bool) {
	parts := strings.Split(name, "-")
	if len(parts) != 3 || strings.HasSuffix(name, ".tmp") {
		return 0, false
	}
	index, err := strconv.ParseUint(parts[1], 10, 64)
	return index, err == nil
}

// checkContiguous returns an error unless the log has every entry after one index up to another.
func checkContiguous(log raft.LogStore, from, to uint64) error {
	var entry raft.Log
	for i := from + 1; i <= to; i++ {
		if err := log.GetLog(i, &entry); err != nil {
			return fmt.Errorf("the snapshot cannot be read, and the state cannot be rebuilt because the log does not have entry %d: %w", i, err)
		}
	}
	return nil
}
