package actions

import (
	"slices"

	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// fact is one of the three things that can become true of a step.
type fact uint8

const (
	needed fact = iota
	impossible
	interrupted // of a live migration: it becomes stop and start
)

// solver propagates facts along the relations until nothing changes. For example, an impossible start makes every start that it
// blocks impossible. Facts only ever become true, so it terminates, and the order of evaluation decides only which cause is
// reported. To report the same cause as Pacemaker, it takes the newest step and relation first, and follows each change at once.
type solver struct {
	*planner
	before, after [][]*relation // by step: the relations applied when it is evaluated; those that lead away from it
	changed       bool          // a fact has become true in this pass
	lastResort    bool          // the previous pass changed nothing, so the rules of last resort apply
}

func (p *planner) solve() {
	v := &solver{planner: p}
	v.before, v.after = make([][]*relation, len(p.steps)), make([][]*relation, len(p.steps))
	for i := range p.relations {
		r := &p.relations[i]
		if r.effects&(forwardEffects|backwardEffects) != 0 {
			v.before[r.owner] = append(v.before[r.owner], r)
			v.after[r.source()] = append(v.after[r.source()], r)
		}
		if r.effects&countedBySecond != 0 {
			p.steps[r.second].possible++
		}
	}
	for i := range p.steps {
		s := &p.steps[i]
		if s.impossible {
			v.markImpossible(stepID(i))
		}
	}
	for i := range p.relations {
		if r := &p.relations[i]; r.effects&blocksSecond != 0 && v.awaitsFailedUnmanaged(r) {
			v.mark(r.second, impossible, r.source())
			v.steps[r.second].awaits = v.steps[r.first].res
		}
	}
	for i := range p.steps {
		for _, r := range v.before[i] {
			if p.steps[i].needed && r.effects&forcesFirst != 0 && p.steps[r.first].pseudo {
				v.mark(r.first, needed, r.second) // the milestone that comes before a step in its collective
			}
		}
	}
	for v.changed = true; v.changed || !v.lastResort; { // until even a pass with the rules of last resort changes nothing
		v.lastResort = !v.changed
		v.changed = false
		for x := len(p.steps) - 1; x >= 0; x-- {
			v.evaluate(stepID(x))
		}
		if v.lastResort && !v.changed {
			v.breakCycles()
		}
	}
}

// evaluate applies the relations that step x owns, and continues with every step that has changed.
func (v *solver) evaluate(x stepID) {
	initial := v.facts(x)
	for _, r := range slices.Backward(v.before[x]) {
		first, second := v.facts(r.first), v.facts(r.second)
		v.backward(r)
		if v.facts(r.first) != first && !v.steps[r.first].pseudo {
			v.propagate(r.first)
			v.evaluate(r.first)
		}
		v.forward(r)
		if r.second != x && v.facts(r.second) != second {
			v.evaluate(r.second)
		}
	}
	s := &v.steps[x]
	if s.possible < s.atLeast {
		v.mark(x, impossible, noStep)
	}
	if s.impossible && !s.pseudo && (!initial.impossible || s.node == status.NoNode) {
		v.blockColocated(x)
	}
	if v.facts(x) != initial {
		v.propagate(x)
	}
}

// propagate evaluates the successors of x that can still change.
func (v *solver) propagate(x stepID) {
	for _, r := range slices.Backward(v.after[x]) {
		if r.effects&forwardEffects != 0 && v.facts(r.second) != (facts{true, true}) {
			v.evaluate(r.owner)
		}
	}
}

type facts struct{ needed, impossible bool }

func (v *solver) facts(x stepID) facts { return facts{v.steps[x].needed, v.steps[x].impossible} }

// awaitsFailedUnmanaged reports whether r orders the start of an inactive resource after that of a failed, unmanaged one, which will
// never start. A blocked resource is excluded, because it has no start to wait for.
func (p *planner) awaitsFailedUnmanaged(r *relation) bool {
	first, second := &p.steps[r.first], &p.steps[r.second]
	if first.verb != start || second.verb != start || first.res == status.NoRes || second.res == status.NoRes || second.pseudo {
		return false
	}
	firstRes := &p.s.Resources[first.res]
	return firstRes.Failed && !firstRes.Managed && !firstRes.Blocked && !p.s.Resources[second.res].IsActive()
}

// mark makes fact f true of step n. from is the step that caused it, or noStep.
func (v *solver) mark(n stepID, f fact, from stepID) {
	s := &v.steps[n]
	v.explain(s, f, from)
	switch {
	case f == needed && !s.needed:
		s.needed, v.changed = true, true
	case f == impossible && !s.impossible:
		if from != noStep {
			s.awaits = v.steps[from].awaits
		}
		v.markImpossible(n)
	}
}

// markImpossible makes a step impossible, and lowers the count of each milestone that counts it.
func (v *solver) markImpossible(n stepID) {
	s := &v.steps[n]
	s.impossible, v.changed = true, true
	v.cancelMigration(n, noStep) // a live migration cannot replace an impossible step
	for _, r := range v.after[n] {
		if r.effects&countedBySecond != 0 {
			v.steps[r.second].possible--
		}
	}
}

// blockColocated blocks the steps that are colocated with the impossible start or promotion n, or with a collective that n makes
// impossible. Clone instances are blocked in a last-resort pass instead, so that an equivalent order is reported as their cause.
func (v *solver) blockColocated(n stepID) {
	if s := &v.steps[n]; s.verb.up() {
		v.blockColocatedWith(n, v.reportedName(s))
	}
}

// blockColocatedWith is the recursive part of blockColocated. name is the resource to report as the cause.
func (v *solver) blockColocatedWith(n stepID, name string) {
	for _, r := range v.after[n] {
		second := &v.steps[r.second]
		switch {
		case r.effects&blocksColocated != 0 && !second.impossible && (v.cloneOf(second.res) == nil || v.s.Bundled(second.res)):
			v.blockByColocation(r.second, name)
			v.blockColocated(r.second)
		case r.effects&(countedBySecond|forcesSecondAlways) != 0 && second.pseudo && second.possible < second.atLeast && !v.steps[n].pseudo:
			v.blockColocatedWith(r.second, name)
		}
	}
}

// reportedName returns the resource to name in "colocation with": the step's group or clone, unless the step has no node.
func (v *solver) reportedName(s *step) string {
	r := &v.s.Resources[s.res]
	for s.node != status.NoNode && r.Parent != status.NoRes && v.s.Resources[r.Parent].Bundle == nil {
		r = &v.s.Resources[r.Parent]
	}
	return r.ID
}

// forward applies the effects of r that make its second step needed or impossible.
func (v *solver) forward(r *relation) {
	first := &v.steps[r.first]
	forces := r.effects&forcesSecondAlways != 0 || r.effects&forcesSecond != 0 && !v.migratesLive(first)
	if first.needed && forces && !v.skipPromotion(&v.steps[r.second]) {
		v.mark(r.second, needed, r.source())
	}
	if !first.impossible {
		return
	}
	if second := &v.steps[r.second]; r.effects&countedBySecond != 0 && second.possible < second.atLeast {
		v.mark(r.second, impossible, r.source())
	}
	if r.effects&blocksColocated != 0 && v.lastResort && first.possible < max(first.atLeast, 1) { // a one-way order blocks only the milestone
		v.blockByColocation(r.second, v.reportedName(first))
	}
	if r.effects&blocksSecond != 0 {
		if first.needed {
			v.cancelMigration(r.second, r.source())
		}
		v.mark(r.second, impossible, r.source())
		if !first.pseudo {
			v.blockColocated(r.second)
		}
	}
	if r.effects&blocksIfStuck != 0 && v.steps[r.second].needed && v.stuck(first, &v.steps[r.second]) {
		v.mark(r.second, impossible, r.source())
	}
	if second := &v.steps[r.second]; r.effects&blocksIfNeeded != 0 && first.needed && second.needed && !v.willBeFenced(second.node) {
		v.mark(r.second, impossible, r.source())
	}
	if r.effects&blocksUnlessReached != 0 && (first.needed || first.verb != demoted) { // a clone that is left alone has nothing to demote
		v.blockUnlessReached(r)
	}
}

// skipPromotion reports whether s is a promotion that must not become needed: its resource is unmanaged or cannot start.
// That is known only in a last-resort pass, so all promotions are skipped until then.
func (v *solver) skipPromotion(s *step) bool {
	if s.verb != promote || s.pseudo {
		return false
	}
	up := v.find(s.res, start, s.node)
	return !v.lastResort || !v.s.Resources[s.res].Managed || up != noStep && v.steps[up].impossible
}

// backward applies the effects of r that make its first step needed, or cancel that step's live migration.
func (v *solver) backward(r *relation) {
	second := &v.steps[r.second]
	if r.effects&forcesFirst != 0 && second.needed {
		v.mark(r.first, needed, r.second)
	}
	if r.effects&forcesFirstIfImpossible != 0 && second.impossible {
		v.mark(r.first, needed, r.second)
	}
	if r.effects&cancelsMigration != 0 && second.needed && !v.migratesLive(second) {
		blame := r.blame
		if blame == noStep {
			blame = r.second
		}
		v.cancelMigration(r.first, blame)
	}
}

// blockByColocation makes x impossible, with the colocated resource that cannot start as the reason.
func (v *solver) blockByColocation(x stepID, with string) {
	if s := &v.steps[x]; s.cause.text == "" && !s.impossible && s.cause.from == noStep {
		s.cause.text = togetherWith + with
		s.cause.with = with
	}
	v.mark(x, impossible, noStep)
}

// stuck reports whether first, an impossible stop, blocks second. Within one resource or group it always does. Across an order
// constraint it does only if the first resource is blocked, or may still run on a lost node.
func (v *solver) stuck(first, second *step) bool {
	r := &v.s.Resources[first.res]
	sameResourceOrGroup := first.res == second.res || r.Parent != status.NoRes && r.Parent == v.s.Resources[second.res].Parent
	return sameResourceOrGroup || r.Blocked || v.unproven(first.node)
}

// anyBlocked reports whether r or any of its descendants is blocked after a failure.
func (p *planner) anyBlocked(r *status.Resource) bool {
	return r.Blocked || slices.ContainsFunc(r.Children, func(c status.ResID) bool { return p.anyBlocked(&p.s.Resources[c]) })
}

// migratesLive reports whether a live migration replaces the step.
func (p *planner) migratesLive(s *step) bool {
	return s.res != status.NoRes && (s.verb == start || s.verb == stop) && p.moves[s.res].live && !p.moves[s.res].cancelled
}

// blockUnlessReached applies a one-way order whose first step is impossible. It blocks the second, unless its goal is already reached.
func (v *solver) blockUnlessReached(r *relation) {
	s := &v.steps[r.second]
	activeOn := v.s.Resources[s.res].Active
	if v.s.Resources[s.res].Kind != model.Primitive {
		activeOn = nil // a collective never counts as already started
	}
	alreadyStopped := s.verb == stop && len(activeOn) == 0
	alreadyStarted := s.verb == start && len(activeOn) == 1
	reached := alreadyStopped || alreadyStarted || s.verb == promote || s.verb == demote
	if !reached {
		v.mark(r.second, needed, r.source())
	}
	if s.needed {
		v.mark(r.second, impossible, r.source())
	}
}

var causes = [...]string{needed: "required ", impossible: "unrunnable ", interrupted: "unmigrateable "}

// explain records why f becomes true of s. The first reason from another resource wins; the resource's own steps give no text.
func (v *solver) explain(s *step, f fact, from stepID) {
	isNew := f == needed && !s.needed || f == impossible && (!s.impossible || s.cause.from != noStep)
	if from == noStep || s.cause.text != "" || !isNew {
		return
	}
	s.cause.from = from
	if !v.sameFamily(v.steps[from].res, s.res) {
		s.cause.text = v.because(f, from)
	}
}

// sameFamily reports whether two resources are one, or one is directly part of the other.
func (p *planner) sameFamily(a, b status.ResID) bool {
	return a != status.NoRes && b != status.NoRes && (a == b || p.s.Resources[a].Parent == b || p.s.Resources[b].Parent == a)
}

func (p *planner) because(f fact, from stepID) string {
	first := &p.steps[from]
	if first.res == status.NoRes {
		return causes[f] + first.task
	}
	return causes[f] + p.s.Resources[first.res].ID + " " + first.task
}
