package actions

import (
	"slices"

	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// This file schedules probes, and keeps a resource from starting before they have shown where it already runs.

// addProbes schedules a probe (a one-time monitor) of each resource on each node where its state is unknown.
func (p *planner) addProbes() {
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
	case !p.stateKnown(r, node.Index) && p.needsProbe(r, node):
		unreachable := node.Pending || p.willBeFenced(node.Index) && p.node[node.Connection] == status.NoNode
		p.addStep(step{verb: probe, res: r.Index, node: node.Index, needed: true, impossible: unreachable})
		p.ensureUnfence(node.Index)
	}
}

// hasPendingProbes reports whether anything is still to be probed on a node.
func (p *planner) hasPendingProbes(node *status.Node) bool {
	return p.s.Options.Probes && !node.DiscoveryOff && slices.ContainsFunc(p.s.Resources, func(r status.Resource) bool {
		return r.Kind == model.Primitive && !p.stateKnown(&r, node.Index) && p.needsProbe(&r, node)
	})
}

// needsProbe reports whether a resource could be on a node at all, so that a probe there makes sense.
func (p *planner) needsProbe(r *status.Resource, node *status.Node) bool {
	if r.Orphan {
		return false // an orphan has no configuration to probe with
	}
	if home := p.replicaNode(r); home != status.NoNode || node.BundleOnly {
		return home == node.Index // a bundle's service is probed only in its own container, and nothing else is probed there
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

// orderAfterProbes makes the start of r wait for its probes, so that a resource that already runs is not started a second time.
func (p *planner) orderAfterProbes(r *status.Resource) {
	if r.Kind != model.Primitive {
		return
	}
	p.orderAfterGuestStops(r)
	starts, copies := p.findAll(r.Index, start), p.anonymousCopies(r)
	e := secondWaits
	if c := p.cloneOf(r.Index); c != nil {
		starts = p.findAll(c.Index, start)
	}
	if !r.IsActive() { // if a probe cannot run, r might be active on that node, and must not start
		e |= blocksSecond
	}
	for _, x := range p.findAll(r.Index, probe) {
		p.relateAll([]stepID{x}, starts, e)
		for _, c := range copies { // an inactive instance might be running on the node that cannot be probed
			if p.steps[x].impossible && !c.IsActive() {
				p.relate(x, p.findAny(c.Index, start), secondWaits|blocksSecond)
			}
		}
	}
}

// orderAfterGuestStops makes a start wait for the stop of each guest in which the resource might run but can no longer be probed.
func (p *planner) orderAfterGuestStops(r *status.Resource) {
	if !p.s.Options.Probes {
		return
	}
	for _, x := range p.findAll(r.Index, start) {
		for i := range p.s.Nodes {
			node := &p.s.Nodes[i]
			otherGuestLeaves := node.Kind == status.Guest && node.Index != p.steps[x].node && !p.guestStays(node)
			if otherGuestLeaves && !p.stateKnown(r, node.Index) && p.needsProbe(r, node) {
				p.relateAll(p.findAll(p.s.Resources[node.Connection].Container, stop), []stepID{x}, secondWaits|unlessFirstMigrates)
			}
		}
	}
}

// usable reports whether a node answers, or will when its connection is up.
func (p *planner) usable(node *status.Node) bool {
	if node.Unclean && p.unreachable(node.Index) || p.willBeFenced(node.Index) && node.Kind == status.Member {
		return false
	}
	return node.Online || node.Connection != status.NoRes && p.node[node.Connection] != status.NoNode
}

// stateKnown reports whether a resource's state on a node is known. For an anonymous clone, that of any instance is enough.
func (p *planner) stateKnown(r *status.Resource, n status.NodeID) bool {
	knownHere := func(c *status.Resource) bool { return c.Known.Has(n) }
	return knownHere(r) || p.s.Whole(r.Index) != r.Index && slices.ContainsFunc(p.anonymousCopies(r), knownHere)
}

// anonymousCopies returns the copies of a resource in all instances of an anonymous clone. A node knows them by one name.
func (p *planner) anonymousCopies(r *status.Resource) (copies []*status.Resource) {
	for _, i := range p.primitives(&p.s.Resources[p.s.Whole(r.Index)]) {
		if c := &p.s.Resources[i]; c.BaseID == r.BaseID {
			copies = append(copies, c)
		}
	}
	return copies
}
