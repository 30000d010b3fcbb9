package mysql

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"systole/agents/nofollow"
)

// This file ties a data directory to its binary log, which may be stored elsewhere.

// recordFile is in the data directory, and has its [logRecord]. A copy from the primary has none.
const recordFile = "systole-binlog"

// logRecord says which log a data directory had at its last launch.
type logRecord struct {
	binaryLog
	// Stamp is new at each launch. A log in another directory then gets it too, in place of FormerStamp.
	Stamp       string `json:"stamp"`
	FormerStamp string `json:"formerStamp"`
}

func (s server) readRecord() (record logRecord, is bool) {
	text, err := nofollow.ReadFile(filepath.Join(s.datadir, recordFile))
	return record, err == nil && json.Unmarshal(text, &record) == nil && record.Stem != ""
}

func (s server) recordLog(l binaryLog) error {
	record := logRecord{binaryLog: l, Stamp: rand.Text(), FormerStamp: s.stampOf(l)}
	text, _ := json.Marshal(record) // it has only strings
	err := replaceDurably(filepath.Join(s.datadir, recordFile), text)
	if file := s.stampFile(l); err == nil && file != "" {
		err = replaceDurably(file, []byte(record.Stamp))
	}
	if err != nil {
		return fmt.Errorf("cannot record the name of the binary log: %w", err)
	}
	return nil
}

func replaceDurably(file string, text []byte) error {
	if err := nofollow.Replace(file, text, 0o600); err != nil {
		return err
	}
	return syncPath(filepath.Dir(file))
}

// stampFile is "" for a log in the data directory, and wherever the server itself could not write.
func (s server) stampFile(l binaryLog) string {
	dir, base := filepath.Split(s.inData(l.Stem))
	if owner, err := s.owner(); err != nil || same(dir, s.datadir) || !owner.mayWrite(dir) {
		return ""
	}
	return dir + ".systole-" + base
}

func (s server) stampOf(l binaryLog) string {
	text, _ := nofollow.ReadFile(s.stampFile(l)) // a missing one shows nothing
	return string(text)
}

// hasOtherStamp tells whether the log has gone on with other data, as when older files were put back.
func (s server) hasOtherStamp(record logRecord) bool {
	stamp := s.stampOf(record.binaryLog)
	return stamp != "" && stamp != record.Stamp && stamp != record.FormerStamp
}

// retireLog moves the logs and indexes outside the data directory into a subdirectory of their own, before a copy
// replaces the data. It can be repeated.
func (s server) retireLog(set settings, owner ids, now time.Time) error {
	record, _ := s.readRecord()
	index := cmp.Or(record.Index, set["log-bin-index"])
	stem := cmp.Or(s.parametersLog(), record.Stem)
	for _, file := range s.outsideFiles(stem, index, set["relay-log-index"]) {
		if err := setAside(file, oldName(now), owner); err != nil {
			return fmt.Errorf("cannot move the old binary log away: %w", err)
		}
	}
	return nil
}

// setAside moves only the server's own files, because the server's user could have written the record.
func setAside(file, subdir string, owner ids) error {
	dir, name := filepath.Split(file)
	root, err := nofollow.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	if info, err := root.Lstat(name); err != nil || ownerOf(info).uid != owner.uid {
		return err
	}
	if err := root.MkdirAll(subdir, 0o700); err != nil {
		return err
	}
	return errors.Join(root.Rename(name, filepath.Join(subdir, name)), syncPath(dir))
}
