package risk

import (
	"cmp"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/effective"
	"systole/resources"
)

// This file keeps nodes of different releases from dividing the resources differently. See DESIGN.md.

// Edition numbers the versions of the kinds.
type Edition int

// The editions.
const (
	first  Edition = 0 // up to release 1.1.0, which records none
	Newest Edition = 1
)

// firstKinds are the servers of the first edition. They must never change.
var firstKinds = map[string]Kind{
	"nginx": None, "httpd": None, "apache": None,
	"php-fpm": Clients, "haproxy": Clients, "apache2": Clients, "squid": Clients, "keepalived": Clients,
	"mysql": Data, "mysqld": Data, "mysql.server": Data, "mariadb": Data, "pgsql": Data, "postgresql": Data, "oracle": Data, "db2": Data,
	"redis": Data, "redis-server": Data, "mongod": Data, "slapd": Data, "nfsserver": Data, "nfs-server": Data, "nfs-kernel-server": Data,
}

// Common returns the newest edition that every node knows which has ever joined.
func Common(root *cib.Element) Edition {
	common := Newest
	for r := range command.RecordsIn(root) {
		if r.Incarnation != 0 {
			common = min(common, Edition(r.RiskEdition().Number))
		}
	}
	return common
}

// Agreed is the kind of an agent in the [Common] edition. Whatever two nodes must decide alike goes by it.
func Agreed(v *effective.View, id resources.AgentID) Kind {
	newest := Of(id)
	earlier := cmp.Or(ofAgent(id), firstKinds[plainName(id)])
	if earlier != newest && Common(v.Config.Source) == first {
		return earlier
	}
	return newest
}
