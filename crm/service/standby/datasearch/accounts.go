package datasearch

import (
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"systole/crm/readiness/leftbehind"
)

// This file classifies accounts as system accounts (daemons), human users (persons) or administrators. It parses /etc/passwd
// itself, because package os/user would read the file again for each account.

// accounts are the local users.
type accounts struct {
	m          *machine
	ids        map[string]leftbehind.UID
	entries    map[leftbehind.UID]passwdEntry
	sudoers    []string // members of sudoGroups
	classified map[leftbehind.UID]leftbehind.Account
}

type passwdEntry struct{ name, home string }

// Human users have the UIDs firstPerson to lastPerson (login.defs(5)) or, if they come from LDAP or the like, above nobody.
const firstPerson, lastPerson, nobody = 1000, 60000, 65534

var (
	sudoGroups = []string{"sudo", "wheel", "admin", "adm"}
	// loginSigns are in a home only if somebody has used a shell there.
	loginSigns = []string{".bash_history", ".zsh_history", ".ssh", ".sudo_as_admin_successful"}
)

func readAccounts(m *machine) *accounts {
	passwd, _ := os.ReadFile(m.root + "/etc/passwd") // without it, all owners are only numbers
	group, _ := os.ReadFile(m.root + "/etc/group")
	a := parseAccounts(string(passwd), string(group))
	a.m = m
	return a
}

func parseAccounts(passwd, group string) *accounts {
	a := &accounts{
		ids: map[string]leftbehind.UID{}, entries: map[leftbehind.UID]passwdEntry{},
		classified: map[leftbehind.UID]leftbehind.Account{},
	}
	for line := range strings.Lines(passwd) {
		if f := strings.Split(line, ":"); len(f) == 7 { // name:password:UID:GID:comment:home:shell
			if id, ok := a.lookUp(f[2]); ok {
				a.ids[f[0]] = id
				a.entries[id] = passwdEntry{f[0], path.Join("/", f[5])}
			}
		}
	}
	for line := range strings.Lines(group) {
		if f := strings.Split(strings.TrimSpace(line), ":"); len(f) == 4 && slices.Contains(sudoGroups, f[0]) { // name:x:GID:members
			a.sudoers = append(a.sudoers, strings.FieldsFunc(f[3], func(r rune) bool { return r == ',' })...)
		}
	}
	return a
}

func (a *accounts) lookUp(name string) (leftbehind.UID, bool) {
	if n, err := strconv.ParseUint(name, 10, 32); err == nil {
		return leftbehind.UID(n), true
	}
	id, known := a.ids[name]
	return id, known
}

func (a *accounts) namedAfter(unit string) (ids []leftbehind.UID) {
	for _, name := range leftbehind.PathsNamedAfter(unit, "") {
		if id, known := a.ids[name]; known {
			ids = append(ids, id)
		}
	}
	return ids
}

// of returns the home and the role of an account, and caches them.
func (a *accounts) of(id leftbehind.UID) leftbehind.Account {
	if _, done := a.classified[id]; !done {
		a.classified[id] = a.classify(id)
	}
	return a.classified[id]
}

func (a *accounts) classify(id leftbehind.UID) (account leftbehind.Account) {
	entry := a.entries[id]
	if home, isLocal := a.m.resolve(entry.home); isLocal && !leftbehind.IsCommon(home) {
		account.Home = home
	}
	isInHome := func(name string) bool { return a.m.exists(path.Join(account.Home, name)) }
	switch {
	case id < firstPerson, id > lastPerson && id <= nobody:
		account.Role = leftbehind.Daemon
	case slices.Contains(a.sudoers, entry.name), account.Home != "" && slices.ContainsFunc(loginSigns, isInHome):
		account.Role = leftbehind.Administrator
	default:
		account.Role = leftbehind.Person
	}
	return account
}

// isAdministratorsHome reports whether dir is the home of an administrator. A unit may name that, as $HOME, without
// using all of it.
func (a *accounts) isAdministratorsHome(dir leftbehind.File) bool {
	return a.of(dir.Owner) == leftbehind.Account{Home: dir.Path, Role: leftbehind.Administrator}
}
