package actions

import (
	"slices"

	"systole/crm/planning/status"
)

// addLoadStopped creates a load_stopped milestone for each node if utilization counts. It marks the moment when the
// resources that leave the node have freed its capacity.
func (p *planner) addLoadStopped() {
	uses := func(r status.Resource) bool { return len(r.Utilization) > 0 }
	if p.s.Options.Placement == "" || p.s.Options.Placement == "default" || !slices.ContainsFunc(p.s.Resources, uses) {
		return
	}
	p.loadStopped = slices.Repeat([]stepID{noStep}, len(p.s.Nodes))
	// The nodes of the first resource with a utilization come first, which decides the steps' numbers.
	for _, top := range p.s.Roots {
		parts := p.primitives(&p.s.Resources[top])
		if i := slices.IndexFunc(parts, func(r status.ResID) bool { return uses(p.s.Resources[r]) }); i >= 0 {
			for _, n := range p.s.Resources[parts[i]].Active {
				p.ensureLoadStopped(n)
			}
			break
		}
	}
	for _, n := range p.s.NodesByName {
		p.ensureLoadStopped(n)
	}
}

func (p *planner) ensureLoadStopped(n status.NodeID) {
	if p.loadStopped[n] == noStep {
		name := "load_stopped_" + p.s.Nodes[n].Name
		p.loadStopped[n] = p.addStep(step{verb: milestone, task: name, key: name, res: status.NoRes, node: n, pseudo: true, needed: true})
	}
}

// capacity makes a resource with a utilization stop before its old node's load_stopped, and start after that of its new node.
func (p *planner) capacity(r *status.Resource) {
	if p.loadStopped == nil || len(r.Utilization) == 0 {
		return
	}
	for _, x := range p.findAll(r.Index, stop) {
		if r.ActiveOn(p.steps[x].node) {
			p.relate(x, p.loadStopped[p.steps[x].node], secondWaits)
		}
	}
	if n := p.node[r.Index]; n != status.NoNode {
		p.relate(p.loadStopped[n], p.find(r.Index, start, n), secondWaits)
		p.relate(p.loadStopped[n], p.moves[r.Index].migrateTo, secondWaits|bestEffort) // live migrations would wait for one another
	}
}
