package store

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	bbolterrors "go.etcd.io/bbolt/errors"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
)

// This file opens and checks the store's files. If one is damaged, it must return an error that says what to do, and
// never go on with an old or empty state.

// Files below Config.Dir.
const (
	logFile     = "raft.db"
	snapshotDir = "snapshots"
)

const (
	// keepSnapshots is how many snapshots stay on the disk: one more than needed, in case the newest is damaged (retention.go).
	keepSnapshots = 2
	// lockWait is how long to wait until an old process has closed the log.
	lockWait = 3 * time.Second
)

// files are the parts of a store that stay on the disk.
type files struct {
	log    raft.LogStore
	stable raft.StableStore
	snaps  raft.SnapshotStore
	close  func() error
	// dropSnapshots deletes all snapshots.
	dropSnapshots func() error
	// dropEntries deletes entries, also those that retainingLog would keep for an older snapshot.
	dropEntries func(first, last uint64) error
}

func openFiles(cfg *Config) (files, error) {
	if cfg.Dir == "" {
		m := memoryLog{cfg.Memory.store, cfg.Memory}
		return files{log: m, stable: m, snaps: &cfg.Memory.snaps, close: func() error { return nil },
			dropSnapshots: cfg.Memory.snaps.drop, dropEntries: m.DeleteRange}, nil
	}
	if err := checkDir(cfg.Dir); err != nil {
		return files{}, err
	}
	bolt, err := openBolt(filepath.Join(cfg.Dir, logFile))
	if err != nil {
		return files{}, err
	}
	snaps, err := openSnapshots(cfg.Dir, cfg.Log)
	if err != nil {
		bolt.Close()
		return files{}, explainFileError(filepath.Join(cfg.Dir, snapshotDir), err)
	}
	if err := dropDamaged(filepath.Join(cfg.Dir, snapshotDir), snaps, bolt, cfg.Log); err != nil {
		bolt.Close()
		return files{}, err
	}
	drop := func() error {
		dir := filepath.Join(cfg.Dir, snapshotDir)
		return errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700))
	}
	return files{log: retainingLog{bolt, snaps}, stable: bolt, snaps: snaps, close: bolt.Close, dropSnapshots: drop, dropEntries: bolt.DeleteRange}, nil
}

// checkDir makes the directory if needed, and refuses one that has lost its log. The directory of the snapshots is
// made after the log, so it shows that there was one.
func checkDir(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return explainFileError(dir, err)
	}
	log := filepath.Join(dir, logFile)
	if _, err := os.Stat(filepath.Join(dir, snapshotDir)); err == nil && isEmpty(log) {
		return fmt.Errorf("%s: %w. %s", log, ErrMissing, joinAgain)
	}
	return nil
}

// isEmpty reports whether a file is missing or has no content.
func isEmpty(path string) bool {
	info, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0
}

// explainFileError adds the cause and the remedy to an error of the log's file.
func explainFileError(path string, err error) error {
	err = withErrno(err)
	switch {
	case errors.Is(err, bbolterrors.ErrTimeout):
		return fmt.Errorf("%s: %w: is another systoled running? Stop it first", path, ErrLocked)
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT):
		return fmt.Errorf("%s: %w: free some space there", path, ErrFull)
	case errors.Is(err, fs.ErrPermission), errors.Is(err, syscall.EROFS):
		return fmt.Errorf("cannot open the store: %w; the daemon needs write access to the store's directory", err)
	default:
		return corrupt(path, err)
	}
}

// withErrno restores a cause of which raft or bbolt has kept only the text, so that it is not taken for damage.
func withErrno(err error) error {
	for _, errno := range []syscall.Errno{syscall.ENOSPC, syscall.EDQUOT, syscall.EIO, syscall.ENOMEM} {
		if text, found := strings.CutSuffix(err.Error(), errno.Error()); found {
			return fmt.Errorf("%s%w", text, errno)
		}
	}
	return err
}

// joinAgain is the remedy for a lost log.
const joinAgain = `First stop the services on this machine, with "crm cluster standalone stop" or a reboot. ` +
	`Then run "crm cluster remove" for this node on another one, move this node's cluster directory ` +
	`(/var/lib/systole) out of the way, and join again. If this is the only node, use "crm cluster restore" instead`

func corrupt(path string, err error) error {
	return fmt.Errorf("%s: %w (%w). %s", path, ErrCorrupt, err, joinAgain)
}

// raftID returns this store's raft id. A new store gets a new id, which it keeps. So a node that has lost its store
// is a new server for the cluster. That is necessary because the old store may have had promises
// and votes that the new one does not know (rule V5).
func raftID(cfg *Config, f files) (raft.ServerID, error) {
	id, err := f.stable.Get(keyID)
	if err != nil && !isNotFound(err) {
		return "", err
	}
	if len(id) > 0 {
		if node := NodeOf(string(id)); node != cfg.Node {
			err := fmt.Errorf("it belongs to node %s, not %s", node, cfg.Node)
			return "", corrupt(filepath.Join(cfg.Dir, logFile), err)
		}
		return raft.ServerID(id), nil
	}
	if last, err := f.log.LastIndex(); err != nil || last > 0 {
		return "", corrupt(filepath.Join(cfg.Dir, logFile), errors.New("the log has no raft id"))
	}
	id = newID(cfg.Node, cfg.Incarnation)
	if err := f.stable.Set(keyID, id); err != nil {
		return "", explainFileError(filepath.Join(cfg.Dir, logFile), err)
	}
	return raft.ServerID(id), nil
}

// newID makes a raft id; a random one if incarnation is "".
func newID(node, incarnation string) []byte {
	if incarnation == "" {
		incarnation = strings.ToLower(rand.Text()[:13]) // 65 bits
	}
	return []byte(node + "/" + incarnation)
}

// bootstrap writes the first two entries of a new cluster's log: this node as the only voter, and the first
// CIB. After a crash between the two, the next start writes the second.
func bootstrap(cfg *Config, rc *raft.Config, f files, t raft.Transport) error {
	last, err := f.log.LastIndex()
	if err != nil || last > 1 {
		return err
	}
	snaps, err := f.snaps.List()
	if err != nil || len(snaps) > 0 {
		return err
	}
	if last == 0 {
		self := raft.Server{ID: rc.LocalID, Address: t.LocalAddr()}
		if err := raft.BootstrapCluster(rc, f.log, f.stable, f.snaps, t, raft.Configuration{Servers: []raft.Server{self}}); err != nil {
			return fmt.Errorf("cannot bootstrap the cluster: %w", err)
		}
	}
	entry, err := command.Encode(command.Entry{
		Kind: command.KindCIB, Time: time.Now(), User: "root", Client: "systoled", Origin: cfg.Node,
		Change: &command.Change{Ops: []command.Op{{Kind: cib.OpReplace, Data: string(cfg.Bootstrap.Root().AppendXML(nil))}}},
	})
	if err != nil {
		return fmt.Errorf("cannot bootstrap the cluster: %w", err)
	}
	return f.log.StoreLog(&raft.Log{Index: 2, Term: 1, Type: raft.LogCommand, Data: entry, AppendedAt: time.Now()})
}

// raftConfig derives raft's settings from the timing.
func raftConfig(cfg *Config, id raft.ServerID, notify chan<- bool) *raft.Config {
	rc := raft.DefaultConfig()
	rc.LocalID = id
	rc.HeartbeatTimeout = cfg.Timing.Heartbeat
	rc.ElectionTimeout = cfg.Timing.Heartbeat
	rc.LeaderLeaseTimeout = cfg.Timing.Heartbeat
	rc.CommitTimeout = cfg.Timing.CommitTimeout
	rc.MaxAppendEntries = maxAppend
	// With a buffered channel, entries that still wait in it when raft stops would never get an answer. Raft
	// handles several entries at once also without it.
	rc.BatchApplyCh = false
	rc.ShutdownOnRemove = false
	rc.NotifyCh = notify
	rc.TrailingLogs = trailingLogs
	rc.SnapshotThreshold = snapshotEvery
	rc.SnapshotInterval = 30 * time.Second
	rc.NoLegacyTelemetry = true
	rc.Logger = raftLogger(cfg.Log)
	return rc
}

const (
	// maxAppend is how many entries are sent and applied together. Applying them must take less than a
	// quarter of the heartbeat time-out (rule I10): 128 results take some 10 ms.
	maxAppend = 128
	// A snapshot is made after snapshotEvery entries. At least trailingLogs entries stay in the log for nodes
	// that were away; a busy cluster writes that many in some minutes.
	snapshotEvery = 8192
	trailingLogs  = 4096
)

// maxNode is the longest node name, so that the raft id has at most 255 bytes.
const maxNode = 200

func (c *Config) check() error {
	var problems []error
	reportIf := func(bad bool, what string) {
		if bad {
			problems = append(problems, errors.New("store: "+what))
		}
	}
	reportIf(c.Node == "" || strings.ContainsAny(c.Node, "/@"), "the node's name is empty or contains a slash or an at-sign")
	reportIf(len(c.Node) > maxNode, "the node's name is too long")
	reportIf(c.Fabric == nil, "there is no fabric")
	reportIf(c.Clock == nil, "there is no clock")
	reportIf(c.Timing.Promise == 0, "there is no timing")
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Dir == "" && c.Memory == nil {
		c.Memory = NewMemory()
	}
	return errors.Join(problems...)
}
