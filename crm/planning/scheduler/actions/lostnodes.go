package actions

import (
	"slices"

	"systole/crm/planning/status"
)

// This file handles nodes that are lost without fencing. Such a node may still run everything that it ran, until a timeout
// proves otherwise. Until then, nothing that may be there starts elsewhere. The same holds for a guest whose container has
// failed and is blocked or unmanaged.

// unproven reports whether a node is lost and will not be fenced, so that its resources may still be running.
func (p *planner) unproven(n status.NodeID) bool {
	return p.s.Nodes[n].Unproven && !p.willBeFenced(n) || p.nodePlans[n].outcome == unfenceable
}

// blockIfOnLostNode keeps a start or promotion from happening while the resource may still run, or be promoted, on a lost node.
func (p *planner) blockIfOnLostNode(r *status.Resource, s *step) {
	clean := func(n status.NodeID) bool { return !p.unproven(n) && !p.s.Nodes[n].Unclean }
	if s.verb == start && (p.s.Whole(r.Index) != r.Index || slices.ContainsFunc(r.Active, clean)) {
		return // r is an interchangeable instance of an anonymous clone, or is known to run on a healthy node
	}
	c := p.cloneOf(r.Index)
	for _, n := range p.s.NodesByName {
		switch {
		case !p.unproven(n) || n == s.node:
		case s.verb == start && (r.ActiveOn(n) || !r.Known.Has(n) && p.needsProbe(r, &p.s.Nodes[n])): // it was active there, or nobody knows
			s.impossible, s.cause.text = true, r.ID+" may be active on lost node "+p.s.Nodes[n].Name
			return
		case s.verb == promote && c != nil && r.Role != status.RolePromoted && p.mayBePromoted(c, n):
			s.impossible, s.cause.text = true, "an instance might already be promoted on lost node "+p.s.Nodes[n].Name
			return
		}
	}
}

// mayBePromoted reports whether an instance of a clone may be promoted on a node that does not answer.
func (p *planner) mayBePromoted(c *status.Resource, n status.NodeID) bool {
	stateKnown, canHost := false, !p.s.Nodes[n].BundleOnly
	for _, i := range p.primitives(c) {
		r := &p.s.Resources[i]
		if r.ActiveOn(n) && (r.Role == status.RolePromoted || r.PendingNode == n && r.PendingTask == "promote") {
			return true
		}
		stateKnown = stateKnown || r.Known.Has(n)
		canHost = canHost || p.replicaNode(r) == n
	}
	return canHost && !stateKnown
}

// blockIfCloneFull blocks the start of an anonymous instance while other instances use up clone-max. That happens only if the clone has
// surplus instances, and one of them cannot be stopped because it is blocked or its node is lost.
func (p *planner) blockIfCloneFull(r *status.Resource, s *step) {
	c := &p.s.Resources[p.s.Whole(r.Index)]
	if s.verb != start || c == r || len(c.Children) <= c.Clone.Max || r.ActiveOn(s.node) && !r.Failed {
		return
	}
	others := 0
	for _, i := range p.primitives(c) {
		if o := &p.s.Resources[i]; o != r && o.BaseID == r.BaseID && (p.node[i] != status.NoNode || slices.ContainsFunc(o.Active, p.unreachable)) {
			others++
		}
	}
	if others >= c.Clone.Max {
		s.impossible, s.cause.text = true, "an instance beyond clone-max that cannot be stopped"
	}
}
