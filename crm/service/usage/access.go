package usage

import (
	"fmt"
	"io/fs"
	"maps"
	"os/user"
	"slices"
	"strconv"
	"syscall"

	"systole/crm/view/lists"
)

// This file compares permissions with those on the active node: the groups of a server's users, and its directories.

// Access says who may use a directory.
type Access struct {
	Owner string // "" for a UID without a local name
	Mode  fs.FileMode
}

func accessTo(info fs.FileInfo) Access {
	a := Access{Mode: info.Mode().Perm()}
	if u, err := user.LookupId(strconv.Itoa(int(info.Sys().(*syscall.Stat_t).Uid))); err == nil {
		a.Owner = u.Username
	}
	return a
}

// isStricter reports whether a may deny a user something that other lets it read.
func (a Access) isStricter(other Access) bool {
	const groupAndOthers, others = 0o055, 0o005
	onlyForOwner := a.Mode&others != others && a.Owner != other.Owner && other.Owner != "root" && other.Owner != ""
	return other.Mode&^a.Mode&groupAndOthers != 0 || onlyForOwner
}

// restrictedDirs describes the directories that are less accessible here than on the active node.
func (s Server) restrictedDirs(paths []string, active string, there Usage) (lacks []string) {
	for _, path := range lists.SortedSet(paths) {
		theirs, isDir := there.Access[path]
		info := s.stat(path)
		if !isDir || info == nil {
			continue
		}
		if own := accessTo(info); own.isStricter(theirs) {
			lacks = append(lacks, fmt.Sprintf("%s has the owner %s and mode %o, but %s and %o on %s", path, own.Owner, own.Mode, theirs.Owner, theirs.Mode, active))
		}
	}
	return lacks
}

// memberships returns the groups of some users, by name. Root needs none.
func memberships(uids []uint32) map[string][]string {
	all := map[string][]string{}
	for _, uid := range uids {
		if u, err := user.LookupId(strconv.Itoa(int(uid))); err == nil && uid != 0 {
			all[u.Username] = groupsOf(u)
		}
	}
	return all
}

func groupsOf(u *user.User) (names []string) {
	ids, _ := u.GroupIds() // on an error there are none to compare
	for _, id := range ids {
		if g, err := user.LookupGroupId(id); err == nil {
			names = append(names, g.Name)
		}
	}
	return names
}

// missingMemberships describes the groups that a user is in only on the active node. Other checks report a missing user.
func missingMemberships(active string, there Usage) (lacks []string) {
	for _, name := range slices.Sorted(maps.Keys(there.Groups)) {
		u, err := user.Lookup(name)
		if err != nil {
			continue
		}
		own := groupsOf(u)
		for _, group := range there.Groups[name] {
			if !slices.Contains(own, group) {
				lacks = append(lacks, fmt.Sprintf("the user %s is not in the group %s, as it is on %s", name, group, active))
			}
		}
	}
	return lacks
}
