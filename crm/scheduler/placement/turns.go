package placement

import (
	"cmp"
	"slices"

	"systole/crm/status"
)

// Turn is what decides when a top-level resource is placed.
type Turn struct {
	Resource status.ResID
	// Scores are how much it likes each node, and here its present one. They count only where capacity does.
	Scores     []int32
	here       int32
	priority   int32
	connection bool
}

// Compare tells which turn comes first: connections to remote nodes, since they decide which nodes are usable; then see byWish.
// The nodes are [Placement.Compared]. Equal turns are in the order of the configuration.
func (a *Turn) Compare(b *Turn, nodes []status.NodeID) int {
	return cmp.Or(status.FalseFirst(b.connection, a.connection), a.byWish(b, nodes))
}

// byWish compares by priority, by how much they like their present node, and then the first node about which they differ.
func (a *Turn) byWish(b *Turn, nodes []status.NodeID) int {
	c := cmp.Or(cmp.Compare(b.priority, a.priority), cmp.Compare(b.here, a.here))
	for i := 0; c == 0 && i < len(nodes); i++ {
		c = cmp.Compare(max(b.Scores[nodes[i]], banned), max(a.Scores[nodes[i]], banned))
	}
	return c
}

// turns are those of all top-level resources, in order.
func (p *run) turns() []*Turn {
	if p.packing() {
		none := make(table, len(p.s.Nodes))
		p.Compared = slices.SortedFunc(slices.Values(p.s.NodesByName), func(a, b status.NodeID) int { return p.prefer(none, status.NoNode, a, b) })
	}
	var all []*Turn
	for _, r := range p.s.Roots {
		all = append(all, p.turn(r))
	}
	slices.SortStableFunc(all, func(a, b *Turn) int { return a.byWish(b, p.Compared) })
	for _, t := range all {
		p.Order = append(p.Order, t.Resource)
	}
	slices.SortStableFunc(all, func(a, b *Turn) int { return a.Compare(b, p.Compared) })
	return all
}

// turn is that of one resource. What it depends on has a say in its scores.
func (p *run) turn(r status.ResID) *Turn {
	t := &Turn{Resource: r, here: banned, priority: p.s.Resources[r].Priority, connection: p.s.Resources[r].RemoteConnection}
	if !p.packing() {
		return t
	}
	unit := p.member(r, true) // it depends on all others
	t.Scores = slices.Clone(p.tables[unit])
	for _, b := range p.obeyed[unit] {
		pull{run: p, at: unit, back: true}.on(t.Scores, b)
	}
	if n := p.s.CurrentNode(r); n != status.NoNode {
		t.here = t.Scores[n]
	}
	return t
}
