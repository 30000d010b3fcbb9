package risk

import (
	"slices"
	"strings"

	"systole/resources"
	"systole/resources/servers"
)

// This file freezes how each release classified the agents, so that a cluster of mixed releases can agree (edition.go). Add
// a table for each new edition, but never change an existing one.

// editionTable has the kinds of all agents that one edition knows.
type editionTable struct {
	harmless []string // Systole's own agents of the kind [None]
	exact    names    // agents that match by their plain name, in any class
	servers  names    // servers, whose units also match with a packager's suffix
}

// names lists agent names, indexed by [Kind].
type names [Data + 1][]string

var released = []editionTable{
	first: {
		harmless: strings.Fields("ipvs realserver script notify track vrrp"),
		exact: names{
			None:    strings.Fields("Dummy Delay Route IPsrcaddr ping pingd ClusterMon MailTo nginx httpd apache"),
			Address: {"IPaddr2"},
			Clients: strings.Fields(`IPaddr IPv6addr SendArp Stateful website wordpress exportfs
				php-fpm haproxy apache2 squid keepalived`),
			Data: strings.Fields(`Filesystem drbd LVM LVM-activate ZFS Raid1 mdraid iSCSITarget iSCSILogicalUnit
				galera sybaseASE VirtualDomain Xen nfsserver nfs-server nfs-kernel-server
				mysql mysqld mysql.server mariadb pgsql postgresql oracle db2 redis redis-server mongod slapd`),
		},
	},
	1: { // release 1.2.0
		harmless: strings.Fields("ipvs realserver script notify track vrrp relay"),
		exact:    exactSince1, servers: serversSince1,
	},
	2: { // release 1.3.0
		harmless: strings.Fields("ipvs realserver script notify track vrrp relay entrance gate check"),
		exact:    exactSince1, servers: serversSince1,
	},
}

var (
	exactSince1 = names{
		None:    strings.Fields("Dummy Delay Route IPsrcaddr ping pingd ClusterMon MailTo"),
		Address: {"IPaddr2"},
		Clients: strings.Fields("IPaddr IPv6addr SendArp Stateful website wordpress exportfs"),
		Data: strings.Fields(`Filesystem drbd LVM LVM-activate ZFS Raid1 mdraid iSCSITarget iSCSILogicalUnit
				galera sybaseASE VirtualDomain Xen`),
	}
	serversSince1 = names{
		None:    strings.Fields("nginx openresty apache2 httpd apache apachectl apache2ctl"),
		Clients: strings.Fields("haproxy php-fpm squid keepalived"),
		Data: strings.Fields(`nfs-server nfs-kernel-server nfsserver mariadb mysql mysqld mariadbd percona
				postgresql postgres postmaster pgsql edb-as postgrespro postgrespro-std postgrespro-ent postgrespro-1c
				redis-server redis mongod mongodb slapd oracle oracle-xe oracle-free db2`),
	}
)

func (k editionTable) kindOf(id resources.AgentID) Kind {
	if id.Provider == "systole" && slices.Contains(k.harmless, id.Type) {
		return None
	}
	if kind := k.exact.find(equals(plainName(id))); kind != Unknown {
		return kind
	}
	if id.Class == resources.ClassOCF {
		return k.servers.find(equals(id.Type))
	}
	return k.servers.find(servers.Matcher(id.Type))
}

func (n names) find(matches func(known string) bool) Kind {
	for kind, known := range n {
		if slices.ContainsFunc(known, matches) {
			return Kind(kind)
		}
	}
	return Unknown
}

func equals(name string) func(string) bool {
	return func(known string) bool { return known == name }
}
