package actions

import (
	"slices"
	"strconv"

	"systole/crm/status"
)

// This file creates the steps that fence or shut down nodes, and makes recovery wait for the fencing.

// fence returns the step that fences a node, and creates it if necessary.
func (p *planner) fence(n status.NodeID, reason string) id {
	if node := &p.s.Nodes[n]; p.fences[n] == none {
		p.fences[n] = p.new(step{verb: fence, res: status.NoRes, node: n, pseudo: node.Kind == status.Guest,
			key: "stonith-" + node.Name + "-" + p.fenceAction(n), cause: cause{text: reason}})
	}
	return p.fences[n]
}

// fenceAction returns "reboot" or "off". For a guest, that depends on whether its container starts again.
func (p *planner) fenceAction(n status.NodeID) string {
	node := &p.s.Nodes[n]
	if node.Kind != status.Guest {
		return p.s.Options.FenceAction
	}
	if c := p.s.Resources[node.Connection].Container; p.node[c] == status.NoNode || p.s.Resources[c].Blocked {
		return "off"
	}
	return "reboot"
}

// fenceConnections fences the remote nodes whose connection has failed for good.
func (p *planner) fenceConnections() {
	for _, n := range p.s.NodesByName {
		if node := &p.s.Nodes[n]; node.Kind == status.Remote && p.willBeFenced(n) && (node.Unclean || p.s.Resources[node.Connection].Failed) {
			p.fence(n, p.nodePlans[n].reason)
		}
	}
}

// fenceAndShutDown schedules the fencing of unclean nodes and the shutdown of those that asked for it. The DC comes last,
// because losing the DC ends the transition. Fencings are serialized unless concurrent-fencing is set.
func (p *planner) fenceAndShutDown() {
	var fencings, leaving []id
	for _, n := range p.s.NodesByName { // their place in the summary is behind the others
		if p.nodePlans[n].reason == activeBehindLost {
			p.fence(n, activeBehindLost)
		}
	}
	for _, n := range p.s.NodesByName {
		node := &p.s.Nodes[n]
		switch {
		case p.willBeFenced(n):
			x := p.fence(n, p.nodePlans[n].reason)
			p.steps[x].needed = true
			fencings = append(fencings, x)
			if node.Kind == status.Guest {
				for _, y := range p.all(p.s.Resources[node.Connection].Container, stop) {
					if host := p.fences[p.steps[y].node]; slices.Contains(fencings, host) {
						y = host // the container goes with it
					}
					p.relate(y, x, waits)
				}
			}
		case p.nodePlans[n].outcome == unfenceable:
			s := &p.steps[p.fence(n, p.nodePlans[n].reason)]
			s.needed, s.impossible = true, true
		case node.Shutdown && node.Online && !node.IsRemote():
			x := p.new(step{verb: shutdown, res: status.NoRes, node: n, key: "do_shutdown-" + node.Name, needed: true})
			leaving = append(leaving, x)
		}
	}
	real := slices.DeleteFunc(slices.Clone(fencings), func(x id) bool { return p.steps[x].pseudo })
	dc := func(x id) bool { return p.s.Nodes[p.steps[x].node].IsDC }
	for _, list := range [...][]id{real, leaving} {
		slices.SortStableFunc(list, func(a, b id) int { return status.FalseFirst(dc(a), dc(b)) })
		for i, x := range list {
			if p.steps[x].verb == fence && !p.s.Options.Truth("concurrent-fencing") {
				p.relateAll(list[max(i-1, 0):i], []id{x}, waits)
			} else if dc(x) {
				p.relateAll(list[:i], []id{x}, waits)
			}
		}
	}
	for _, x := range leaving {
		if dc(x) {
			p.relateAll(fencings, []id{x}, waits)
		}
	}
	p.fenced, p.leaving = fencings, leaving
}

// afterFencing orders the steps of r relative to fencings and shutdowns. A stop on a fenced node becomes a pseudo-action.
func (p *planner) afterFencing(r *status.Resource) {
	for _, x := range p.stepsOf[r.Index] {
		s := &p.steps[x]
		if s.node == status.NoNode {
			continue
		}
		fencing := p.fences[s.node]
		switch s.verb {
		case stop, demote:
			if p.willBeFenced(s.node) {
				s.pseudo = true
				if r.NeedsFencing || p.s.Nodes[s.node].Kind == status.Guest {
					if p.cloneOf(r.Index) == nil || !p.s.Bundled(r.Index) {
						p.relate(fencing, x, waits)
					}
					if whole := p.s.Top(r.Index); whole != r.Index {
						p.relate(fencing, p.at(whole, stop), waits)
					}
				}
			}
			if r.NeedsFencing && s.verb == stop && s.node == r.PartialSource && !s.pseudo {
				p.relate(p.fences[r.PartialTarget], x, waits) // the migration may have reached the target
			}
			if s.verb == stop {
				for _, y := range p.leaving {
					if p.steps[y].node == s.node && (r.Managed || r.Blocked && !r.Maintenance) {
						p.relate(x, y, waits|gates)
					}
				}
			}
		case start, promote, migrateTo:
			for _, y := range p.fenced {
				if r.NeedsFencing || r.NeedsQuorum && p.maybeOn(r, &p.s.Nodes[p.steps[y].node]) {
					p.relate(y, x, waits)
				}
			}
		}
	}
}

// maybeOn reports whether a resource that does not ask for fencing may still run on a node that is fenced.
func (p *planner) maybeOn(r *status.Resource, node *status.Node) bool {
	return !node.BundleOnly && !r.Known.Has(node.Index) && (r.FenceDevice || !p.known(r, node.Index))
}

// fencingDelay returns the priority-fencing-delay in seconds, or "". When two halves of a cluster would fence each other,
// the node with the most important resources is fenced later, so that it wins.
func (p *planner) fencingDelay(s *step) string {
	delay := status.WholeSeconds(p.s.Options.Span("priority-fencing-delay"))
	if delay <= 0 || s.verb != fence || p.s.Nodes[s.node].Kind != status.Member {
		return ""
	}
	online, all, top, low := 0, 0, p.s.Nodes[s.node].Priority, p.s.Nodes[s.node].Priority
	for i := range p.s.Nodes {
		n := &p.s.Nodes[i]
		if n.Kind != status.Member {
			continue
		}
		all++
		if n.Online && !n.Unclean {
			online++
		}
		top, low = max(top, n.Priority), min(low, n.Priority)
	}
	if 2*online > all || top == low || p.s.Nodes[s.node].Priority < top {
		return ""
	}
	return strconv.Itoa(int(delay.Seconds()))
}
