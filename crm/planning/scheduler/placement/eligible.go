package placement

import (
	"slices"

	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// This file computes where the configuration allows resources to run, regardless of the cluster's current state.

// Eligibility is what location constraints and mandatory colocations allow.
type Eligibility struct {
	// Bonds are the colocations, as in [Placement].
	Bonds []Bond
	run   *run
}

// Eligible reads the constraints of a cluster. Failures, tickets, capacity and the state of the nodes do not count.
func Eligible(s *status.Status) Eligibility {
	p := newRun(s, Options{})
	p.firstScores()
	p.confineBundled()
	p.locations()
	p.buildBonds()
	e := Eligibility{Bonds: p.Bonds, run: p}
	for n := range s.Nodes {
		for e.narrow(status.NodeID(n)) { // repeat, because a ban can pass along a chain of colocations
		}
	}
	return e
}

// Allows reports whether a resource, or any part of a collective, may run on a node.
func (e Eligibility) Allows(r status.ResID, n status.NodeID) bool {
	all := e.run.s.Resources
	if all[r].Kind != model.Primitive {
		return slices.ContainsFunc(all[r].Children, func(child status.ResID) bool { return e.Allows(child, n) })
	}
	for outer := all[r].Parent; outer != status.NoRes; outer = all[outer].Parent {
		if e.run.tables[outer][n] == banned {
			return false
		}
	}
	points := e.run.tables[r][n]
	return points != absent && points >= 0
}

// narrow bans from n each dependent whose primary may not run there. It reports whether it banned any.
func (e Eligibility) narrow(n status.NodeID) (changed bool) {
	for _, b := range e.Bonds {
		if b.Binds() && e.Allows(b.Dependent, n) && !e.AllowsAs(b.Primary, b.PrimaryRole, n) {
			e.run.tables[b.Dependent][n] = banned
			changed = true
		}
	}
	return changed
}

// AllowsAs is Allows for a resource in a role.
func (e Eligibility) AllowsAs(r status.ResID, role status.Role, n status.NodeID) bool {
	forbids := func(w Wish) bool { return w.Resource == r && w.Node == n && w.Score <= banned }
	if role == status.RolePromoted && slices.ContainsFunc(e.run.promotedLocations, forbids) {
		return false
	}
	return e.Allows(r, n)
}

// Binds reports whether the dependent runs only on a node of the primary, in whatever role.
func (b *Bond) Binds() bool {
	sameNode := b.Attribute == "" || b.Attribute == "#uname"
	return sameNode && b.Score >= infinity && b.DependentRole == status.RoleUnknown
}

// Discovers reports whether resource-discovery lets the cluster probe a resource on a node.
func (e Eligibility) Discovers(r status.ResID, n status.NodeID) bool {
	return r == status.NoRes || e.run.Discovery[r].Allows(n) && e.Discovers(e.run.s.Resources[r].Parent, n)
}
