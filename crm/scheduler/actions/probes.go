package actions

import (
	"slices"

	"systole/crm/model"
	"systole/crm/status"
)

// This file schedules probes, and keeps a resource from starting before they have shown where it already runs.

// probes schedules a probe (a one-time monitor) of each resource on each node where its state is unknown.
func (p *planner) probes() {
	if !p.s.Options.Probes {
		return
	}
	for _, n := range p.s.NodesByName {
		node := &p.s.Nodes[n]
		if !p.usable(node) || node.DiscoveryOff || node.Kind == status.Guest && !p.guestStays(node) {
			continue
		}
		for _, r := range p.in.Order {
			p.probe(&p.s.Resources[r], node)
		}
	}
}

func (p *planner) probe(r *status.Resource, node *status.Node) {
	switch {
	case r.Kind == model.Clone && !r.Unique:
		if len(r.Children) > 0 {
			p.probe(&p.s.Resources[p.instanceToProbe(r, node.Index)], node)
		}
	case r.Kind != model.Primitive:
		for _, c := range r.Children {
			p.probe(&p.s.Resources[c], node)
		}
	case !p.known(r, node.Index) && p.needsProbe(r, node):
		unreachable := node.Pending || p.willBeFenced(node.Index) && p.node[node.Connection] == status.NoNode
		p.new(step{verb: probe, res: r.Index, node: node.Index, needed: true, impossible: unreachable})
		p.ensureUnfence(node.Index)
	}
}

// unprobed reports whether anything is still to be probed on a node.
func (p *planner) unprobed(node *status.Node) bool {
	return p.s.Options.Probes && !node.DiscoveryOff && slices.ContainsFunc(p.s.Resources, func(r status.Resource) bool {
		return r.Kind == model.Primitive && !p.known(&r, node.Index) && p.needsProbe(&r, node)
	})
}

// needsProbe reports whether a resource could be on a node at all, so that a probe there makes sense.
func (p *planner) needsProbe(r *status.Resource, node *status.Node) bool {
	if r.Orphan {
		return false // an orphan has no configuration to probe with
	}
	if home := p.replicaNode(r); home != status.NoNode || node.BundleOnly {
		return home == node.Index
	}
	needsMember := r.FenceDevice || r.RemoteConnection
	switch {
	case needsMember && node.IsRemote(), len(r.Fillers) > 0 && node.Kind == status.Guest:
		return false
	case r.Container != status.NoRes:
		return r.RemoteConnection // any other resource runs wherever its container does
	}
	return p.discoverable(r.Index, node.Index)
}

// discoverable reports whether resource-discovery allows a probe of r on n.
func (p *planner) discoverable(r status.ResID, n status.NodeID) bool {
	for ; r != status.NoRes; r = p.s.Resources[r].Parent {
		if !p.in.Discovery[r].Allows(n) {
			return false
		}
	}
	return true
}

// replicaNode returns the guest node to which a bundle's service is confined, or NoNode for other resources.
func (p *planner) replicaNode(r *status.Resource) status.NodeID {
	if b := p.s.Resources[p.s.Top(r.Index)].Parent; b != status.NoRes {
		for _, c := range p.s.Resources[b].Bundle.Replicas {
			if c.Member == r.Index {
				return c.Node
			}
		}
	}
	return status.NoNode
}

// guestStays reports whether the container of a guest node is running and stays on its node.
func (p *planner) guestStays(node *status.Node) bool {
	if node.Connection == status.NoRes {
		return false
	}
	c := p.s.Resources[node.Connection].Container
	return c != status.NoRes && p.node[c] != status.NoNode && p.s.CurrentNode(c) == p.node[c] && !node.RemoteReset
}

// instanceToProbe returns the instance that is probed on n for a whole anonymous clone: the one that is or will be there.
func (p *planner) instanceToProbe(r *status.Resource, n status.NodeID) status.ResID {
	for _, c := range r.Children { // prefer a cloned group with a member whose state on n is known
		if slices.ContainsFunc(p.s.Resources[c].Children, func(m status.ResID) bool { return p.s.Resources[m].Known.Has(n) }) {
			return c
		}
	}
	for _, c := range r.Children {
		if p.replicaNode(&p.s.Resources[c]) == n || p.nodeFor(c, start) == n || p.nodeFor(c, stop) == n {
			return c
		}
	}
	return r.Children[0]
}

// afterProbes lets a resource start only when it is known where it runs.
func (p *planner) afterProbes(r *status.Resource) {
	if r.Kind != model.Primitive {
		return
	}
	p.afterGuests(r)
	starts, copies, e := p.all(r.Index, start), p.alike(r), waits
	if c := p.cloneOf(r.Index); c != nil {
		starts = p.all(c.Index, start)
	}
	if !r.IsActive() {
		e |= gates
	}
	for _, x := range p.all(r.Index, probe) {
		p.relateAll([]id{x}, starts, e)
		for _, c := range copies { // an inactive instance might be running on the node that cannot be probed
			if p.steps[x].impossible && !c.IsActive() {
				p.relate(x, p.at(c.Index, start), waits|gates)
			}
		}
	}
}

// afterGuests makes a start wait for the stop of each guest in which the resource might run but can no longer be probed.
func (p *planner) afterGuests(r *status.Resource) {
	if !p.s.Options.Probes {
		return
	}
	for _, x := range p.all(r.Index, start) {
		for i := range p.s.Nodes {
			if node := &p.s.Nodes[i]; node.Kind == status.Guest && node.Index != p.steps[x].node && !p.guestStays(node) && !p.known(r, node.Index) && p.needsProbe(r, node) {
				p.relateAll(p.all(p.s.Resources[node.Connection].Container, stop), []id{x}, waits|unlessLive)
			}
		}
	}
}

// usable reports whether a node answers, or will when its connection is up.
func (p *planner) usable(node *status.Node) bool {
	if node.Unclean && p.outOfReach(node.Index) || p.willBeFenced(node.Index) && node.Kind == status.Member {
		return false
	}
	return node.Online || node.Connection != status.NoRes && p.node[node.Connection] != status.NoNode
}

// known reports whether a resource's state on a node is known. For an anonymous clone, that of any instance is enough.
func (p *planner) known(r *status.Resource, n status.NodeID) bool {
	return r.Known.Has(n) || p.s.Whole(r.Index) != r.Index && slices.ContainsFunc(p.alike(r), func(c *status.Resource) bool { return c.Known.Has(n) })
}

// alike returns the copies of a resource in all instances of an anonymous clone. A node knows them by one name.
func (p *planner) alike(r *status.Resource) (copies []*status.Resource) {
	for _, i := range p.primitives(&p.s.Resources[p.s.Whole(r.Index)]) {
		if c := &p.s.Resources[i]; c.BaseID == r.BaseID {
			copies = append(copies, c)
		}
	}
	return copies
}
