package actions

import (
	"slices"

	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// waitForProbes delays restarts until the probes are done. If the start of A makes B restart, the stop of B waits for the
// probes of A: they may find A running, which makes the restart unnecessary. It runs after solve, and adds only waits.
func (p *planner) waitForProbes() {
	isRealStop := func(s step) bool { return s.verb == stop && s.needed && !s.pseudo }
	if !slices.ContainsFunc(p.steps, isRealStop) { // a shortcut: the search below is quadratic in the length of a group
		return
	}
	var probeWaits []relation
	starts := map[stepID][]stepID{} // for each start, the starts that depend on it; mere use of a remote connection does not count
	for _, r := range p.relations {
		first, second := &p.steps[r.first], &p.steps[r.second]
		dependent := r.effects&(forcesSecond|forcesSecondAlways|blocksSecond) != 0 || first.res == second.res
		if belongsToStart(first) && belongsToStart(second) && !p.s.Resources[first.res].RemoteConnection && dependent {
			starts[r.first] = append(starts[r.first], r.second)
		}
	}
	for i := range p.steps {
		if s := &p.steps[i]; s.verb != probe || s.node == status.NoNode || p.s.Nodes[s.node].IsRemote() || p.s.Resources[s.res].ReplicaContainer {
			continue
		}
		r := p.steps[i].res
		clone := p.cloneOf(r)
		seen := map[stepID]bool{}
		var follow func(x stepID) // follow makes probe i precede the stop of each resource whose start depends on step x
		follow = func(x stepID) {
			for _, y := range starts[x] {
				if seen[y] {
					continue
				}
				seen[y] = true
				other := p.steps[y].res
				for _, z := range p.findAll(other, stop) {
					if isRealStop(p.steps[z]) && other != r && (clone == nil || p.s.Top(other) != p.s.Top(r)) {
						probeWaits = append(probeWaits, relation{stepID(i), z, secondWaits, noStep, z})
					}
				}
				follow(y)
			}
		}
		follow(p.findAny(r, start))
		if clone != nil {
			follow(p.findAny(clone.Index, start))
		}
	}
	p.relations = append(p.relations, probeWaits...)
}

// belongsToStart reports whether a step is a start, or a milestone of starts.
func belongsToStart(s *step) bool {
	return s.verb == start || s.verb == running || s.notification.operation == "start"
}

// waitWithoutMilestone orders a clone's instances directly after its probes if the clone's start milestone, which normally
// does that, is impossible. That happens when a probe is due on a remote node that cannot be reached.
func (p *planner) waitWithoutMilestone(r *status.Resource) {
	c := p.cloneOf(r.Index)
	if r.Kind != model.Primitive || c == nil || p.findAny(c.Index, start) == noStep || !p.steps[p.findAny(c.Index, start)].impossible {
		return
	}
	for _, x := range p.findAll(r.Index, probe) {
		for _, other := range p.anonymousCopies(r) {
			if y := p.findAny(other.Index, start); y != noStep && !p.steps[x].impossible && !p.steps[y].impossible && !other.IsActive() {
				p.relate(x, y, secondWaits)
			}
		}
	}
}
