package actions

import (
	"slices"

	"systole/crm/planning/status"
)

// This file keeps the transition graph free of cycles, in which actions would wait for each other for ever.

// reachMilestones marks each "one-or-more" milestone (require-all=false, clone-min) as needed if a step that it counts will run.
func (p *planner) reachMilestones() {
	for _, r := range p.relations {
		if m := &p.steps[r.second]; r.effects&countedBySecond != 0 && m.res == status.NoRes && p.willRun(r.first) && !m.impossible {
			m.needed = true
		}
	}
}

// enforced reports whether the second step of a relation really waits for the first.
func (p *planner) enforced(r *relation) bool {
	first, second := &p.steps[r.first], &p.steps[r.second]
	firstMigrates := r.effects&unlessFirstMigrates != 0 && p.migratesLive(first) && !p.migratesLive(second)
	secondMigrates := r.effects&unlessSecondMigrates != 0 && p.migratesLive(second)
	optionalAfterStop := r.effects&optionalOrder != 0 && first.verb == stop && first.node == status.NoNode
	waived := firstMigrates || secondMigrates || optionalAfterStop
	return r.effects&secondWaits != 0 && p.willRun(r.first) && p.willRun(r.second) && !waived
}

// successors lists, for each step, the enforced relations in which it comes first. It skips those with an effect in except.
func (p *planner) successors(except effects) [][]*relation {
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
	if !slices.ContainsFunc(v.moves, func(m move) bool { return m.live && !m.cancelled }) {
		return
	}
	v.reachMilestones()
	after := v.successors(bestEffort)
	for _, r := range v.relations {
		first, second := &v.steps[r.first], &v.steps[r.second]
		onlyFirstMigrates := r.effects&mayCancelMigration != 0 && v.migratesLive(first) && v.willRun(r.second) && !v.migratesLive(second)
		if onlyFirstMigrates && precedes(after, r.second, v.findAny(first.res, start), map[stepID]bool{}) {
			v.cancelMigration(r.first, r.second)
		}
	}
	for i, m := range v.moves {
		if !v.changed && m.live && !m.cancelled && precedes(after, v.find(status.ResID(i), stop, m.from), m.migrateFrom, map[stepID]bool{}) {
			v.cancelMigration(v.find(status.ResID(i), stop, m.from), noStep) // one per pass: that may break the other cycles too
		}
	}
}

// dropWeakCycles removes bestEffort waits that close a cycle, so that every step can be reached. It removes the newest
// first, and those of optional orders only if that is not enough.
func (p *planner) dropWeakCycles() {
	after := p.successors(0)
	for _, kind := range [...]effects{bestEffort, bestEffort | optionalOrder} {
		for i := range slices.Backward(p.relations) {
			r := &p.relations[i]
			if r.effects&(bestEffort|optionalOrder) == kind && p.enforced(r) && precedes(after, r.second, r.first, map[stepID]bool{}) {
				r.effects &^= secondWaits
			}
		}
	}
}

// precedes reports whether a chain of waits leads from one step to another.
func precedes(after [][]*relation, from, to stepID, seen map[stepID]bool) bool {
	seen[from] = true
	return from == to || slices.ContainsFunc(after[from], func(r *relation) bool {
		return r.effects&secondWaits != 0 && !seen[r.second] && precedes(after, r.second, to, seen)
	})
}
