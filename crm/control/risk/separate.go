package risk

import (
	"regexp"
	"slices"
	"strings"

	"systole/crm/cib"
	"systole/crm/effective"
	"systole/crm/model"
	"systole/crm/score"
	"systole/resources"
)

// This file finds an address that moves between databases which the cluster does not keep alike.

// AcceptSeparate is the meta attribute by which somebody accepts what [SeparateDatabases] finds.
const AcceptSeparate = "accept-separate-data"

// databaseName allows for what packagers add to a name: a collection, a version, an instance, a port.
var databaseName = regexp.MustCompile(`^(rh-[a-z]+[0-9]+-|snap\.[a-z0-9-]+\.|container-)?` +
	`(postgres(ql)?|postgrespro(-[a-z0-9]+)?|postmaster|pgsql|edb-as|mysqld?|mariadbd?|percona|mongodb?|redis|valkey|keydb|` +
	`slapd|dirsrv|mssql|oracle(-xe|-free)?|db2|firebird|couchdb|couchbase|influxdb?|clickhouse|cassandra|scylla|` +
	`elasticsearch|opensearch|neo4j|etcd|cockroach(db)?|arangodb|rethinkdb)` +
	`([-_]?[0-9][0-9.]*(c|ai)?)?(-stack)?([-.](super)?server)?(@.*)?(\.service|\.socket)?$`)

// IsDatabase says whether a unit, an init script or a program has the name of a well-known database server.
func IsDatabase(name string) bool { return databaseName.MatchString(name) }

// SeparateDatabases returns the database units behind a virtual IP that have their own data on each node, unless that was accepted.
func SeparateDatabases(v *effective.View) (found []effective.Resource) {
	for _, r := range v.Resources() {
		isUnit := r.Kind == model.Primitive && r.Agent().Class != resources.ClassOCF
		if !isUnit || !IsDatabase(r.Type) || cib.True(v.Meta(r)[AcceptSeparate]) {
			continue
		}
		_, cloned := v.Cloned(r)
		ownData := cloned || !slices.ContainsFunc(v.Resources(), isStorage)
		if ownData && behindAddress(v, r) {
			found = append(found, r)
		}
	}
	return found
}

// isStorage says whether a resource may bring a database's files to a node.
func isStorage(r effective.Resource) bool {
	return strings.HasSuffix(r.Type, ".mount") || Of(r.Agent()) == Data && !IsDatabase(r.Type)
}

// behindAddress says whether a virtual IP is in a resource's group, or is colocated with it.
func behindAddress(v *effective.View, r effective.Resource) bool {
	companions := []*model.Resource{r.Outermost()}
	for _, constraint := range v.Config.Constraints {
		c, ok := constraint.(*model.Colocation)
		if !ok || score.ParseOr(c.Score, 0) <= 0 {
			continue
		}
		both := slices.Concat(v.Named(c.Dependent), v.Named(c.Primary))
		if effective.Any(both, func(m *model.Resource) bool { return m.ID == r.ID }) {
			companions = append(companions, both...)
		}
	}
	return effective.Any(companions, func(m *model.Resource) bool { return Of(effective.Resource{Resource: m}.Agent()) == Address })
}
