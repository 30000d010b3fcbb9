package template

import (
	"slices"

	"systole/crm/service/inspect"
)

// This file compares users and groups. A file stores its owner as a number, which must mean the same on both machines.

// accounts are those that own a site's files or run its units. Files that are only exported belong to the clients' accounts.
func (s Site) accounts(c Cluster) (users, groups []string) {
	users = slices.Clone(s.needs.users)
	source := c.source(s.values)
	for _, dir := range items(s.values["dirs"]) {
		users = append(users, source.Dirs[dir].Users...)
		groups = append(groups, source.Dirs[dir].Groups...)
	}
	for _, service := range servicesOn(source, s.values) {
		users = append(users, service.Users...)
		groups = append(groups, service.Groups...)
	}
	return sortedSet(users), sortedSet(groups)
}

func sortedSet(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

// accountKind has the words for users, or those for groups.
type accountKind struct {
	noun, number, option string
	on                   func(inspect.Machine) map[string]string
}

func (p *planner) sameAccounts() {
	users, groups := p.accounts(p.cluster)
	p.sameNumbers(groups, accountKind{"group", "GID", "-g", func(m inspect.Machine) map[string]string { return m.Groups }})
	p.sameNumbers(users, accountKind{"user", "UID", "-u", func(m inspect.Machine) map[string]string { return m.Users }})
}

func (p *planner) sameNumbers(names []string, k accountKind) {
	source := p.cluster.source(p.values)
	peer, _ := p.cluster.machine(p.peerOf(source.Node))
	for _, name := range names {
		want, has := k.on(source)[name], k.on(peer)[name]
		fromPackage := slices.Contains(p.needs.users, name) // see [planner.software]
		switch {
		case want == "" || want == has:
		case has != "":
			p.refuse("the %[1]s %[2]s has %[3]s %[4]s on %[5]s but %[6]s on %[7]s; shared files need the same %[3]s on both machines, so stop the service on %[7]s, "+
				"run %[1]smod %[8]s %[4]s %[2]s there, and chown its files", k.noun, name, k.number, want, source.Node, has, peer.Node, k.option)
		case !fromPackage:
			p.refuse("%s has no %s %s; create it there with the same number as on %s: %[2]sadd %[5]s %[6]s %[3]s", peer.Node, k.noun, name, source.Node, k.option, want)
		}
	}
}
