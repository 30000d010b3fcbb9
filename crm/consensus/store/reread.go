package store

import (
	"errors"
	"fmt"
	"path/filepath"
	"runtime/debug"

	"github.com/hashicorp/raft"
)

// This file finds damage that a running store would not notice, because it has everything in memory.

// Reread reads what the next start would read, and returns the error with which that would fail. The store keeps running.
func (s *Store) Reread() (err error) {
	if s.cfg.Dir == "" { // the store has no files
		return nil
	}
	path := filepath.Join(s.cfg.Dir, logFile)
	// bbolt maps its file into memory, so a read error is a fault, which would otherwise end the process.
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil { // bbolt has found a damaged page
			err = corrupt(path, fmt.Errorf("%v", p))
		}
	}()
	if isEmpty(path) {
		return fmt.Errorf("%s: %w. %s", path, ErrMissing, joinAgain)
	}
	if err := errors.Join(s.rereadKeys(), s.rereadEntries()); err != nil {
		return corrupt(path, err)
	}
	return nil
}

// rereadKeys reads Raft's term and vote, and the ID. Only damage counts, because a key may never have been written.
func (s *Store) rereadKeys() error {
	_, termErr := s.files.stable.GetUint64(keyTerm)
	_, voteErr := s.files.stable.Get(keyVote)
	_, idErr := s.files.stable.Get(keyID)
	if err := errors.Join(termErr, voteErr, idErr); errors.Is(err, errDamaged) {
		return err
	}
	return nil
}

// rereadEntries reads the entries after the newest snapshot that is whole. It bypasses s.disk, which would stop the store.
func (s *Store) rereadEntries() error {
	from, err := s.newestWholeSnapshot()
	if err != nil {
		return err
	}
	last, err := s.files.log.LastIndex()
	for index := from + 1; err == nil && index <= last; index++ {
		if err = s.files.log.GetLog(index, &raft.Log{}); errors.Is(err, raft.ErrLogNotFound) {
			err = fmt.Errorf("neither a snapshot nor the log has entry %d", index)
		}
	}
	return err
}

// newestWholeSnapshot returns the index of the newest snapshot that opens without an error, or 0 if there is none.
func (s *Store) newestWholeSnapshot() (uint64, error) {
	all, err := s.files.snaps.List()
	for _, meta := range all {
		if _, r, err := s.files.snaps.Open(meta.ID); err == nil {
			return meta.Index, r.Close()
		}
	}
	return 0, err
}
