package actions

import (
	"slices"

	"systole/crm/status"
)

// This file plans live migrations: migrate_to on the old node, migrate_from on the new one, then a stop on the old.

// planMigration decides whether a resource that moves does so live.
func (p *planner) planMigration(r *status.Resource, place status.NodeID) {
	m := &p.moves[r.Index]
	*m = move{migrateTo: none, migrateFrom: none}
	if place == status.NoNode || !r.AllowMigrate || !r.Managed || r.Failed || r.StartPending || len(r.Active) == 0 {
		return
	}
	m.from = p.s.CurrentNode(r.Index)
	resumes := r.PartialTarget != status.NoNode && r.PartialTarget == place && r.PartialSource == m.from
	strayCopies := len(r.Active) > 2 || !resumes && (len(r.Active) == 2 || r.PartialTarget != status.NoNode)
	healthy := func(n status.NodeID) bool { return responsive(&p.s.Nodes[n]) && !p.willBeFenced(n) }
	if m.from == place || strayCopies || !healthy(m.from) || !healthy(place) {
		return
	}
	// If another instance of the clone runs on the target, its stop would also stop the migrated one.
	if slices.ContainsFunc(p.alike(r), func(c *status.Resource) bool { return c != r && c.ActiveOn(place) }) {
		return
	}
	m.live = true
	m.broken = len(r.Dangling) > 0 // an old migration has to be cleaned up first
}

// migrate creates the two halves of a live migration. The stop on the old node follows; the start becomes a pseudo-action.
func (p *planner) migrate(r *status.Resource, place status.NodeID) {
	m := &p.moves[r.Index]
	if r.PartialTarget != place {
		m.migrateTo = p.ensure(r.Index, migrateTo, m.from)
		p.steps[m.migrateTo].needed, p.steps[m.migrateTo].impossible = true, m.broken
	}
	m.migrateFrom = p.ensure(r.Index, migrateFrom, place)
	p.steps[m.migrateFrom].needed, p.steps[m.migrateFrom].impossible = true, m.broken
	for _, f := range append([]status.ResID{r.Index}, r.Fillers...) {
		p.relateAll(p.all(f, probe), []id{m.migrateTo}, waits)
	}
	p.relate(m.migrateTo, m.migrateFrom, waits)
	p.relateAll([]id{m.migrateFrom}, p.all(r.Index, stop), waits)
	p.relate(m.migrateFrom, p.find(r.Index, start, place), waits)
}

// precede is like relate, but if a live migration replaces the second step, the migration also waits for the first.
func (p *planner) precede(first, second id, e effects) {
	if first == none || second == none {
		return
	}
	a, b := &p.steps[first], &p.steps[second]
	from, to := &p.moves[a.res], &p.moves[b.res]
	if a.res == b.res || !to.live || a.down() != b.down() {
		p.relate(first, second, e)
		return
	}
	var yields effects
	if e&optionalOrder != 0 { // an optional order never turns a migration into stop and start
		yields = bestEffort | optionalOrder
	}
	p.relate(first, second, e|yields)
	begins := to.migrateTo
	if begins == none {
		begins = to.migrateFrom
	}
	p.relate(first, begins, waits|unlessLive|yields)
	if a.verb == start && from.live {
		p.relate(from.migrateFrom, begins, waits|yields)
	}
}

// interrupt cancels the live migration that replaces a start or stop, so that the resource restarts. from is the cause.
func (v *solver) interrupt(replaced, from id) {
	if !v.live(&v.steps[replaced]) {
		return
	}
	r := v.steps[replaced].res
	v.moves[r].broken, v.changed = true, true
	for _, x := range v.stepsOf[r] {
		switch s := &v.steps[x]; s.verb {
		case migrateTo, migrateFrom:
			v.mark(x, impossible, none)
		case stop:
			if s.cause.text == "" && from != none {
				why := interrupted
				if v.steps[from].impossible {
					why = impossible
				}
				s.cause = cause{from: from, text: v.because(why, from)}
			}
		}
	}
}
