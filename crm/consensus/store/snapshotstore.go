package store

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"
)

// snapshotStore adds a checksum of the metadata to raft's snapshot files. Raft itself checks only the state.
type snapshotStore struct {
	raft.SnapshotStore
	dir string
}

// checksumPrefix begins the name of an empty file in a snapshot's directory. Releases up to 1.3.0 write none.
const checksumPrefix = "checksum-"

// openSnapshots opens the directory of the snapshots, also on a file system without a free inode. Raft tests the directory by
// creating and deleting the file permTest, which would fail there. So the file is created again afterwards, to reserve an inode
// for the next start. It is also created before raft's test, because raft's error would not show the errno.
func openSnapshots(base string, log *slog.Logger) (snapshotStore, error) {
	dir := filepath.Join(base, snapshotDir)
	createTestFile := func() error { return os.WriteFile(filepath.Join(dir, "permTest"), nil, 0o600) }
	if err := cmp.Or(os.MkdirAll(dir, 0o700), createTestFile()); err != nil {
		return snapshotStore{}, err
	}
	files, err := raft.NewFileSnapshotStoreWithLogger(base, keepSnapshots, raftLogger(log))
	_ = createTestFile() // another program may have taken the inode
	return snapshotStore{files, dir}, err
}

func checksumFile(index, term uint64, c raft.Configuration, configurationIndex uint64) string {
	numbers := fmt.Append(nil, index, term, configurationIndex)
	for _, v := range c.Servers {
		numbers = fmt.Appendf(numbers, " %d %q %q", v.Suffrage, v.ID, v.Address)
	}
	return fmt.Sprintf("%s%08x", checksumPrefix, checksum(nil, numbers))
}

func (s snapshotStore) Create(v raft.SnapshotVersion, index, term uint64, c raft.Configuration, ci uint64,
	t raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(v, index, term, c, ci, t)
	if err != nil {
		return nil, err
	}
	path := filepath.Join(s.dir, sink.ID()+".tmp", checksumFile(index, term, c, ci))
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	return sink, nil
}

// List leaves out the snapshots whose metadata is damaged.
func (s snapshotStore) List() ([]*raft.SnapshotMeta, error) {
	all, err := s.SnapshotStore.List()
	return slices.DeleteFunc(all, s.isDamaged), err
}

func (s snapshotStore) isDamaged(m *raft.SnapshotMeta) bool {
	state, err := os.Stat(filepath.Join(s.dir, m.ID, "state.bin"))
	named := strings.HasPrefix(m.ID, fmt.Sprintf("%d-%d-", m.Term, m.Index))
	if err != nil || state.Size() != m.Size || !named || m.Version != raft.SnapshotVersionMax {
		return true
	}
	want := checksumFile(m.Index, m.Term, m.Configuration, m.ConfigurationIndex)
	files, _ := os.ReadDir(filepath.Join(s.dir, m.ID)) // no error is expected: raft has just read this directory
	return slices.ContainsFunc(files, func(f os.DirEntry) bool {
		return strings.HasPrefix(f.Name(), checksumPrefix) && f.Name() != want
	})
}
