// Package accounts compares the users and groups of a service between two machines, and plans and makes the changes
// to the texts of the account files. It touches no other account. See DESIGN.md.
package accounts

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// This file reads the four files that define a machine's local accounts.

// Files has the contents of passwd(5), shadow(5), group(5) and gshadow(5). A file that does not exist is nil.
type Files struct{ Passwd, Shadow, Group, GShadow []byte }

// PasswdFile is the path that same-files lists after "except" to have only the numbers of accounts compared.
const PasswdFile = "/etc/passwd"

// These are the numbers of the fields in a line of each file.
const passwdFields, shadowFields, groupFields = 7, 9, 4

// Redacted returns the files with a digest in the place of each password hash, and only the name of a damaged line.
func (f Files) Redacted() Files {
	return Files{redact(f.Passwd, passwdFields), redact(f.Shadow, shadowFields),
		redact(f.Group, groupFields), redact(f.GShadow, groupFields)}
}

func redact(text []byte, count int) (redacted []byte) {
	for _, fields := range split(text) {
		if len(fields) != count {
			fields = fields[:1]
		} else if password := fields[1]; hasHash(password) {
			hash := strings.TrimLeft(password, lockMarks)
			fields[1] = strings.TrimSuffix(password, hash) + "$" + digest(hash)
		}
		redacted = append(redacted, strings.Join(fields, ":")+"\n"...)
	}
	return redacted
}

func digest(text string) string { return fmt.Sprintf("%.16x", sha256.Sum256([]byte(text))) }

// lockMarks disable the password that they precede. inShadow is the password of an entry that has it in the other file.
const lockMarks, inShadow = "!*", "x"

func hasHash(password string) bool {
	return strings.TrimLeft(password, lockMarks) != "" && password != inShadow
}

func split(text []byte) (lines [][]string) {
	for line := range strings.Lines(string(text)) {
		lines = append(lines, strings.Split(strings.TrimSuffix(line, "\n"), ":"))
	}
	return lines
}

// Kind is the word for a user or a group.
type Kind string

const (
	User  Kind = "user"
	Group Kind = "group"
)

// Name identifies an account, as "user shop" or "group shop".
type Name string

func (k Kind) Named(name string) Name { return Name(string(k) + " " + name) }

// Split returns the kind of the account, and its name in the files.
func (n Name) Split() (Kind, string) {
	kind, name, _ := strings.Cut(string(n), " ")
	return Kind(kind), name
}

// Account is a whole entry. A group has only ID and Password.
type Account struct {
	ID, PrimaryGID       uint32
	Comment, Home, Shell string
	Password             string
	// Aging has the fields of shadow(5) after the password. It is nil if there is no such line.
	Aging []string
	// Groups are the supplementary groups, sorted.
	Groups []string
	// IsDamaged is true if a line of the account cannot be parsed. The account must not be taken for removed.
	IsDamaged bool
}

// Database has the local accounts of a machine.
type Database map[Name]*Account

// Parse reads the files. As in the C library, the first line with a name counts.
func (f Files) Parse() Database {
	db := Database{}
	for name, fields := range entries(f.Passwd, User) {
		db[name] = &Account{IsDamaged: true}
		if len(fields) == passwdFields {
			uid, isUID := parseID(fields[2])
			gid, isGID := parseID(fields[3])
			db[name] = &Account{ID: uid, PrimaryGID: gid, Password: fields[1],
				Comment: fields[4], Home: fields[5], Shell: fields[6], IsDamaged: !isUID || !isGID}
		}
	}
	for name, fields := range entries(f.Shadow, User) {
		if user := db[name]; user != nil && len(fields) != shadowFields {
			user.IsDamaged = true
		} else if user != nil && user.Password == inShadow {
			user.Password, user.Aging = fields[1], fields[2:]
		}
	}
	for name, fields := range entries(f.Group, Group) {
		db[name] = &Account{IsDamaged: true}
		if len(fields) != groupFields {
			continue
		}
		gid, isGID := parseID(fields[2])
		db[name] = &Account{ID: gid, Password: fields[1], IsDamaged: !isGID}
		for _, member := range splitList(fields[3]) {
			if user := db[User.Named(member)]; user != nil && !slices.Contains(user.Groups, fields[0]) {
				user.Groups = append(user.Groups, fields[0])
				slices.Sort(user.Groups)
			}
		}
	}
	for name, fields := range entries(f.GShadow, Group) {
		if db[name] != nil && len(fields) == groupFields {
			db[name].Password = fields[1]
		}
	}
	return db
}

// entries returns the first line with each name. It leaves out comments, and the lines that include accounts from NIS.
func entries(text []byte, kind Kind) map[Name][]string {
	all := map[Name][]string{}
	for _, fields := range slices.Backward(split(text)) {
		if fields[0] != "" && !strings.ContainsAny(fields[0][:1], "#+-") {
			all[kind.Named(fields[0])] = fields
		}
	}
	return all
}

func parseID(text string) (uint32, bool) {
	id, err := strconv.ParseUint(text, 10, 32)
	return uint32(id), err == nil
}

func splitList(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' })
}

// firstPerson is UID_MIN of login.defs(5). Packages make the accounts below it.
const firstPerson, nobody = 1000, 65534

// belongsToMachine reports whether an account is root or nobody, under whatever name.
func (a *Account) belongsToMachine() bool { return !a.IsDamaged && (a.ID == 0 || a.ID == nobody) }

// HasPassword reports whether the account has a password that is not locked.
func (a *Account) HasPassword() bool { return hasHash(a.Password) && !a.isLocked() }

func (a *Account) isLocked() bool { return strings.IndexAny(a.Password, lockMarks) == 0 }

// WithID returns the sorted names of the accounts of a kind that have one of some numbers.
func (db Database) WithID(kind Kind, ids ...uint32) (names []Name) {
	for name, a := range db {
		if k, _ := name.Split(); k == kind && !a.IsDamaged && slices.Contains(ids, a.ID) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}
