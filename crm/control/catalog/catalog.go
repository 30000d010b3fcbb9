// Package catalog says which resources, addresses and nodes make up each service of a cluster, whether a template has
// set it up or somebody has written it by hand. It also has the names on which the templates and the daemon must agree.
//
// Health, readiness and the drill use it, and never hard-code such a name. It is pure. It only describes: no
// decision to start, stop or fence may depend on it, because an owner can rename or regroup any resource.
package catalog

import (
	"slices"

	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// Service is what its owner thinks of as one thing, such as a web site with its mirror, database and address. Get all
// of them from [Read].
type Service struct {
	// Name is the name of its site, if any. Otherwise it is the ID of its first group, or of its first part that is no clone.
	Name string
	// Site says which template ("crm template") has set the service up, and under which name. It is zero if none has.
	Site Site
	// Parts are its top-level resources, in the order of the configuration. There is at least one.
	Parts []Part

	s *status.Status
}

// Read returns the services of a cluster, in the order of their first parts. Each of its [Parts] is in exactly one.
//
// A site has the parts that its template made. Mandatory colocations add further parts to it, and join those that were
// written by hand; see [grouping.joinColocated].
func Read(s *status.Status) (all []Service) {
	parts := Parts(s)
	g := newGrouping(s, parts)
	for _, site := range sitesIn(s) {
		g.claim(site, membersOf(s, site))
	}
	g.joinColocated(colocations(s))

	index := map[string]int{}
	for _, p := range parts {
		leader := g.root(p.ID)
		if _, listed := index[leader]; !listed {
			index[leader] = len(all)
			all = append(all, Service{Site: g.sites[leader], s: s})
		}
		v := &all[index[leader]]
		v.Parts = append(v.Parts, p)
	}
	for i := range all {
		all[i].Name = all[i].name()
	}
	return all
}

func (v Service) name() string {
	if v.Site.Name != "" && !v.nameIsTaken() {
		return v.Site.Name
	}
	for _, kind := range []model.Kind{model.Group, model.Primitive} {
		if i := slices.IndexFunc(v.Parts, func(p Part) bool { return p.Kind == kind }); i >= 0 {
			return v.Parts[i].ID
		}
	}
	return v.Parts[0].ID
}

// nameIsTaken reports whether a resource outside the service has the name of its site.
func (v Service) nameIsTaken() bool {
	r, exists := v.s.Resource(v.Site.Name)
	return exists && !r.Orphan && !slices.ContainsFunc(v.Parts, func(p Part) bool { return p.Index == v.s.Top(r.Index) })
}

// Primitives returns the primitives of all parts of the service.
func (v Service) Primitives() (all []*status.Resource) {
	for _, p := range v.Parts {
		all = append(all, p.Primitives...)
	}
	return all
}

// Addresses returns the service's virtual IPs.
func (v Service) Addresses(ev *status.Evaluator) (all []Address) {
	for _, p := range v.Parts {
		for _, r := range p.Primitives {
			if ip, ok := AddressOf(ev, r); ok {
				all = append(all, Address{Resource: r, IP: ip})
			}
		}
	}
	return all
}

// Prepared returns the machines on which the service's template has been applied. Only templates that store data record this, so
// it is nil for other services; use [Candidates] for those.
func (v Service) Prepared() (nodes []string) {
	if v.Site == (Site{}) {
		return nil
	}
	return nodesWith(v.s, v.Site.Attribute())
}

func nodesWith(s *status.Status, a Attribute) (nodes []string) {
	for i := range s.Nodes {
		if _, has := s.Nodes[i].Attributes[string(a)]; has {
			nodes = append(nodes, s.Nodes[i].Name)
		}
	}
	return nodes
}
