package placement

import (
	"cmp"
	"slices"

	"systole/crm/status"
)

// ranks say which instances of a clone come first, when they choose their nodes and when claims for promotion are equal.
type ranks map[status.ResID]traits

// traits are what tells the instances of a clone apart: an instance with smaller ones comes first.
type traits struct {
	// activeOn is on how many nodes it is active; the rest counts for active instances only, but for forbidden.
	activeOn int
	// forbidden, unusable and outside tell of its node that it is banned there, that the node takes nothing (which does not count
	// inside a bundle), and that it is not in the clone's table.
	forbidden, unusable, outside bool
	failed                       bool
	// push is how much all that is colocated with the clone is against its node. Most speaks against one that is gone or leaves.
	push int32
}

// rank finds the traits of a clone's instances.
func (p *run) rank(k status.ResID, instances []status.ResID) ranks {
	all := ranks{}
	var strengths table
	for _, i := range instances {
		r := &p.s.Resources[i]
		t := traits{activeOn: len(r.Active), failed: slices.ContainsFunc(p.parts(i), func(m status.ResID) bool { return p.s.Resources[m].Failed })}
		if n := p.s.CurrentNode(i); n != status.NoNode {
			if strengths == nil {
				strengths = p.strengths(k)
			}
			t.forbidden, t.unusable, t.outside = p.tables[i][n] < 0, !p.usable[n] && !p.s.Nodes[n].BundleOnly, p.tables[k][n] == absent
			t.push = -sum(strengths[n], p.s.Nodes[n].Score)
		}
		all[i] = t
	}
	return all
}

// compare puts instances into order, of equals the lowest number first. The order is not always consistent: inactive instances are all
// equal, whatever else tells them apart. So it matters which are compared, and status.MergeSort says which.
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
		cmp.Compare(a.push, b.push), cmp.Compare(i, j))
}

// strengths is how much all that is colocated with a clone pulls at each node.
func (p *run) strengths(k status.ResID) table {
	t := make(table, len(p.s.Nodes))
	for _, b := range p.pulling[k] {
		pull{run: p, at: k, soft: true, loud: true}.on(t, b)
	}
	for _, b := range p.obeyed[k] {
		pull{run: p, at: k, loud: true, back: true}.on(t, b)
	}
	return t
}
