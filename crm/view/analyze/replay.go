package analyze

import "slices"

// This file computes the effect of one resource failure without placing the whole cluster again. Example: web fails on
// node a and moves to b. Now b has one resource more than in the [baseline], so the later steps that depend on the load
// are replayed. If one of them chooses another node, its part is followed from there too.

// replay tracks how the cluster differs from a baseline after a failure.
type replay struct {
	*Planner
	baseline *baseline
	at       int           // the index of the next step
	changed  []partResult  // the parts that differ from the baseline, beginning with the failed one
	pending  []pendingStep // their remaining steps, in order
	shift    load          // the current load minus that of the baseline
	// reach is the least dependence at which shift can change a step's choice. It is onNothing if the shift is zero.
	reach dependence
}

// pendingStep is an index in baseline.steps, with the index of its part in replay.changed, or -1.
type pendingStep struct{ step, changed int }

// planFailure returns the results of the parts that a failure changes, the failed one first. The next call overwrites them.
func (p *Planner) planFailure(l *baseline, sc Scenario) ([]partResult, error) {
	n := p.indexOf[sc.Failed]
	partIndex := p.parts.partOf[n]
	own := &p.parts.all[partIndex]
	if own == p.parts.base {
		return nil, errTied
	}
	begin, err := p.startOf(partIndex, sc, l.steps[l.stepsOf[partIndex][0]].before)
	if err != nil {
		return nil, err
	}
	d := &replay{Planner: p, baseline: l, changed: p.results[:0], shift: p.parts.empty()}
	defer func() { p.results = d.changed }()
	d.diverge(partResult{partIndex, own.indexOf(n), begin.cursor})
	end := len(l.steps) - 1
	for _, r := range p.appendRanks(nil, partIndex, begin) { // the failure may have moved its turns
		t, _ := slices.BinarySearchFunc(l.steps[:end], r, func(s step, r rank) int { return l.compare(s.rank, r) })
		if err := d.advanceTo(t); err != nil {
			return nil, err
		}
		result := &d.changed[0]
		if result.cursor, _, err = result.takeTurn(l.steps[t].before, d.shift); err != nil {
			return nil, err
		}
		p.addLoad(*result, d.shift, 1)
		d.updateReach()
	}
	if len(sc.Lost) > 0 && p.parts.base == nil { // only the resource itself is asked about
		return d.changed[:1], nil
	}
	if err = d.advanceTo(end); err == nil && !l.agreeOnBase(d.changed) {
		err = errTied
	}
	return d.changed, err
}

// diverge adds a part to those that differ from the baseline, and queues its remaining steps.
func (d *replay) diverge(result partResult) {
	for _, t := range d.baseline.stepsOf[result.part] {
		if t >= d.at {
			i, _ := slices.BinarySearchFunc(d.pending, t, func(a pendingStep, t int) int { return a.step - t })
			d.pending = slices.Insert(d.pending, i, pendingStep{t, len(d.changed)})
		}
	}
	d.changed = append(d.changed, result)
}

// advanceTo replays the steps before end that are pending, or that the shift can affect.
func (d *replay) advanceTo(end int) error {
	for {
		next := pendingStep{end, -1}
		if d.reach != onNothing {
			next.step = min(end, d.baseline.steps[d.at].next[d.reach])
		}
		if len(d.pending) > 0 && d.pending[0].step < end && d.pending[0].step <= next.step {
			next, d.pending = d.pending[0], d.pending[1:]
		}
		d.at = min(next.step+1, end)
		if next.step == end {
			return nil
		}
		if err := d.replayStep(&d.baseline.steps[next.step], next.changed); err != nil {
			return err
		}
	}
}

// replayStep repeats a step with the shifted load, and updates the shift. changed is as in [pendingStep].
func (d *replay) replayStep(s *step, changed int) (err error) {
	if changed != 0 { // planFailure takes the turns of the failed part
		result := partResult{s.part, -1, s.start}
		if changed > 0 {
			result = d.changed[changed]
		}
		if result.cursor, _, err = result.takeTurn(s.before, d.shift); err != nil || result.vertex == s.end.vertex {
			return err
		}
		d.addLoad(result, d.shift, 1)
		if changed > 0 {
			d.changed[changed] = result
		} else {
			d.diverge(result)
		}
	}
	d.addLoad(partResult{s.part, -1, s.end}, d.shift, -1)
	d.updateReach()
	return nil
}

// updateReach derives reach from shift.
func (d *replay) updateReach() {
	switch {
	case d.parts.usesMore(d.shift):
		d.reach = onRoom
	case slices.ContainsFunc(d.shift, func(n int) bool { return n != 0 }):
		d.reach = onLoad
	default:
		d.reach = onNothing
	}
}
