package placement

import "systole/crm/planning/status"

// Others stands for resources that share the cluster but were left out of the status. Package crm/view/analyze uses it to
// plan a few resources at a time. Only Others knows how full the nodes are, so it makes every choice that depends on load.
type Others interface {
	// Turn is called before each top-level resource is placed.
	Turn(Turn)
	// Choose returns the node that a placement of the whole cluster would pick, or NoNode.
	Choose(Choice) status.NodeID
	// Count is called when a primitive gets a node (1), or gives it back (-1).
	Count(r status.ResID, n status.NodeID, more int)
	// Unsure is called when the result may be wrong, because it depends on the omitted resources in ways that Choose does not
	// cover.
	Unsure()
}

// Choice is what remains to be decided for a primitive when its scores are known.
type Choice struct {
	// Nodes are the candidates, and Scores what each is worth.
	Nodes   []status.NodeID
	Scores  []int32
	Current status.NodeID // the node on which the primitive runs now
	Stays   bool          // Current wins against all nodes with the same score
	// Alone is the primitive's utilization; Together adds that of its colocated resources. Both are empty if capacity does not
	// count.
	Alone, Together map[string]int
}

func (p *run) choice(r status.ResID, nodes []status.NodeID) Choice {
	c := Choice{Nodes: nodes, Current: p.s.CurrentNode(r)}
	for _, n := range nodes {
		c.Scores = append(c.Scores, p.effectiveScore(p.tables[r], n))
	}
	return c
}

// askForRoom lets Options.Others pick a node with enough capacity. Full nodes are not banned in the table of r.
func (p *run) askForRoom(r status.ResID, need map[string]int) status.NodeID {
	c := p.choice(r, p.candidates(r, func(n status.NodeID) bool { return p.allows(p.tables[r], n) }))
	c.Stays, c.Alone, c.Together = p.prefersCurrent(r), p.s.Resources[r].Utilization, need
	p.chosenByOthers[r] = true
	return p.options.Others.Choose(c)
}
