package template

import "systole/crm/service/inspect"

// CheckUIDs refuses the site if one of the users that its packages create has another UID on the peer of source, because
// files store only the number. [Planner.CheckSoftware] reports a user that is missing.
func (p *Planner) CheckUIDs(source inspect.Machine) {
	peer := p.Cluster.Machine(p.PeerOf(source.Node))
	for _, name := range Union(p.Users) {
		if ours, theirs := source.Users[name], peer.Users[name]; ours != "" && theirs != "" && ours != theirs {
			p.Refuse("the user %s has UID %s on %s but %s on %s; shared files need the same UID on both machines, "+
				"so stop the service on %[5]s, run usermod -u %[2]s %[1]s there, and chown its files",
				name, ours, source.Node, theirs, peer.Node)
		}
	}
}
