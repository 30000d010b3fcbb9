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

// This file stores what the agent knows about this node's disk of a mirror, and DRBD does not. DRBD's "UpToDate" means
// only that no write is known to be missing. That is wrong for a disk that was restored from a snapshot (trust.go), and
// for a standby whose primary went on writing without it (apart.go).

// trust says how far the agent believes DRBD's statement that the disk is up to date.
type trust string

const (
	trusted    trust = "trusted"
	unverified trust = "unverified"  // it has returned without a clean stop, so it may come from a snapshot
	rolledBack trust = "rolled back" // it does come from a snapshot
)

// record is the content of /var/lib/drbd/systole-NAME.json.
type record struct {
	Trust trust `json:"trust"`
	// UpInBoot is the ID of the boot in which the agent has brought the mirror up; "" while it is down.
	UpInBoot string `json:"boot,omitempty"`
	// GenerationsAtStop are DRBD's generation identifiers after a clean stop; "" from the next start on.
	GenerationsAtStop generations `json:"stopped_at,omitempty"`
	// HandledRollback is the last [Config.Rollback] that has been acted on.
	HandledRollback uint64 `json:"rollback,omitempty"`

	// YieldedAt is when a crashed primary has yielded to its peer. It is zero once either side has taken the service.
	YieldedAt time.Time `json:"yielded,omitzero"`

	// PeerWasPrimary is true if the peer was primary when the two were last connected.
	PeerWasPrimary bool `json:"follows,omitempty"`
	// DisconnectedAt is when the agent found the connection lost; zero while there is one.
	DisconnectedAt time.Time `json:"broke,omitzero"`
	// ApartSince is the time since which the two disks may differ; zero while they are in sync.
	ApartSince time.Time `json:"apart,omitzero"`

	Comparison       comparison `json:"comparison,omitzero"` // the one in progress
	FoundEqualAt     time.Time  `json:"equal,omitzero"`      // when the last comparison ended
	NextComparisonAt time.Time  `json:"due"`                 // when the next monthly one begins
}

// recordFile is a record that has been read from its file.
type recordFile struct {
	record
	path       string
	saved      record    // what the file has
	isNew      bool      // there is no file yet
	lastInSync time.Time // when the mirror was last seen in sync; stored as the file's modification time
}

// readRecord returns the record of a mirror. A disk without a record is trusted, because the agent knows nothing
// against it. A disk whose record is damaged is unverified.
func (m mirror) readRecord() *recordFile {
	now := time.Now()
	f := &recordFile{path: m.root + "/var/lib/drbd/systole-" + m.name + ".json", lastInSync: now}
	if info, err := os.Stat(f.path); err == nil {
		f.lastInSync = info.ModTime()
	}
	text, err := os.ReadFile(f.path)
	if err == nil {
		err = json.Unmarshal(text, &f.saved)
	}
	f.record = f.saved
	if err != nil { // the file is missing or damaged
		f.isNew = errors.Is(err, fs.ErrNotExist)
		f.record = record{
			Trust: unverified, UpInBoot: m.bootID(), HandledRollback: m.cfg.Rollback(),
			NextComparisonAt: now.Add(firstComparisonAfter),
		}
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

// noteInSync records that the mirror is in sync now. Every monitor calls it, so it does not rewrite the file, but
// only sets its modification time, which the next operation reads as lastInSync.
func (f *recordFile) noteInSync() {
	f.ApartSince = time.Time{}
	_ = os.Chtimes(f.path, time.Time{}, time.Now()) // an older time only overstates a loss
}

// saveRecord saves the record. An error is only logged, because a full system disk must not stop the mirror. The old
// record then fails the check at the next start, so the disk is compared.
func (m mirror) saveRecord() {
	if err := m.record.save(); err != nil {
		m.cfg.Log.Warn("cannot save the state of the mirror", "rsc", m.op.Resource, "err", err)
	}
}

// bootID identifies this boot of the machine.
func (t Tools) bootID() string {
	id, _ := os.ReadFile(t.root + "/proc/sys/kernel/random/boot_id")
	return cmp.Or(strings.TrimSpace(string(id)), "unknown")
}
