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
	"systole/agents/nofollow"
)

// This file ties a data directory to its binary log, which may be stored elsewhere.

// recordFile is in the data directory, and has its [Record]. A copy from the primary has none.
const recordFile = "systole-binlog"

// StampPrefix begins the name of the file that has the stamp of a log.
const StampPrefix = ".systole-"

// Record says which log a data directory had at its last launch.
type Record struct {
	Log
	// Stamp is a random text, new at each launch. For a log in another directory, it is also written to a file there,
	// where it replaces FormerStamp. A stamp there that matches neither shows that other data has used the log.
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

// stampFile returns the path of a log's stamp; "" for a log in the data directory, or where the server could not write.
func (s Store) stampFile(l Log) string {
	dir, base := filepath.Split(s.InData(l.Stem))
	if owner, err := s.Owner(); err != nil || disk.Same(dir, s.DataDir) || !owner.MayWrite(dir) {
		return ""
	}
	return dir + StampPrefix + base
}

func (s Store) stampOf(l Log) string {
	text, _ := nofollow.ReadFile(s.stampFile(l)) // a missing one shows nothing
	return string(text)
}

// hasOtherStamp reports whether the log has gone on with other data, as when older files were put back.
func (s Store) hasOtherStamp(record Record) bool {
	stamp := s.stampOf(record.Log)
	return stamp != "" && stamp != record.Stamp && stamp != record.FormerStamp
}

// Outside lists the files of the binary and relay logs that belong to the data, but are not in its directory.
func (s Store) Outside(set optionfile.Settings) []string {
	record, _ := s.ReadRecord()
	own := Log{Stem: cmp.Or(s.parametersLog(), record.Stem), Index: cmp.Or(record.Index, set["log-bin-index"])}
	files := slices.Concat(s.outsideFiles(own.Stem, own.Index),
		s.outsideFiles(stemOf(s.Dialect, set["relay-log"]), set["relay-log-index"]))
	if stamp := s.stampFile(own); own.Stem != "" && disk.Exists(stamp) {
		files = append(files, stamp)
	}
	return files
}
