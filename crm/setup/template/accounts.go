package template

import (
	"slices"

	"systole/crm/service/inspect"
)

// This file checks that users and groups have the same numeric IDs on both machines, because files store only those.

// accountKind lets one check serve both users and groups. Its strings appear in the error messages.
type accountKind struct {
	noun, number, option string
	idsOn                func(inspect.Machine) map[string]string
}

var (
	userKind  = accountKind{"user", "UID", "-u", func(m inspect.Machine) map[string]string { return m.Users }}
	groupKind = accountKind{"group", "GID", "-g", func(m inspect.Machine) map[string]string { return m.Groups }}
)

// CheckAccounts refuses the site if an account of source is missing on its peer, or has another ID there.
func (p *Planner) CheckAccounts(source inspect.Machine, users, groups []string) {
	p.checkSameIDs(source, Union(groups), groupKind)
	p.checkSameIDs(source, Union(users), userKind)
}

func (p *Planner) checkSameIDs(source inspect.Machine, names []string, k accountKind) {
	peer := p.Cluster.Machine(p.PeerOf(source.Node))
	if peer.Error != "" { // an absent machine is checked when it gets its job
		return
	}
	for _, name := range names {
		sourceID, peerID := k.idsOn(source)[name], k.idsOn(peer)[name]
		fromPackage := slices.Contains(p.Users, name) // if so, CheckSoftware reports its absence
		switch {
		case sourceID == "" || sourceID == peerID: // the source lacks the account, or the IDs agree
		case peerID != "":
			p.Refuse("the %[1]s %[2]s has %[3]s %[4]s on %[5]s but %[6]s on %[7]s; "+
				"shared files need the same %[3]s on both machines, so stop the service on %[7]s, "+
				"run %[1]smod %[8]s %[4]s %[2]s there, and chown its files",
				k.noun, name, k.number, sourceID, source.Node, peerID, peer.Node, k.option)
		case !fromPackage:
			options := k.option + " " + sourceID
			if k.noun == userKind.noun && source.Groups[name] != "" { // useradd would try to create that group
				options = "-g " + name + " " + options
			}
			p.Refuse("%s has no %s %s; create it there with the same number as on %s: %[2]sadd %[5]s %[3]s",
				peer.Node, k.noun, name, source.Node, options)
		}
	}
}
