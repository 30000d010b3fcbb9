package risk

import (
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/resources"
	"systole/resources/servers"
)

// This file finds a configuration mistake: a virtual IP that fails over between databases that do not share their data.

// AcceptSeparate is the meta attribute by which an administrator silences the warning about [SeparateDatabases].
const AcceptSeparate = "accept-separate-data"

// IsDatabase reports whether a unit, an init script or a program has the name of a well-known database server.
func IsDatabase(name string) bool {
	s, _ := servers.Lookup(name)
	return s.Kind == servers.Database
}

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

// isStorage reports whether a resource may bring a database's files to a node.
func isStorage(r effective.Resource) bool {
	return strings.HasSuffix(r.Type, ".mount") || Of(r.Agent()) == Data && !IsDatabase(r.Type)
}

// behindAddress reports whether a virtual IP is in a resource's group, or is colocated with it.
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
