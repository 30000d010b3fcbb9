package actions

import (
	"slices"

	"systole/crm/planning/status"
)

// unplaceUnpaired handles mandatory orders between interleaved clones. An instance of the second clone loses its node if the
// first clone has no instance there. That can cascade, so it repeats until nothing changes. It runs before the steps are made.
func (p *planner) unplaceUnpaired() {
	for again := true; again; {
		again = false
		for _, o := range p.orders {
			mandatoryStart := !o.mirror && o.effects&blocksSecond != 0 && o.second.verb.up() // or promotion
			if !mandatoryStart || o.first.step != noStep || o.second.step != noStep {
				continue
			}
			firstClone, secondClone := &p.s.Resources[o.first.res], &p.s.Resources[o.second.res]
			if !isCloneOrBundle(firstClone) || !isCloneOrBundle(secondClone) || !interleaves(secondClone) {
				continue
			}
			firsts := slices.DeleteFunc(p.instances(firstClone, o.first.verb, true), func(c instance) bool {
				r := &p.s.Resources[c.res]
				return p.anyBlocked(r) && (firstClone.Bundle == nil || r.ReplicaContainer) // a replica still counts if only its service is blocked
			})
			for _, i := range p.instances(secondClone, o.second.verb, false) {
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

// keepsNode reports whether instance second keeps its node. first is the instance that it must follow there, or NoRes. If first
// has no planned node, the order already blocks the start of second. But the order would not demote it, so in that case a
// promoted second loses its node.
func (p *planner) keepsNode(second, first status.ResID) bool {
	isPromoted := func(r status.ResID) bool { return p.s.Resources[r].Role == status.RolePromoted }
	return first != status.NoRes && (p.nodeFor(first, start) != status.NoNode || !slices.ContainsFunc(p.primitives(&p.s.Resources[second]), isPromoted))
}
