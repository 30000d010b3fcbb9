package analyze

import (
	"cmp"
	"slices"
	"strings"

	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
)

// This file computes the baseline: the placement of the whole cluster after some nodes (or none) are lost. The cluster is divided
// into parts, independent sets of resources. In a turn, the scheduler places one top-level resource. The turns of all parts are
// sorted into the scheduler's order, and each is looked up in its part's cached [decisionTree], with the node load that earlier
// turns have left.

// baseline is the placement of all parts, turn by turn, when no resource has failed.
type baseline struct {
	steps    []step          // ends with a sentinel that has no turn
	stepsOf  [][]int         // by part, the indexes of its steps
	last     []partResult    // by part, its final result
	compared []status.NodeID // the nodes whose scores decide the order of turns; see [placement.Turn.Compare]
}

// step is one turn in a baseline.
type step struct {
	rank
	before     load   // the load of all nodes when the turn begins
	start, end cursor // the part's position in its tree before and after the turn
	// next[d] is the index of the first step, from this one on, whose [dependence] on the load is at least d. See replay.go.
	next [dependsOnLoad + 1]int
}

// rank is the key by which turns are sorted: the scheduler's own order, and then the order in the configuration.
type rank struct {
	*placement.Turn
	part   int          // the index in partition.all
	listed status.ResID // the top-level resource; resource IDs follow the order of the configuration
}

func (l *baseline) compare(a, b rank) int {
	if a.Turn == b.Turn {
		return cmp.Compare(a.listed, b.listed)
	}
	return cmp.Or(a.Compare(b.Turn, l.compared), cmp.Compare(a.listed, b.listed))
}

// baseline computes the placement after a loss of nodes, or returns it from the cache.
func (p *Planner) baseline(lost []string) (*baseline, error) {
	key := strings.Join(lost, " ")
	if cached := p.baselines[key]; cached != nil {
		return cached, nil
	}
	baseline, err := p.orderSteps(Scenario{Lost: lost})
	if err != nil {
		return nil, err
	}
	reusable := len(lost) < 2 // only these baselines are needed again, for resource failures
	total, noShift := p.parts.empty(), p.parts.empty()
	var firstUnlinked [dependsOnLoad + 1]int // by dependence, the first step whose next field is not set yet
	for t := range baseline.steps {
		s, depends := &baseline.steps[t], dependsOnLoad
		if reusable {
			s.before = slices.Clone(total)
		}
		if s.Turn != nil {
			result := &baseline.last[s.part]
			if s.end, depends, err = result.takeTurn(total, noShift); err != nil {
				return nil, err
			}
			s.start, result.cursor = result.cursor, s.end
			baseline.stepsOf[s.part] = append(baseline.stepsOf[s.part], t)
			p.addLoad(*result, total, 1)
		}
		for d := dependsOnCapacity; d <= depends; d++ { // make step t the next of all earlier steps that have none yet
			for ; firstUnlinked[d] <= t; firstUnlinked[d]++ {
				baseline.steps[firstUnlinked[d]].next[d] = t
			}
		}
	}
	if !baseline.sameBaseState(baseline.last) {
		return nil, errNotIndependent
	}
	if reusable {
		p.baselines[key] = baseline
	}
	return baseline, nil
}

// orderSteps returns a baseline whose steps are sorted, but not taken yet.
func (p *Planner) orderSteps(sc Scenario) (*baseline, error) {
	l := &baseline{stepsOf: make([][]int, len(p.parts.all)), last: make([]partResult, len(p.parts.all))}
	if p.parts.usesUtilization {
		s, err := p.unpack(nil, sc)
		if err != nil {
			return nil, err
		}
		l.compared = placement.Place(s, placement.Options{}).Compared
	}
	ranks, noLoad := make([]rank, 0, len(l.last)), p.parts.empty()
	for x := range l.last {
		begin, err := p.startOf(x, sc, noLoad)
		if err != nil {
			return nil, err
		}
		l.last[x] = partResult{part: x, failed: -1, cursor: begin.cursor}
		ranks = p.appendRanks(ranks, x, begin)
	}
	slices.SortFunc(ranks, l.compare)
	l.steps = make([]step, len(ranks)+1)
	for t, r := range ranks {
		l.steps[t].rank = r
	}
	return l, nil
}

// appendRanks appends the ranks of the turns of part x.
func (p *Planner) appendRanks(to []rank, x int, begin start) []rank {
	for i, t := range begin.turns {
		to = append(to, rank{&begin.turns[i].Turn, x, p.parts.all[x].tops[t.top]})
	}
	return to
}

// sameBaseState reports whether the results agree with the baseline on which remote connections and unfencing devices run.
func (l *baseline) sameBaseState(results []partResult) bool {
	return !slices.ContainsFunc(results, func(f partResult) bool { return !slices.Equal(f.base, l.last[0].base) })
}

// addLoad adds to a load (sign 1), or subtracts from it (sign -1), what a part's last turn has put on each node.
func (p *Planner) addLoad(result partResult, to load, sign int) {
	part, width := &p.parts.all[result.part], p.parts.width
	if part.long == nil {
		gained := result.parent.gained // the vertex before the cursor holds the load of the finished turn
		for slot, n := range result.nodes {
			for m := 0; m < width && gained[slot*width] != 0; m++ { // measure 0 counts primitives: skip nodes that got none
				to[int(n)*width+m] += sign * gained[slot*width+m]
			}
		}
		return
	}
	from := 0 // a long group is scheduled with a few members, each of which stands for a range of members
	for i, end := range part.rangeEnds(result.failed) {
		if slot := result.assigned[i]; slot != nowhere {
			to[int(result.nodes[slot])*width] += sign * (end - from)
		}
		from = end
	}
}
