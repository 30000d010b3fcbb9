package analyze

import "slices"

// This file computes the effect of one resource failure without placing the whole cluster again. It starts from the [baseline],
// the sequence of placement steps without the failure. Example: web fails on node a and moves to b. Now b has one resource more,
// so the later steps that depend on the load are repeated. If one of them now chooses another node, the remaining steps of its
// part (its independent set of resources) are repeated too.

// replay tracks how the cluster differs from a baseline after a failure.
type replay struct {
	*Planner
	baseline *baseline
	at       int           // the index of the next step
	changed  []partResult  // the parts that differ from the baseline, beginning with the failed one
	pending  []pendingStep // their remaining steps, in order
	shift    load          // the current load minus that of the baseline
	// minDependence selects the steps that shift can affect: those with at least this dependence. dependsOnNothing selects none.
	minDependence dependence
}

// pendingStep is a step to repeat. step indexes baseline.steps; changed indexes replay.changed, or is -1 for an unchanged part.
type pendingStep struct{ step, changed int }

// planFailure returns the results of the parts that a failure changes, the failed one first. The next call overwrites them.
func (p *Planner) planFailure(baseline *baseline, sc Scenario) ([]partResult, error) {
	n := p.indexOf[sc.Failed]
	partIndex := p.parts.partOf[n]
	failedPart := &p.parts.all[partIndex]
	if failedPart == p.parts.base { // a failed remote connection or unfencing device affects all parts
		return nil, errNotIndependent
	}
	begin, err := p.startOf(partIndex, sc, baseline.steps[baseline.stepsOf[partIndex][0]].before)
	if err != nil {
		return nil, err
	}
	d := &replay{Planner: p, baseline: baseline, changed: p.results[:0], shift: p.parts.empty()}
	defer func() { p.results = d.changed }()
	d.diverge(partResult{partIndex, failedPart.indexOf(n), begin.cursor})
	end := len(baseline.steps) - 1
	for _, r := range p.appendRanks(nil, partIndex, begin) { // the failure may have changed when the part is placed
		t, _ := slices.BinarySearchFunc(baseline.steps[:end], r, func(s step, r rank) int { return baseline.compare(s.rank, r) })
		if err := d.advanceTo(t); err != nil {
			return nil, err
		}
		result := &d.changed[0]
		if result.cursor, _, err = result.takeTurn(baseline.steps[t].before, d.shift); err != nil {
			return nil, err
		}
		p.addLoad(*result, d.shift, 1)
		d.updateMinDependence()
	}
	if len(sc.Lost) > 0 && p.parts.base == nil { // for a failure plus a node loss, the caller needs only the failed part
		return d.changed[:1], nil
	}
	err = d.advanceTo(end)
	if err == nil && !baseline.sameBaseState(d.changed) {
		err = errNotIndependent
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

// advanceTo repeats the steps before end that belong to a changed part, or that the shifted load can affect.
func (d *replay) advanceTo(end int) error {
	for {
		next := pendingStep{end, -1} // find the earliest step that must be repeated; end means that there is none
		if d.minDependence != dependsOnNothing {
			next.step = min(end, d.baseline.steps[d.at].next[d.minDependence])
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
	if changed != 0 { // index 0 is the part with the failure, whose turns planFailure takes itself
		result := partResult{s.part, -1, s.start}
		if changed > 0 {
			result = d.changed[changed]
		}
		result.cursor, _, err = result.takeTurn(s.before, d.shift)
		if err != nil || result.vertex == s.end.vertex { // the same vertex means the same choice as in the baseline
			return err
		}
		d.addLoad(result, d.shift, 1)
		if changed > 0 {
			d.changed[changed] = result
		} else {
			d.diverge(result)
		}
	}
	d.addLoad(partResult{s.part, -1, s.end}, d.shift, -1) // take back the load that this step added in the baseline
	d.updateMinDependence()
	return nil
}

func (d *replay) updateMinDependence() {
	switch {
	case d.parts.usesMore(d.shift):
		d.minDependence = dependsOnCapacity
	case slices.ContainsFunc(d.shift, func(n int) bool { return n != 0 }):
		d.minDependence = dependsOnLoad
	default:
		d.minDependence = dependsOnNothing
	}
}
