package analyze

import (
	"cmp"
	"math"
	"slices"

	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
)

// This file repeats the scheduler's choice between nodes by load and utilization, so that a cached [decisionTree] can be walked
// without the scheduler. It must choose exactly as crm/planning/scheduler/placement does. Nodes appear as slots: anonymous node numbers,
// which let similar sets of resources (parts) share one tree.

// capacities holds the utilization capacity of all nodes, and the placement strategy.
type capacities struct {
	nodes []status.Node
	// measures numbers the utilization attributes, such as cpu, from 1. Measure 0 counts primitives.
	measures                           map[string]int
	width                              int // how many measures there are
	capacity                           load
	usesUtilization, balanced, minimal bool // the first is true for any placement-strategy except default
}

// load is a matrix of nodes (or slots) by measures: measure m of node n is at n*width+m.
type load []int

func newCapacities(s *status.Status) *capacities {
	strategy := cmp.Or(s.Options.Placement, "default")
	r := &capacities{nodes: s.Nodes, measures: map[string]int{}, usesUtilization: strategy != "default", balanced: strategy == "balanced", minimal: strategy == "minimal"}
	addMeasures := func(utilization map[string]int) {
		for name := range utilization {
			if r.usesUtilization && r.measures[name] == 0 {
				r.measures[name] = len(r.measures) + 1
			}
		}
	}
	for n := range s.Nodes {
		addMeasures(s.Nodes[n].Utilization)
	}
	for i := range s.Resources {
		addMeasures(s.Resources[i].Utilization)
	}
	r.width = len(r.measures) + 1
	r.capacity = r.empty()
	for n := range s.Nodes {
		r.add(r.capacity, n, s.Nodes[n].Utilization, 1)
	}
	return r
}

func (r *capacities) empty() load { return make(load, len(r.nodes)*r.width) }

// amount is how much of one measure something needs.
type amount struct{ measure, value int }

func (r *capacities) amounts(utilization map[string]int) (out []amount) {
	for name, v := range utilization {
		if r.usesUtilization {
			out = append(out, amount{r.measures[name], v})
		}
	}
	return out
}

// add adds a primitive's count and utilization, multiplied by times, to the node or slot at.
func (r *capacities) add(l load, at int, utilization map[string]int, times int) {
	l[at*r.width] += times
	for _, a := range r.amounts(utilization) {
		l[at*r.width+a.measure] += times * a.value
	}
}

// usesMore reports whether shift, the difference of two loads, increases the utilization of any node.
func (r *capacities) usesMore(shift load) bool {
	for at := 0; at < len(shift); at += r.width {
		if slices.ContainsFunc(shift[at+1:at+r.width], func(more int) bool { return more > 0 }) {
			return true
		}
	}
	return false
}

// choice is a [placement.Choice] between slots.
type choice struct {
	scores          []int32  // by slot
	current         int      // the slot of the node on which the resource runs now
	stays           bool     // the current slot wins a tie of scores
	preferred       int      // the slot with the best score, which wins if it has room; nowhere if several tie
	alone, together []amount // the utilization of the resource alone, and together with its colocated resources
}

const (
	nowhere     = -1            // as a slot
	noCandidate = math.MinInt32 // as a score
)

// choice converts a choice between nodes into one between slots.
func (r *capacities) choice(c placement.Choice, s *slotMap) *choice {
	out := &choice{scores: slices.Repeat([]int32{noCandidate}, len(r.nodes)), current: s.slot(c.Current), stays: c.Stays, preferred: nowhere,
		alone: r.amounts(c.Alone), together: r.amounts(c.Together)}
	var best []int
	most := int32(noCandidate)
	for i, n := range c.Nodes {
		out.scores[s.slots[n]], most = c.Scores[i], max(most, c.Scores[i])
	}
	for i, n := range c.Nodes {
		if c.Scores[i] == most {
			best = append(best, s.slots[n])
		}
	}
	switch {
	case len(best) == 1:
		out.preferred = best[0]
	case c.Stays && slices.Contains(best, out.current):
		out.preferred = out.current
	}
	return out
}

// loadView is the load that a part sees during its turn: the sum of the baseline's load (before, by node), a replay's
// difference from it (shift, by node), and what the turn has added so far (gained, by slot).
type loadView struct {
	*capacities
	*slotMap
	before, shift, gained load
}

func (v *loadView) used(slot, measure int) int {
	i := int(v.slotMap.nodes[slot])*v.width + measure
	return v.before[i] + v.shift[i] + v.gained[slot*v.width+measure]
}

func (v *loadView) free(slot, measure int) int {
	return v.capacity[int(v.slotMap.nodes[slot])*v.width+measure] - v.used(slot, measure)
}

func (v *loadView) fits(slot int, need []amount) bool {
	for _, a := range need {
		if a.value > v.free(slot, a.measure) {
			return false
		}
	}
	return true
}

// dependence says which changes of the load could alter a choice.
type dependence uint8

const (
	dependsOnNothing  dependence = iota
	dependsOnCapacity            // only a change that leaves a node less free capacity
	dependsOnLoad                // any change, even of the number of resources on a node
)

// decide returns the best slot with room for a primitive and its colocated resources, or else for the primitive alone.
func (v *loadView) decide(c *choice) (int, dependence) {
	if c.preferred != nowhere && v.fits(c.preferred, c.together) {
		return c.preferred, dependsOnCapacity
	}
	if slot := v.best(c, c.together, v.balanced); slot != nowhere {
		return slot, dependsOnLoad
	}
	return v.best(c, c.alone, true), dependsOnLoad
}

// best returns the best slot that fits need. It goes in node order, because "more free capacity" is not transitive.
func (v *loadView) best(c *choice, need []amount, byFreeCapacity bool) int {
	best := nowhere
	for _, slot := range v.slots {
		if c.scores[slot] != noCandidate && v.fits(slot, need) && (best == nowhere || v.better(c, slot, best, byFreeCapacity)) {
			best = slot
		}
	}
	return best
}

// better reports whether slot a beats b: by score, free capacity (if freest), resource count, current node, and name.
func (v *loadView) better(c *choice, a, b int, byFreeCapacity bool) bool {
	if c.scores[a] != c.scores[b] {
		return c.scores[a] > c.scores[b]
	}
	oneIsCurrent := a == c.current || b == c.current
	if oneIsCurrent && c.stays {
		return a == c.current
	}
	advantage := 0
	for m := 1; byFreeCapacity && m < v.width; m++ {
		advantage += cmp.Compare(v.free(a, m), v.free(b, m))
	}
	if advantage == 0 && !v.minimal {
		advantage = v.used(b, 0) - v.used(a, 0)
	}
	switch {
	case advantage != 0:
		return advantage > 0
	case oneIsCurrent && !v.minimal:
		return a == c.current
	}
	return v.capacities.nodes[v.slotMap.nodes[a]].Name < v.capacities.nodes[v.slotMap.nodes[b]].Name
}
