package binlog

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/option"
	"systole/agents/nofollow"
)

// This file ties a data directory to its binary log, which may be stored elsewhere.

// recordFile is in the data directory, and has its [Record]. A copy from the primary has none.
const recordFile = "systole-binlog"

// Record says which log a data directory had at its last launch.
type Record struct {
	Log
	// Stamp is new at each launch. A log in another directory then gets it too, in place of FormerStamp.
	Stamp       string `json:"stamp"`
	FormerStamp string `json:"formerStamp"`
}

// ReadRecord returns false if the record is missing or damaged.
func (s Store) ReadRecord() (record Record, is bool) {
	text, err := nofollow.ReadFile(filepath.Join(s.DataDir, recordFile))
	return record, err == nil && json.Unmarshal(text, &record) == nil && record.Stem != ""
}

// RecordLog ties a log to the data directory, before a launch.
func (s Store) RecordLog(l Log) error {
	record := Record{Log: l, Stamp: rand.Text(), FormerStamp: s.stampOf(l)}
	text, _ := json.Marshal(record) // it has only strings
	err := disk.ReplaceDurably(filepath.Join(s.DataDir, recordFile), text)
	if file := s.stampFile(l); err == nil && file != "" {
		err = disk.ReplaceDurably(file, []byte(record.Stamp))
	}
	if err != nil {
		return fmt.Errorf("cannot record the name of the binary log: %w", err)
	}
	return nil
}

// stampFile is "" for a log in the data directory, and wherever the server itself could not write.
func (s Store) stampFile(l Log) string {
	dir, base := filepath.Split(s.InData(l.Stem))
	if owner, err := s.Owner(); err != nil || disk.Same(dir, s.DataDir) || !owner.MayWrite(dir) {
		return ""
	}
	return dir + ".systole-" + base
}

func (s Store) stampOf(l Log) string {
	text, _ := nofollow.ReadFile(s.stampFile(l)) // a missing one shows nothing
	return string(text)
}

// hasOtherStamp tells whether the log has gone on with other data, as when older files were put back.
func (s Store) hasOtherStamp(record Record) bool {
	stamp := s.stampOf(record.Log)
	return stamp != "" && stamp != record.Stamp && stamp != record.FormerStamp
}

// Retire moves the logs and indexes outside the data directory into a subdirectory of their own, before a copy
// replaces the data. It can be repeated.
func (s Store) Retire(set option.Settings, owner disk.Owner, now time.Time) error {
	record, _ := s.ReadRecord()
	index := cmp.Or(record.Index, set["log-bin-index"])
	stem := cmp.Or(s.parametersLog(), record.Stem)
	for _, file := range s.outsideFiles(stem, index, set["relay-log-index"]) {
		if err := setAside(file, disk.OldName(now), owner); err != nil {
			return fmt.Errorf("cannot move the old binary log away: %w", err)
		}
	}
	return nil
}

// setAside moves only the server's own files, because the server's user could have written the record.
func setAside(file, subdir string, owner disk.Owner) error {
	dir, name := filepath.Split(file)
	root, err := nofollow.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	if info, err := root.Lstat(name); err != nil || disk.OwnerOf(info).UID != owner.UID {
		return err
	}
	if err := root.MkdirAll(subdir, 0o700); err != nil {
		return err
	}
	return errors.Join(root.Rename(name, filepath.Join(subdir, name)), disk.Sync(dir))
}
