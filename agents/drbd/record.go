package drbd

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/google/renameio/v2"
)

// This file stores what the agent knows about a disk, and DRBD does not. DESIGN.md has the rules.

// trust says how far DRBD's word that the disk is up to date can be believed.
type trust string

const (
	trusted    trust = "trusted"
	unverified trust = "unverified"  // it has returned without a clean stop, so it may come from a snapshot
	rolledBack trust = "rolled back" // it does come from a snapshot
)

// record is the content of a disk's file.
type record struct {
	Trust trust `json:"trust"`
	// Boot is the boot in which the mirror is up, and StoppedAt has its generation identifiers after a clean stop.
	Boot      string      `json:"boot,omitempty"`
	StoppedAt generations `json:"stopped_at,omitempty"`
	Rollback  uint64      `json:"rollback,omitempty"` // the last [Config.Rollback] that has been acted on

	Follows bool      `json:"follows,omitempty"` // the peer was primary when the two were last connected
	Broke   time.Time `json:"broke,omitzero"`    // when the agent found the connection lost; zero while there is one
	Apart   time.Time `json:"apart,omitzero"`    // since when the disks may differ; zero while they are in sync

	Comparison comparison `json:"comparison,omitzero"`
	Equal      time.Time  `json:"equal,omitzero"` // when the last comparison ended
	Due        time.Time  `json:"due"`            // when the next slow one begins
}

// recordFile is a record that has been read. The file's time is when the mirror was last seen in sync.
type recordFile struct {
	record
	path     string
	saved    record // what the file has
	isNew    bool   // there is no file yet
	lastSeen time.Time
}

// readRecord returns the record of a mirror. A disk without one is new to the agent, which knows nothing against it.
func (m mirror) readRecord() *recordFile {
	now := time.Now()
	f := &recordFile{path: m.root + "/var/lib/drbd/systole-" + m.name + ".json", lastSeen: now}
	if info, err := os.Stat(f.path); err == nil {
		f.lastSeen = info.ModTime()
	}
	text, err := os.ReadFile(f.path)
	if err == nil {
		err = json.Unmarshal(text, &f.saved)
	}
	f.record = f.saved
	if err != nil {
		f.isNew = errors.Is(err, fs.ErrNotExist)
		f.record = record{Trust: unverified, Boot: m.boot(), Rollback: m.cfg.Rollback(), Due: now.Add(firstComparisonAfter)}
	}
	if f.isNew {
		f.Trust = trusted
	}
	return f
}

// save writes the record durably, if it has changed.
func (f *recordFile) save() error {
	if f.record == f.saved {
		return nil
	}
	text, err := json.Marshal(f.record)
	if err != nil {
		return err
	}
	dir := filepath.Dir(f.path)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if err := renameio.WriteFile(f.path, text, 0o644, renameio.WithTempDir(dir)); err != nil {
		return err
	}
	f.saved = f.record
	return nil
}

// noteInSync records that the mirror is in sync now. It does not wait for the disk, because every monitor calls it.
func (f *recordFile) noteInSync() {
	f.Apart = time.Time{}
	_ = os.Chtimes(f.path, time.Time{}, time.Now()) // an older time only overstates a loss
}

// remember saves the record. An error is only logged, because a full system disk must not stop the mirror. The old record then
// fails the check at the next start, so the disk is compared.
func (m mirror) remember() {
	if err := m.record.save(); err != nil {
		m.cfg.Log.Warn("cannot save the state of the mirror", "rsc", m.op.Resource, "err", err)
	}
}

// boot identifies this boot of the machine.
func (t Tools) boot() string {
	id, _ := os.ReadFile(t.root + "/proc/sys/kernel/random/boot_id")
	return cmp.Or(strings.TrimSpace(string(id)), "unknown")
}
