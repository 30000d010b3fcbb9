package placement

import (
	"cmp"
	"slices"

	"systole/crm/planning/status"
)

// ranks decide the order of a clone's instances, for placement and for ties in the promotion score.
type ranks map[status.ResID]traits

// traits are the sort keys of an instance. Smaller values come first.
type traits struct {
	// activeOn is the number of nodes on which it is active. Except for forbidden, the other keys compare only active instances.
	activeOn int
	// These describe the instance's current node. forbidden: the instance is banned there. unusable: the node cannot take
	// resources (ignored inside a bundle). outside: the node is absent from the clone's table.
	forbidden, unusable, outside bool
	failed                       bool
	// aversion is the negated score that colocated resources give its node. It is highest for a node that is offline or
	// shutting down.
	aversion int32
}

func (p *run) rank(k status.ResID, instances []status.ResID) ranks {
	all := ranks{}
	var colocated table
	for _, i := range instances {
		r := &p.s.Resources[i]
		hasFailed := func(m status.ResID) bool { return p.s.Resources[m].Failed }
		t := traits{activeOn: len(r.Active), failed: slices.ContainsFunc(p.withMembers(i), hasFailed)}
		if n := p.s.CurrentNode(i); n != status.NoNode {
			if colocated == nil {
				colocated = p.colocationScores(k)
			}
			t.forbidden, t.unusable, t.outside = p.tables[i][n] < 0, !p.usable[n] && !p.s.Nodes[n].BundleOnly, p.tables[k][n] == absent
			t.aversion = -sum(colocated[n], p.s.Nodes[n].Score)
		}
		all[i] = t
	}
	return all
}

// compare orders two instances; on a tie, the lower number comes first. The order is not transitive, because inactive instances
// tie whatever their other traits. Callers must sort with status.MergeSort, which fixes the pairs that are compared.
func (r ranks) compare(i, j status.ResID, priority func(status.ResID) int32) int {
	a, b := r[i], r[j]
	bothActive := a.activeOn > 0 && b.activeOn > 0
	if bothActive && a.activeOn != b.activeOn {
		return a.activeOn - b.activeOn
	}
	if c := cmp.Or(status.FalseFirst(a.forbidden, b.forbidden), cmp.Compare(priority(j), priority(i))); c != 0 {
		return c
	}
	if !bothActive {
		return status.FalseFirst(a.activeOn == 0, b.activeOn == 0)
	}
	return cmp.Or(status.FalseFirst(a.unusable, b.unusable), status.FalseFirst(a.outside, b.outside), status.FalseFirst(a.failed, b.failed),
		cmp.Compare(a.aversion, b.aversion), cmp.Compare(i, j))
}

// colocationScores returns, for each node, the sum of the scores of everything that is colocated with clone k.
func (p *run) colocationScores(k status.ResID) table {
	t := make(table, len(p.s.Nodes))
	for _, b := range p.asPrimary[k] {
		propagation{run: p, at: k, soft: true, forced: true}.apply(t, b)
	}
	for _, b := range p.asDependent[k] {
		propagation{run: p, at: k, forced: true, reverse: true}.apply(t, b)
	}
	return t
}
