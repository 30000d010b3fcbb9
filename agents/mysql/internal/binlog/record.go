package binlog

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"

	"systole/agents/mysql/internal/disk"
	"systole/agents/mysql/internal/optionfile"
	"systole/agents/support/nofollow"
)

// This file ties a data directory to its binary log, which may be stored elsewhere.

// recordFile is the file in the data directory that holds the [Record]. A fresh copy of the primary's data has none.
const recordFile = "systole-binlog"

// LaunchIDPrefix begins the name of the file, beside a log outside the data directory, that holds [Record.LaunchID].
const LaunchIDPrefix = ".systole-"

// Record says which log a data directory had at its last launch.
type Record struct {
	Log
	// LaunchID is random, and new at each launch. For a log outside the data directory, it is also written to a file beside the
	// log. FormerLaunchID is that file's previous content, which remains if the node crashes between the two writes.
	LaunchID       string `json:"stamp"`
	FormerLaunchID string `json:"formerStamp"`
}

// ReadRecord returns false if the record is missing or damaged.
func (s Store) ReadRecord() (record Record, is bool) {
	text, err := nofollow.ReadFile(filepath.Join(s.DataDir, recordFile))
	return record, err == nil && json.Unmarshal(text, &record) == nil && record.Stem != ""
}

// RecordLog durably records l as the log of the data directory, with a new launch ID. Call it before each launch.
func (s Store) RecordLog(l Log) error {
	record := Record{Log: l, LaunchID: rand.Text(), FormerLaunchID: s.launchIDOf(l)}
	text, _ := json.Marshal(record) // it has only strings
	err := disk.ReplaceDurably(filepath.Join(s.DataDir, recordFile), text)
	if file := s.launchIDFile(l); err == nil && file != "" {
		err = disk.ReplaceDurably(file, []byte(record.LaunchID))
	}
	if err != nil {
		return fmt.Errorf("cannot record the name of the binary log: %w", err)
	}
	return nil
}

// launchIDFile returns the path of a log's launch ID; "" for a log in the data directory, or where the server cannot write.
func (s Store) launchIDFile(l Log) string {
	dir, base := filepath.Split(s.InData(l.Stem))
	if owner, err := s.Owner(); err != nil || disk.Same(dir, s.DataDir) || !owner.MayWrite(dir) {
		return ""
	}
	return dir + LaunchIDPrefix + base
}

func (s Store) launchIDOf(l Log) string {
	text, _ := nofollow.ReadFile(s.launchIDFile(l)) // a missing file gives ""
	return string(text)
}

// usedByOtherData reports whether the log has an unknown launch ID, as after the data directory was restored from a backup.
func (s Store) usedByOtherData(record Record) bool {
	id := s.launchIDOf(record.Log)
	return id != "" && id != record.LaunchID && id != record.FormerLaunchID
}

// Outside lists the files of the binary and relay logs that belong to the data, but are not in its directory.
func (s Store) Outside(set optionfile.Settings) []string {
	record, _ := s.ReadRecord()
	own := Log{Stem: cmp.Or(s.parametersLog(), record.Stem), Index: cmp.Or(record.Index, set["log-bin-index"])}
	files := slices.Concat(s.outsideFiles(own.Stem, own.Index),
		s.outsideFiles(stemOf(s.Dialect, set["relay-log"]), set["relay-log-index"]))
	if file := s.launchIDFile(own); own.Stem != "" && disk.Exists(file) {
		files = append(files, file)
	}
	return files
}
