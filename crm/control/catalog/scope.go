package catalog

import (
	"slices"

	"systole/crm/api/problem"
	"systole/crm/control/division"
	"systole/crm/planning/status"
)

// This file filters problems and resources by service, for commands that are asked about only some services.

// Scope is a filter that drops only what is known to belong to unrelated services. So nodes and fence devices always pass it. The
// zero value passes everything.
type Scope struct {
	index   Index
	related map[string]bool // by the name of a service
}

// ScopeOf returns the scope of the services that have some resources. It includes the services that they need, and
// those that would stop with them.
func ScopeOf(s *status.Status, ids ...string) Scope {
	scope := Scope{index: NewIndex(s), related: map[string]bool{}}
	own := division.IDs{}
	for _, id := range ids {
		v, _ := scope.index.Of(id)
		for _, r := range v.Primitives() {
			own[r.BaseID] = true
		}
	}
	needs := division.Read(s.Evaluator().View).Needs
	for _, set := range []division.IDs{own, needs.From(own), needs.Reversed().From(own)} {
		for id := range set {
			scope.related[scope.index.NameOf(id)] = true
		}
	}
	return scope
}

// NameServices fills in the field Services of each problem, from the resources that the problem is about.
func (x Index) NameServices(all []problem.Problem) {
	for i, p := range all {
		all[i].Services = nil
		ids := p.Resources
		if ids == nil && p.Kind.Traits().Topics == problem.OfResources {
			ids = []string{p.Subject}
		}
		for _, id := range ids {
			if v, owned := x.Of(id); owned && !slices.Contains(all[i].Services, v.Name) {
				all[i].Services = append(all[i].Services, v.Name)
			}
		}
	}
}

// Covers reports whether a resource is in the scope, which it is unless it belongs to an unrelated service.
func (c Scope) Covers(id string) bool {
	v, owned := c.index.Of(id)
	return !owned || c.related[v.Name]
}

// Concerns reports whether a problem is in the scope, which it is unless only unrelated services have it.
func (c Scope) Concerns(p problem.Problem) bool {
	switch {
	case p.Kind.Traits().Topics != problem.OfResources:
		return true
	case len(p.Resources) > 0:
		return slices.ContainsFunc(p.Resources, c.Covers)
	}
	for _, v := range c.index.Services {
		if v.Site.Name != "" && v.Site.Key() == p.Subject {
			return c.related[v.Name]
		}
	}
	return c.Covers(p.Subject)
}
