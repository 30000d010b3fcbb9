package catalog

import (
	"cmp"
	"slices"

	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/planning/status"
)

// This file groups top-level resources ("parts") into services, by their template and their mandatory colocations.

// grouping is a union-find over the IDs of parts. Call claim for each site, then joinColocated, then root for each part.
type grouping struct {
	partOf map[string]Part   // by the ID of a part, or of anything in it
	parent map[string]string // leads from a part towards its root
	sites  map[string]Site   // by root
}

func newGrouping(s *status.Status, parts []Part) *grouping {
	g := &grouping{partOf: map[string]Part{}, parent: map[string]string{}, sites: map[string]Site{}}
	for _, p := range parts {
		for _, r := range p.Primitives {
			for i := r.Index; i != status.NoRes; i = s.Resources[i].Parent {
				g.partOf[s.Resources[i].BaseID] = p
			}
		}
	}
	return g
}

// root returns the part that represents the service of the given part.
func (g *grouping) root(part string) string {
	next, follows := g.parent[part]
	if !follows {
		return part
	}
	g.parent[part] = g.root(next)
	return g.parent[part]
}

func (g *grouping) inSite(part string) bool { return g.sites[g.root(part)] != Site{} }

// join makes one service of those of two parts. Two sites always remain two services.
func (g *grouping) join(a, b string) {
	a, b = g.root(a), g.root(b)
	switch {
	case a == b:
	case !g.inSite(b):
		g.parent[b] = a
	case !g.inSite(a):
		g.parent[a] = b
	}
}

// claim joins the parts that a template has created (members) into the service of its site. It skips parts of another site.
func (g *grouping) claim(site Site, members []Resource) {
	first := ""
	for _, member := range members {
		p, exists := g.partOf[site.ID(member)]
		if !exists || g.inSite(p.ID) {
			continue
		}
		first = cmp.Or(first, p.ID)
		g.sites[first] = site
		g.join(first, p.ID)
	}
}

// joinColocated joins the parts that must be on the same node. A clone that runs on many nodes ties nothing together: it
// belongs to a service only if no other depends on it.
func (g *grouping) joinColocated(all []colocation) {
	var clones []string
	users := map[string][]string{}
	for _, c := range all {
		dependent, hasDependent := g.partOf[c.dependent]
		primary, hasPrimary := g.partOf[c.primary]
		switch {
		case !hasDependent || !hasPrimary:
		case primary.Clone == nil || c.promoted:
			g.join(primary.ID, dependent.ID)
		default:
			clones = append(clones, primary.ID)
			users[primary.ID] = append(users[primary.ID], dependent.ID)
		}
	}
	// One clone's users may become one service through another clone, so repeat until nothing changes.
	for changed := true; changed; {
		changed = false
		for _, clone := range clones {
			changed = g.adopt(clone, users[clone]) || changed
		}
	}
}

// adopt adds a clone to the service of its users, the parts that depend on it, if they all belong to one other service.
func (g *grouping) adopt(clone string, users []string) (joined bool) {
	var others []string
	for _, user := range users {
		if leader := g.root(user); leader != g.root(clone) && !slices.Contains(others, leader) {
			others = append(others, leader)
		}
	}
	if len(others) != 1 {
		return false
	}
	g.join(others[0], clone)
	return g.root(others[0]) == g.root(clone)
}

// colocation says that one resource runs only where another does.
type colocation struct {
	dependent, primary string
	// promoted says that the primary must be promoted there.
	promoted bool
}

// colocations returns the mandatory colocations between configured resources, as pairs.
func colocations(s *status.Status) (all []colocation) {
	view := effective.Of(s.Config, s.Now)
	for _, constraint := range s.Config.Constraints {
		c, ok := constraint.(*model.Colocation)
		if !ok || score.ParseOr(c.Score, 0) < score.Infinity || !onSameNode(c) {
			continue
		}
		for _, written := range pairsIn(c) {
			for _, dependent := range view.Named(written.dependent) {
				for _, primary := range view.Named(written.primary) {
					all = append(all, colocation{dependent.ID, primary.ID, written.promoted})
				}
			}
		}
	}
	return all
}

// pairsIn splits a constraint into pairs. In a set, a member follows the one before it; a whole set follows the next set.
func pairsIn(c *model.Colocation) (pairs []colocation) {
	add := func(dependent, primary, role string) {
		pairs = append(pairs, colocation{dependent, primary, effective.ParseRole(role) == effective.RolePromoted})
	}
	if c.Sets == nil {
		add(c.Dependent, c.Primary, c.PrimaryRole)
	}
	var before []string
	for _, set := range c.Sets {
		for i, member := range set.Members {
			if i > 0 && effective.TruthOr(set.Sequential, true) {
				add(member, set.Members[i-1], set.Role)
			}
			for _, dependent := range before {
				add(dependent, member, set.Role)
			}
		}
		before = set.Members
	}
	return pairs
}

// onSameNode is false for a colocation that only asks for the same rack or site.
func onSameNode(c *model.Colocation) bool {
	return c.NodeAttribute == "" || c.NodeAttribute == "#uname"
}
