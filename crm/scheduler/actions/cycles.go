package actions

import (
	"slices"

	"systole/crm/status"
)

// This file keeps the transition graph free of cycles, in which actions would wait for each other for ever.

// reachMilestones puts the milestone of a set or a minimum into the plan if something that it counts happens.
func (p *planner) reachMilestones() {
	for _, r := range p.relations {
		if m := &p.steps[r.second]; r.effects&counts != 0 && m.res == status.NoRes && p.happens(r.first) && !m.impossible {
			m.needed = true
		}
	}
}

// enforced reports whether the second step of a relation really waits for the first.
func (p *planner) enforced(r *relation) bool {
	first, second := &p.steps[r.first], &p.steps[r.second]
	firstMigrates := r.effects&unlessLive != 0 && p.live(first) && !p.live(second)
	secondMigrates := r.effects&unlessMoved != 0 && p.live(second)
	optionalAfterStop := r.effects&optionalOrder != 0 && first.verb == stop && first.node == status.NoNode
	waived := firstMigrates || secondMigrates || optionalAfterStop
	return r.effects&waits != 0 && p.happens(r.first) && p.happens(r.second) && !waived
}

// waiting lists, for each step, the enforced relations in which it comes first. It skips those with an effect in except.
func (p *planner) waiting(except effects) [][]*relation {
	after := make([][]*relation, len(p.steps))
	for i := range p.relations {
		if r := &p.relations[i]; r.effects&except == 0 && p.enforced(r) {
			after[r.first] = append(after[r.first], r)
		}
	}
	return after
}

// breakCycles turns a live migration into a stop and a start if the migration would be part of a cycle. That happens if
// something must come between its stop and its start, as when a group or clone that it depends on restarts, or if it waits
// for something that waits for it. The constraints are mandatory, so the migration gives way.
func (v *solver) breakCycles() {
	if !slices.ContainsFunc(v.moves, func(m move) bool { return m.live && !m.broken }) {
		return
	}
	v.reachMilestones()
	after := v.waiting(bestEffort)
	for _, r := range v.relations {
		if r.effects&mayCancelMigration != 0 && v.live(&v.steps[r.first]) && v.happens(r.second) && !v.live(&v.steps[r.second]) &&
			precedes(after, r.second, v.at(v.steps[r.first].res, start), map[id]bool{}) {
			v.interrupt(r.first, r.second)
		}
	}
	for i, m := range v.moves {
		if !v.changed && m.live && !m.broken && precedes(after, v.find(status.ResID(i), stop, m.from), m.migrateFrom, map[id]bool{}) {
			v.interrupt(v.find(status.ResID(i), stop, m.from), none) // one at a time, since that may free the others
		}
	}
}

// dropWeakCycles removes bestEffort waits that close a cycle, so that every step can be reached. It removes the newest
// first, and those of optional orders only if that is not enough.
func (p *planner) dropWeakCycles() {
	after := p.waiting(0)
	for _, kind := range [...]effects{bestEffort, bestEffort | optionalOrder} {
		for i := range slices.Backward(p.relations) {
			if r := &p.relations[i]; r.effects&(bestEffort|optionalOrder) == kind && p.enforced(r) && precedes(after, r.second, r.first, map[id]bool{}) {
				r.effects &^= waits
			}
		}
	}
}

// precedes reports whether a chain of waits leads from one step to another.
func precedes(after [][]*relation, from, to id, seen map[id]bool) bool {
	seen[from] = true
	return from == to || slices.ContainsFunc(after[from], func(r *relation) bool {
		return r.effects&waits != 0 && !seen[r.second] && precedes(after, r.second, to, seen)
	})
}
