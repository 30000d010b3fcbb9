package actions

import (
	"slices"

	"systole/crm/planning/status"
)

// This file plans live migrations: migrate_to on the old node, migrate_from on the new one, then a stop on the old.

// planMigration decides whether a resource that moves does so live.
func (p *planner) planMigration(r *status.Resource, target status.NodeID) {
	m := &p.moves[r.Index]
	*m = move{migrateTo: noStep, migrateFrom: noStep}
	if target == status.NoNode || !r.AllowMigrate || !r.Managed || r.Failed || r.StartPending || len(r.Active) == 0 {
		return
	}
	m.from = p.s.CurrentNode(r.Index)
	resumesMigration := r.PartialTarget != status.NoNode && r.PartialTarget == target && r.PartialSource == m.from
	strayCopies := len(r.Active) > 2 || !resumesMigration && (len(r.Active) == 2 || r.PartialTarget != status.NoNode)
	healthy := func(n status.NodeID) bool { return responsive(&p.s.Nodes[n]) && !p.willBeFenced(n) }
	if m.from == target || strayCopies || !healthy(m.from) || !healthy(target) {
		return
	}
	// If another instance of the clone runs on the target, its stop would also stop the migrated one.
	if slices.ContainsFunc(p.anonymousCopies(r), func(c *status.Resource) bool { return c != r && c.ActiveOn(target) }) {
		return
	}
	m.live = true
	m.cancelled = len(r.Dangling) > 0 // an old migration has to be cleaned up first
}

// migrate creates the two halves of a live migration. The stop on the old node follows; the start becomes a pseudo-action.
func (p *planner) migrate(r *status.Resource, target status.NodeID) {
	m := &p.moves[r.Index]
	if r.PartialTarget != target { // otherwise migrate_to has already run in an earlier transition
		m.migrateTo = p.ensure(r.Index, migrateTo, m.from)
		p.steps[m.migrateTo].needed, p.steps[m.migrateTo].impossible = true, m.cancelled
	}
	m.migrateFrom = p.ensure(r.Index, migrateFrom, target)
	p.steps[m.migrateFrom].needed, p.steps[m.migrateFrom].impossible = true, m.cancelled
	for _, f := range append([]status.ResID{r.Index}, r.Fillers...) {
		p.relateAll(p.findAll(f, probe), []stepID{m.migrateTo}, secondWaits)
	}
	p.relate(m.migrateTo, m.migrateFrom, secondWaits)
	p.relateAll([]stepID{m.migrateFrom}, p.findAll(r.Index, stop), secondWaits)
	p.relate(m.migrateFrom, p.find(r.Index, start, target), secondWaits)
}

// relateWithMigration is like relate, but if a live migration replaces the second step, the migration also waits for the first.
func (p *planner) relateWithMigration(first, second stepID, e effects) {
	if first == noStep || second == noStep {
		return
	}
	a, b := &p.steps[first], &p.steps[second]
	from, to := &p.moves[a.res], &p.moves[b.res]
	if a.res == b.res || !to.live || a.down() != b.down() {
		p.relate(first, second, e)
		return
	}
	var weakness effects
	if e&optionalOrder != 0 { // an optional order never turns a migration into stop and start
		weakness = bestEffort | optionalOrder
	}
	p.relate(first, second, e|weakness)
	begins := to.migrateTo
	if begins == noStep { // an unfinished migration resumes with its second half
		begins = to.migrateFrom
	}
	p.relate(first, begins, secondWaits|unlessFirstMigrates|weakness)
	if a.verb == start && from.live { // both resources migrate: the first must arrive before the second leaves
		p.relate(from.migrateFrom, begins, secondWaits|weakness)
	}
}

// cancelMigration cancels the live migration that replaces a start or stop, so that the resource restarts. from is the cause.
func (v *solver) cancelMigration(replaced, from stepID) {
	if !v.migratesLive(&v.steps[replaced]) {
		return
	}
	r := v.steps[replaced].res
	v.moves[r].cancelled, v.changed = true, true
	for _, x := range v.stepsOf[r] {
		switch s := &v.steps[x]; s.verb {
		case migrateTo, migrateFrom:
			v.mark(x, impossible, noStep)
		case stop:
			if s.cause.text == "" && from != noStep {
				why := interrupted
				if v.steps[from].impossible {
					why = impossible
				}
				s.cause = cause{from: from, text: v.because(why, from)}
			}
		}
	}
}
