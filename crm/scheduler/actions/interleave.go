package actions

import (
	"slices"

	"systole/crm/status"
)

// unplaceUnpaired handles mandatory orders between interleaved clones. An instance of the second clone loses its node if the
// first clone has no instance there. That can cascade, so it repeats until nothing changes. It runs before the steps are made.
func (p *planner) unplaceUnpaired() {
	for again := true; again; {
		again = false
		for _, o := range p.orders {
			if o.mirror || o.effects&gates == 0 || !o.second.verb.up() || o.first.step != none || o.second.step != none {
				continue
			}
			one, other := &p.s.Resources[o.first.res], &p.s.Resources[o.second.res]
			if !isCloneOrBundle(one) || !isCloneOrBundle(other) || !interleaves(other) {
				continue
			}
			firsts := slices.DeleteFunc(p.instances(one, o.first.verb, true), func(c instance) bool {
				r := &p.s.Resources[c.res]
				return p.anyBlocked(r) && (one.Bundle == nil || r.ReplicaContainer) // a replica still counts if only its service is blocked
			})
			for _, i := range p.instances(other, o.second.verb, false) {
				if p.nodeFor(i.res, start) == status.NoNode || p.keepsNode(i.res, p.instanceOn(i.at, firsts)) {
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

// keepsNode reports whether an instance keeps its node, given the first clone's instance there (or NoRes). If that one has lost
// its own node, the order blocks what follows anyway. But it would not end an existing promotion, so a promoted instance must go.
func (p *planner) keepsNode(second, first status.ResID) bool {
	isPromoted := func(r status.ResID) bool { return p.s.Resources[r].Role == status.RolePromoted }
	return first != status.NoRes && (p.nodeFor(first, start) != status.NoNode || !slices.ContainsFunc(p.primitives(&p.s.Resources[second]), isPromoted))
}
