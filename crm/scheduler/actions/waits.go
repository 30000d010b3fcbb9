package actions

import (
	"slices"

	"systole/crm/model"
	"systole/crm/status"
)

// waitForProbes delays restarts until the probes are done. If the start of A makes B restart, the stop of B waits for the
// probes of A: they may find A running, which makes the restart unnecessary. It runs after solve, and adds only waits.
func (p *planner) waitForProbes() {
	stops := func(s step) bool { return s.verb == stop && s.needed && !s.pseudo }
	if !slices.ContainsFunc(p.steps, stops) { // a shortcut: the search below is quadratic in the length of a group
		return // in a long group each probe would follow all members after it to find that out
	}
	var more []relation
	starts := map[id][]id{} // what starts after a start; what starts through a connection does not depend on it otherwise
	for _, r := range p.relations {
		first, second := &p.steps[r.first], &p.steps[r.second]
		if belongsToStart(first) && belongsToStart(second) && !p.s.Resources[first.res].RemoteConnection &&
			(r.effects&(pulls|pullsAlways|gates) != 0 || first.res == second.res) {
			starts[r.first] = append(starts[r.first], r.second)
		}
	}
	for i := range p.steps {
		if s := &p.steps[i]; s.verb != probe || s.node == status.NoNode || p.s.Nodes[s.node].IsRemote() || p.s.Resources[s.res].ReplicaContainer {
			continue
		}
		r := p.steps[i].res
		clone := p.cloneOf(r)
		seen := map[id]bool{}
		var follow func(x id)
		follow = func(x id) {
			for _, y := range starts[x] {
				if seen[y] {
					continue
				}
				seen[y] = true
				other := p.steps[y].res
				for _, z := range p.all(other, stop) {
					if stops(p.steps[z]) && other != r && (clone == nil || p.s.Top(other) != p.s.Top(r)) {
						more = append(more, relation{id(i), z, waits, none, z})
					}
				}
				follow(y)
			}
		}
		follow(p.at(r, start))
		if clone != nil {
			follow(p.at(clone.Index, start))
		}
	}
	p.relations = append(p.relations, more...)
}

// belongsToStart reports whether a step is a start, or a milestone of starts.
func belongsToStart(s *step) bool {
	return s.verb == start || s.verb == running || s.notice.operation == "start"
}

// waitWithoutMilestone orders a clone's instances directly after its probes if the clone's start milestone, which normally
// does that, is impossible. That happens when a probe is due on a remote node that cannot be reached.
func (p *planner) waitWithoutMilestone(r *status.Resource) {
	c := p.cloneOf(r.Index)
	if r.Kind != model.Primitive || c == nil || p.at(c.Index, start) == none || !p.steps[p.at(c.Index, start)].impossible {
		return
	}
	for _, x := range p.all(r.Index, probe) {
		for _, other := range p.alike(r) {
			if y := p.at(other.Index, start); y != none && !p.steps[x].impossible && !p.steps[y].impossible && !other.IsActive() {
				p.relate(x, y, waits)
			}
		}
	}
}
