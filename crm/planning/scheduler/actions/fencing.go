package actions

import (
	"slices"
	"strconv"

	"systole/crm/planning/status"
)

// This file creates the steps that fence or shut down nodes, and makes recovery wait for the fencing.

// fence returns the step that fences a node, and creates it if necessary.
func (p *planner) fence(n status.NodeID, reason string) stepID {
	if node := &p.s.Nodes[n]; p.fences[n] == noStep {
		p.fences[n] = p.addStep(step{verb: fence, res: status.NoRes, node: n, pseudo: node.Kind == status.Guest,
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
	var fencings, shutdowns []stepID
	for _, n := range p.s.NodesByName { // created first, because the summary lists the newest fencing first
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
				for _, y := range p.findAll(p.s.Resources[node.Connection].Container, stop) {
					if host := p.fences[p.steps[y].node]; slices.Contains(fencings, host) {
						y = host // fencing the host also stops the container, so wait for that instead
					}
					p.relate(y, x, secondWaits)
				}
			}
		case p.nodePlans[n].outcome == unfenceable:
			s := &p.steps[p.fence(n, p.nodePlans[n].reason)]
			s.needed, s.impossible = true, true
		case node.Shutdown && node.Online && !node.IsRemote():
			x := p.addStep(step{verb: shutdown, res: status.NoRes, node: n, key: "do_shutdown-" + node.Name, needed: true})
			shutdowns = append(shutdowns, x)
		}
	}
	deviceFencings := slices.DeleteFunc(slices.Clone(fencings), func(x stepID) bool { return p.steps[x].pseudo })
	targetsDC := func(x stepID) bool { return p.s.Nodes[p.steps[x].node].IsDC }
	for _, list := range [...][]stepID{deviceFencings, shutdowns} {
		slices.SortStableFunc(list, func(a, b stepID) int { return status.FalseFirst(targetsDC(a), targetsDC(b)) })
		for i, x := range list {
			if p.steps[x].verb == fence && !p.s.Options.Truth("concurrent-fencing") {
				p.relateAll(list[max(i-1, 0):i], []stepID{x}, secondWaits)
			} else if targetsDC(x) {
				p.relateAll(list[:i], []stepID{x}, secondWaits)
			}
		}
	}
	for _, x := range shutdowns {
		if targetsDC(x) {
			p.relateAll(fencings, []stepID{x}, secondWaits)
		}
	}
	p.fenced, p.leaving = fencings, shutdowns
}

// orderAfterFencing orders the steps of r relative to fencings and shutdowns. A stop on a fenced node becomes a pseudo-action.
func (p *planner) orderAfterFencing(r *status.Resource) {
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
						p.relate(fencing, x, secondWaits)
					}
					if parent := p.s.Top(r.Index); parent != r.Index {
						p.relate(fencing, p.findAny(parent, stop), secondWaits)
					}
				}
			}
			if r.NeedsFencing && s.verb == stop && s.node == r.PartialSource && !s.pseudo {
				p.relate(p.fences[r.PartialTarget], x, secondWaits) // the migration may have reached the target
			}
			if s.verb == stop {
				for _, y := range p.leaving {
					if p.steps[y].node == s.node && (r.Managed || r.Blocked && !r.Maintenance) { // a shutdown waits for the stops on its node
						p.relate(x, y, secondWaits|blocksSecond)
					}
				}
			}
		case start, promote, migrateTo:
			for _, y := range p.fenced {
				if r.NeedsFencing || r.NeedsQuorum && p.mayRunOn(r, &p.s.Nodes[p.steps[y].node]) {
					p.relate(y, x, secondWaits)
				}
			}
		}
	}
}

// mayRunOn reports whether a resource that does not ask for fencing may still run on a node that is fenced.
func (p *planner) mayRunOn(r *status.Resource, node *status.Node) bool {
	return !node.BundleOnly && !r.Known.Has(node.Index) && (r.FenceDevice || !p.stateKnown(r, node.Index))
}

// fencingDelay returns the priority-fencing-delay in seconds, or "". When two halves of a cluster would fence each other,
// the node with the most important resources is fenced later, so that it wins.
func (p *planner) fencingDelay(s *step) string {
	delay := status.WholeSeconds(p.s.Options.Span("priority-fencing-delay"))
	if delay <= 0 || s.verb != fence || p.s.Nodes[s.node].Kind != status.Member {
		return ""
	}
	online, all, highest, lowest := 0, 0, p.s.Nodes[s.node].Priority, p.s.Nodes[s.node].Priority
	for i := range p.s.Nodes {
		n := &p.s.Nodes[i]
		if n.Kind != status.Member {
			continue
		}
		all++
		if n.Online && !n.Unclean {
			online++
		}
		highest, lowest = max(highest, n.Priority), min(lowest, n.Priority)
	}
	if 2*online > all || highest == lowest || p.s.Nodes[s.node].Priority < highest { // a majority is online, or the target is not favoured
		return ""
	}
	return strconv.Itoa(int(delay.Seconds()))
}
