package analyze

import "slices"

// This file computes the effect of one resource failure without placing the whole cluster again. Example: web fails on
// node a and moves to b. Now b has one resource more than in the [baseline], so the later steps that depend on the load
// are replayed. If one of them chooses another node, its part is followed from there too.

// replay is the state of that computation.
type detour struct {
	*Planner
	line    *line
	at      int    // the index of the next step
	changed []fate // the parts that differ from the baseline, beginning with the failed one
	due     []due  // their remaining steps, in order
	shift   load   // the current load minus that of the baseline
	// reach is the least dependence at which shift can change a step's choice. It is onNothing if the shift is zero.
	reach dependence
}

// pendingStep is an index in baseline.steps, with the index of its part in replay.changed, or -1.
type due struct{ step, changed int }

// planFailure returns the results of the parts that a failure changes, the failed one first. The next call overwrites them.
func (p *Planner) fail(l *line, sc Scenario) ([]fate, error) {
	n := p.number[sc.Failed]
	x := p.parts.of[n]
	own := &p.parts.all[x]
	if own == p.parts.base {
		return nil, errTied
	}
	b, err := p.begin(x, sc, l.steps[l.of[x][0]].before)
	if err != nil {
		return nil, err
	}
	d := &detour{Planner: p, line: l, changed: p.fates[:0], shift: p.parts.empty()}
	defer func() { p.fates = d.changed }()
	d.leave(fate{x, own.place(n), b.state})
	end := len(l.steps) - 1
	for _, r := range p.ranks(nil, x, b) { // the failure may have moved its turns
		t, _ := slices.BinarySearchFunc(l.steps[:end], r, func(s step, r rank) int { return l.compare(s.rank, r) })
		if err := d.goTo(t); err != nil {
			return nil, err
		}
		f := &d.changed[0]
		if f.state, _, err = f.turn(l.steps[t].before, d.shift); err != nil {
			return nil, err
		}
		p.gain(*f, d.shift, 1)
		d.measure()
	}
	if len(sc.Lost) > 0 && p.parts.base == nil { // only the resource itself is asked about
		return d.changed[:1], nil
	}
	if err = d.goTo(end); err == nil && !l.agree(d.changed) {
		err = errTied
	}
	return d.changed, err
}

// diverge adds a part to those that differ from the baseline, and queues its remaining steps.
func (d *detour) leave(f fate) {
	for _, t := range d.line.of[f.part] {
		if t >= d.at {
			i, _ := slices.BinarySearchFunc(d.due, t, func(a due, t int) int { return a.step - t })
			d.due = slices.Insert(d.due, i, due{t, len(d.changed)})
		}
	}
	d.changed = append(d.changed, f)
}

// advanceTo replays the steps before end that are pending, or that the shift can affect.
func (d *detour) goTo(end int) error {
	for {
		next := due{end, -1}
		if d.reach != onNothing {
			next.step = min(end, d.line.steps[d.at].next[d.reach])
		}
		if len(d.due) > 0 && d.due[0].step < end && d.due[0].step <= next.step {
			next, d.due = d.due[0], d.due[1:]
		}
		if d.at = min(next.step+1, end); next.step == end {
			return nil
		}
		if err := d.take(&d.line.steps[next.step], next.changed); err != nil {
			return err
		}
	}
}

// replayStep repeats a step with the shifted load, and updates the shift. changed is as in [pendingStep].
func (d *detour) take(s *step, changed int) (err error) {
	if changed != 0 { // planFailure takes the turns of the failed part
		f := fate{s.part, -1, s.start}
		if changed > 0 {
			f = d.changed[changed]
		}
		if f.state, _, err = f.turn(s.before, d.shift); err != nil || f.moment == s.end.moment {
			return err
		}
		if d.gain(f, d.shift, 1); changed > 0 {
			d.changed[changed] = f
		} else {
			d.leave(f)
		}
	}
	d.gain(fate{s.part, -1, s.end}, d.shift, -1)
	d.measure()
	return nil
}

// updateReach derives reach from shift.
func (d *detour) measure() {
	switch {
	case d.parts.fuller(d.shift):
		d.reach = onRoom
	case slices.ContainsFunc(d.shift, func(n int) bool { return n != 0 }):
		d.reach = onLoad
	default:
		d.reach = onNothing
	}
}
