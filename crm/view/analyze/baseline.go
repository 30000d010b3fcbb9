package analyze

import (
	"cmp"
	"slices"
	"strings"

	"systole/crm/scheduler/placement"
	"systole/crm/status"
)

// This file places the whole cluster after a loss of nodes, or of none, without running the scheduler on all of it. It
// sorts the turns of all parts into the scheduler's order, and lets each part walk its [decisionTree] with the load
// that the earlier turns have left. replay.go derives the effect of a resource failure from the result.

// baseline is the placement of all parts, turn by turn, when no resource has failed.
type baseline struct {
	steps    []step          // ends with a sentinel that has no turn
	stepsOf  [][]int         // by part, the indexes of its steps
	last     []partResult    // by part, its final result
	compared []status.NodeID // see [placement.Turn.Compare]
}

// step is one turn in a baseline.
type step struct {
	rank
	before     load   // the load of all nodes when the turn begins
	start, end cursor // the part's position in its tree before and after the turn
	// next[d] is the index of the first step, from this one on, whose dependence is at least d. A replay skips to it.
	next [onLoad + 1]int
}

// rank is the key by which turns are sorted: the scheduler's own order, and then the order in the configuration.
type rank struct {
	*placement.Turn
	part   int
	listed status.ResID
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
	if l := p.baselines[key]; l != nil {
		return l, nil
	}
	l, err := p.orderSteps(Scenario{Lost: lost})
	if err != nil {
		return nil, err
	}
	keep := len(lost) < 2 // only these baselines are needed again, for resource failures
	sum, none := p.parts.empty(), p.parts.empty()
	var open [onLoad + 1]int // by dependence, the first step whose next field is not set yet
	for t := range l.steps {
		s, depends := &l.steps[t], onLoad
		if keep {
			s.before = slices.Clone(sum)
		}
		if s.Turn != nil {
			result := &l.last[s.part]
			if s.end, depends, err = result.takeTurn(sum, none); err != nil {
				return nil, err
			}
			s.start, result.cursor, l.stepsOf[s.part] = result.cursor, s.end, append(l.stepsOf[s.part], t)
			p.addLoad(*result, sum, 1)
		}
		for d := onRoom; d <= depends; d++ {
			for ; open[d] <= t; open[d]++ {
				l.steps[open[d]].next[d] = t
			}
		}
	}
	if !l.agreeOnBase(l.last) {
		return nil, errTied
	}
	if keep {
		p.baselines[key] = l
	}
	return l, nil
}

// orderSteps returns a baseline whose steps are sorted, but not taken yet.
func (p *Planner) orderSteps(sc Scenario) (*baseline, error) {
	l := &baseline{stepsOf: make([][]int, len(p.parts.all)), last: make([]partResult, len(p.parts.all))}
	if p.parts.packing {
		s, err := p.unpack(nil, sc)
		if err != nil {
			return nil, err
		}
		l.compared = placement.Place(s, placement.Options{}).Compared
	}
	ranks, none := make([]rank, 0, len(l.last)), p.parts.empty()
	for x := range l.last {
		b, err := p.startOf(x, sc, none)
		if err != nil {
			return nil, err
		}
		l.last[x], ranks = partResult{x, -1, b.cursor}, p.appendRanks(ranks, x, b)
	}
	slices.SortFunc(ranks, l.compare)
	l.steps = make([]step, len(ranks)+1)
	for t, r := range ranks {
		l.steps[t].rank = r
	}
	return l, nil
}

// appendRanks appends the ranks of the turns of part x.
func (p *Planner) appendRanks(to []rank, x int, b start) []rank {
	for i, t := range b.turns {
		to = append(to, rank{&b.turns[i].Turn, x, p.parts.all[x].tops[t.top]})
	}
	return to
}

// agreeOnBase reports whether the same resources of the base run in these results as in the baseline.
func (l *baseline) agreeOnBase(results []partResult) bool {
	return !slices.ContainsFunc(results, func(f partResult) bool { return !slices.Equal(f.base, l.last[0].base) })
}

// addLoad adds to a load (sign 1), or subtracts from it (sign -1), what a part's last turn has put on each node.
func (p *Planner) addLoad(result partResult, to load, sign int) {
	own, width := &p.parts.all[result.part], p.parts.width
	if own.long == nil {
		gained := result.parent.gained
		for slot, n := range result.nodes {
			for m := 0; m < width && gained[slot*width] != 0; m++ {
				to[int(n)*width+m] += sign * gained[slot*width+m]
			}
		}
		return
	}
	from := 0
	for i, end := range own.rangeEnds(result.failed) {
		if slot := result.assigned[i]; slot != nowhere {
			to[int(result.nodes[slot])*width] += sign * (end - from)
		}
		from = end
	}
}
