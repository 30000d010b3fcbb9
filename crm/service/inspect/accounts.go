package inspect

import (
	"context"
	"os"
	"slices"
	"time"

	"systole/agents/support/footprint"
	"systole/crm/readiness/accounts"
	"systole/crm/service/standby/samefiles"
)

// This file reports the accounts of a machine, and which of them own the files of a service.

// Accounts are the local accounts, without their password hashes.
type Accounts struct {
	accounts.View
	Error string `json:",omitempty"`
	// Pools are the accounts that the units' PHP pools name.
	Pools []accounts.Name `json:",omitempty"`
	// Logins are the users that have a password or an SSH key, if sshd is installed.
	Logins []string `json:",omitempty"`
}

// ownersTimeout is how long an inspection waits for the search, which goes on afterwards.
const ownersTimeout = time.Minute

// addAccounts sets m.Accounts, and the owners in m.Dirs.
func (l Local) addAccounts(ctx context.Context, q Questions, m *Machine) {
	if l.Accounts == nil || len(q.Services) == 0 || len(q.Dirs) == 0 {
		return
	}
	view, err := l.Accounts.View(q.Template)
	m.Accounts = &Accounts{View: view, Pools: samefiles.PoolAccounts(ctx, q.Services, nil), Logins: logins(view)}
	if err != nil {
		m.Accounts.Error = err.Error()
	}
	search, cancel := context.WithTimeout(ctx, ownersTimeout)
	defer cancel()
	for path, dir := range m.Dirs {
		if slices.Contains(m.Exports, path) { // its files belong to the accounts of the clients
			continue
		}
		// The plan needs a new search. A directory that takes too long for one gets the last result, or none would ever do.
		var since time.Time
		if q.Writes != nil && !dir.Partial {
			since = time.Now()
		}
		names, err := l.Accounts.Owners(search, accounts.Storage{Dirs: []string{path}}, since)
		if err != nil {
			dir.OwnersUnknown = err.Error()
		}
		for _, name := range names {
			if kind, bare := name.Split(); kind == accounts.User {
				dir.Users = append(dir.Users, bare)
			} else {
				dir.Groups = append(dir.Groups, bare)
			}
		}
		m.Dirs[path] = dir
	}
}

func logins(view accounts.View) (users []string) {
	if footprint.Program("sshd") == "" {
		return nil
	}
	exists := func(path string) bool {
		_, err := os.Lstat(path)
		return err == nil
	}
	patterns := samefiles.KeyFilePatterns("")
	for name, a := range view.Files.Parse() {
		kind, user := name.Split()
		if kind == accounts.User && (a.HasPassword() || slices.ContainsFunc(samefiles.KeyFiles(patterns, user, a.Home), exists)) {
			users = append(users, user)
		}
	}
	slices.Sort(users)
	return users
}
