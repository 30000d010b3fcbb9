package placement

import (
	"cmp"
	"slices"

	"systole/crm/planning/status"
)

// Turn holds the sort keys that decide in which order the top-level resources are placed.
type Turn struct {
	Resource status.ResID
	// Scores are the resource's node scores, and currentScore that of its current node. They are set only if utilization counts.
	Scores       []int32
	currentScore int32
	priority     int32
	connection   bool
}

// Compare orders two turns. Connections to remote nodes come first, since they decide which nodes are usable; then byScore
// applies. nodes must be [Placement.Compared]. Equal turns keep the order of the configuration.
func (a *Turn) Compare(b *Turn, nodes []status.NodeID) int {
	return cmp.Or(status.FalseFirst(b.connection, a.connection), a.byScore(b, nodes))
}

// byScore compares by priority, then by the score of the current node, then by the first node on which the scores differ.
func (a *Turn) byScore(b *Turn, nodes []status.NodeID) int {
	c := cmp.Or(cmp.Compare(b.priority, a.priority), cmp.Compare(b.currentScore, a.currentScore))
	for i := 0; c == 0 && i < len(nodes); i++ {
		c = cmp.Compare(max(b.Scores[nodes[i]], banned), max(a.Scores[nodes[i]], banned))
	}
	return c
}

// turns returns the top-level resources in the order of placement.
func (p *run) turns() []*Turn {
	if p.usesUtilization() {
		zeroScores := make(table, len(p.s.Nodes))
		compare := func(a, b status.NodeID) int { return p.compareNodes(zeroScores, status.NoNode, a, b) }
		p.Compared = slices.SortedFunc(slices.Values(p.s.NodesByName), compare)
	}
	var all []*Turn
	for _, r := range p.s.Roots {
		all = append(all, p.turn(r))
	}
	slices.SortStableFunc(all, func(a, b *Turn) int { return a.byScore(b, p.Compared) })
	for _, t := range all {
		p.Order = append(p.Order, t.Resource)
	}
	slices.SortStableFunc(all, func(a, b *Turn) int { return a.Compare(b, p.Compared) })
	return all
}

// turn computes the sort keys of r. Its scores include those of the resources that it depends on.
func (p *run) turn(r status.ResID) *Turn {
	t := &Turn{Resource: r, currentScore: banned, priority: p.s.Resources[r].Priority, connection: p.s.Resources[r].RemoteConnection}
	if !p.usesUtilization() {
		return t
	}
	last := p.groupEnd(r, true) // the last member of a group depends on all the others
	t.Scores = slices.Clone(p.tables[last])
	for _, b := range p.asDependent[last] {
		propagation{run: p, at: last, reverse: true}.apply(t.Scores, b)
	}
	if n := p.s.CurrentNode(r); n != status.NoNode {
		t.currentScore = t.Scores[n]
	}
	return t
}
