package samefiles

import (
	"fmt"
	"os/user"
	"strconv"
)

// This file translates between the names and the IDs of owners.

// accounts caches the names of users and groups, because each lookup reads /etc/passwd or /etc/group.
type accounts struct{ users, groups map[uint32]string }

func newAccounts() accounts { return accounts{map[uint32]string{}, map[uint32]string{}} }

func (a accounts) names(uid, gid uint32) (userName, groupName string) {
	if a.users[uid] == "" {
		a.users[uid] = fmt.Sprint(uid)
		if u, err := user.LookupId(a.users[uid]); err == nil {
			a.users[uid] = u.Username
		}
	}
	if a.groups[gid] == "" {
		a.groups[gid] = fmt.Sprint(gid)
		if g, err := user.LookupGroupId(a.groups[gid]); err == nil {
			a.groups[gid] = g.Name
		}
	}
	return a.users[uid], a.groups[gid]
}

// ids returns the IDs that the owner has on this machine.
func (s State) ids() (uid, gid int, err error) {
	if u, err := user.Lookup(s.User); err == nil {
		s.User = u.Uid
	}
	if g, err := user.LookupGroup(s.Group); err == nil {
		s.Group = g.Gid
	}
	uid, err = strconv.Atoi(s.User)
	if err != nil {
		return 0, 0, fmt.Errorf("the user %s does not exist; create it, or install its package", s.User)
	}
	gid, err = strconv.Atoi(s.Group)
	if err != nil {
		return 0, 0, fmt.Errorf("the group %s does not exist; create it, or install its package", s.Group)
	}
	return uid, gid, nil
}
