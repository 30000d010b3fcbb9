// Package localaccounts reads this machine's accounts, finds those that a service uses, and keeps the records of
// crm/readiness/accounts, which has the DESIGN.md. It never opens a file on the storage in the daemon's own process.
package localaccounts

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/google/renameio/v2"

	"systole/crm/readiness"
	"systole/crm/readiness/accounts"
)

// Machine is this machine. It is safe for concurrent use.
type Machine struct {
	Node string
	// StateDir is the daemon's own directory. Root is put before all paths; only tests set it.
	StateDir, Root string
	Searcher
}

// Paths returns where each of the files is stored, in the order in which they are written.
func Paths(f *accounts.Files) (paths []string, contents []*[]byte) {
	return []string{"/etc/gshadow", "/etc/group", "/etc/shadow", "/etc/passwd"},
		[]*[]byte{&f.GShadow, &f.Group, &f.Shadow, &f.Passwd}
}

// Files returns the account files, with their password hashes.
func (m *Machine) Files() (f accounts.Files, _ error) {
	paths, contents := Paths(&f)
	for i, path := range paths {
		var err error
		*contents[i], err = os.ReadFile(m.Root + path)
		isOptional := contents[i] == &f.Shadow || contents[i] == &f.GShadow
		isHidden := errors.Is(err, fs.ErrPermission) && os.Geteuid() != 0
		if err != nil && !(isOptional && (errors.Is(err, fs.ErrNotExist) || isHidden)) {
			return accounts.Files{}, err
		}
	}
	if len(f.Passwd) == 0 || len(f.Group) == 0 { // that must not pass for the removal of all accounts
		return accounts.Files{}, errors.New("/etc/passwd or /etc/group is empty")
	}
	return f, nil
}

func (m *Machine) recordFile(key string) string {
	return m.Root + filepath.Join(m.StateDir, "accounts", filepath.Base(key)+".json")
}

// View returns the redacted files, and the record with the given key.
func (m *Machine) View(key string) (accounts.View, error) {
	files, err := m.Files()
	view := accounts.View{Node: m.Node, Files: files.Redacted()}
	if text, _ := os.ReadFile(m.recordFile(key)); json.Unmarshal(text, &view.Record) != nil {
		view.Record = nil // without evidence, nothing is removed
	}
	return view, err
}

// Remember replaces a record.
func (m *Machine) Remember(key string, record accounts.Record) error {
	text, _ := json.Marshal(record)
	if err := os.MkdirAll(filepath.Dir(m.recordFile(key)), 0o700); err != nil {
		return err
	}
	return renameio.WriteFile(m.recordFile(key), text, 0o600)
}

// Owners returns the accounts that own files in s.Dirs, or have their home there. If a search has not finished when
// ctx is done, it returns [ErrUnfinished] with the others. since is the earliest time for the search; it may be zero.
func (m *Machine) Owners(ctx context.Context, s accounts.Storage, since time.Time) (names []accounts.Name, _ error) {
	files, err := m.Files()
	if err != nil {
		return nil, err
	}
	db, levels := files.Parse(), -1
	if s.NumbersOnly {
		levels = 2
	}
	var failures []error
	for _, dir := range s.Dirs {
		found, err := m.find(ctx, walk{m.Root + dir, levels}, fmt.Sprintf("%s%s", files.Passwd, files.Group), since)
		failures = append(failures, err)
		names = slices.Concat(names, db.WithID(accounts.User, slices.Collect(maps.Keys(found.UIDs))...),
			db.WithID(accounts.Group, slices.Collect(maps.Keys(found.GIDs))...))
	}
	for name, a := range db {
		if !s.NumbersOnly && readiness.Within(filepath.Clean(a.Home), s.Dirs...) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), cmp.Or(failures...)
}
