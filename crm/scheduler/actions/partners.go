package actions

import (
	"slices"

	"systole/crm/status"
)

// settlePartners takes their places from instances that may only be where another clone's instance is, and have none beside them.
// It comes before the steps are made, so that nobody counts on them; one that loses its place may be another's partner.
func (p *planner) settlePartners() {
	for again := true; again; {
		again = false
		for _, o := range p.orders {
			if o.mirror || o.effects&gates == 0 || !o.second.verb.up() || o.first.step != none || o.second.step != none {
				continue
			}
			one, other := &p.s.Resources[o.first.res], &p.s.Resources[o.second.res]
			if !many(one) || !many(other) || !interleaves(other) {
				continue
			}
			partners := slices.DeleteFunc(p.copies(one, o.first.verb, true), func(c copied) bool {
				r := &p.s.Resources[c.res]
				return p.anyBlocked(r) && (one.Bundle == nil || r.ReplicaContainer) // a blocked service leaves its replica a partner
			})
			for _, i := range p.copies(other, o.second.verb, false) {
				if p.where(i.res, start) == status.NoNode || p.content(i.res, p.partner(i.at, partners)) {
					continue
				}
				for _, r := range p.primitives(&p.s.Resources[i.res]) {
					p.node[r] = status.NoNode
				}
				again = true
			}
		}
	}
}

// content tells whether an instance keeps its place beside a partner. A partner that is asked for its promotion counts even if it has
// lost its own place, because the order then prevents what follows. That would not end a promotion which exists already.
func (p *planner) content(instance, partner status.ResID) bool {
	isPromoted := func(r status.ResID) bool { return p.s.Resources[r].Role == status.RolePromoted }
	return partner != status.NoRes && (p.where(partner, start) != status.NoNode || !slices.ContainsFunc(p.primitives(&p.s.Resources[instance]), isPromoted))
}
