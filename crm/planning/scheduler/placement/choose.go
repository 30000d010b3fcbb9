package placement

import (
	"cmp"
	"slices"
	"strings"

	"systole/crm/planning/status"
)

// choose assigns a node to a primitive. It first places the resources that r depends on and applies those colocations, and
// adds the node preferences of the resources that depend on r. The node with the best score then wins.
func (p *run) choose(r status.ResID) {
	for _, mandatory := range []bool{true, false} {
		for _, b := range p.asDependent[r] {
			if b.mandatory() == mandatory {
				p.place(b.Primary)
				p.applyColocation(r, b)
			}
		}
		for _, b := range p.asPrimary[r] {
			if b.mandatory() == mandatory {
				p.applyDependent(r, p.tables[r], b)
			}
		}
	}
	rsc := &p.s.Resources[r]
	if rsc.NextRole == status.RoleStopped {
		p.banEverywhere(r, mustStop(rsc))
	}
	p.record(stagePrimitive, r)
	switch {
	case !p.Managed(r):
		p.assign(r, p.s.CurrentNode(r))
		p.chosen[r] = 0 // an unmanaged resource stays where it is, whatever its score
	case p.s.Options.StopAll:
		p.assign(r, status.NoNode)
	default:
		p.assign(r, p.bestWithCapacity(r))
	}
}

// banEverywhere bans a primitive from all nodes, even those that were absent from its table.
func (p *run) banEverywhere(r status.ResID, source Reason) {
	for n := range p.tables[r] {
		p.tables[r][n] = banned
		p.note(r, status.NodeID(n), banned, source)
	}
}

// assign records the node of a primitive (or NoNode), and updates the node's load and free capacity.
func (p *run) assign(r status.ResID, n status.NodeID) {
	p.state[r] = placed
	p.Node[r] = n
	if n != status.NoNode {
		p.chosen[r] = p.tables[r][n]
		p.addLoad(r, n, 1)
		p.consumeCapacity(r, n)
	}
	if p.s.Resources[r].RemoteConnection {
		p.updateRemoteNode(r, n != status.NoNode)
	}
}

func (p *run) addLoad(r status.ResID, n status.NodeID, more int) {
	p.load[n] += int32(more)
	if p.options.Others != nil {
		p.options.Others.Count(r, n, more)
	}
}

// updateRemoteNode marks the node behind connection r as usable or not, for the resources that are placed later. A node
// that is unclean only because its connection is down counts as usable. A failed, unmanaged guest does not.
func (p *run) updateRemoteNode(r status.ResID, placed bool) {
	if c := p.s.Resources[r].Container; c != status.NoRes && p.s.Resources[c].Failed && !p.Managed(c) {
		placed = false
	}
	for i := range p.s.Nodes {
		if n := &p.s.Nodes[i]; n.Connection == r && !n.BundleOnly {
			p.usable[i] = placed && !refusesResources(n) && (!n.Unclean || p.s.Resources[r].Role == status.RoleStopped)
		}
	}
}

// best returns the preferred node for a primitive, or NoNode if no node can take it.
func (p *run) best(r status.ResID) status.NodeID {
	t, current, stays := p.tables[r], p.s.CurrentNode(r), p.prefersCurrent(r)
	n := p.bestOf(r, func(n status.NodeID) bool { return p.allows(t, n) && (!stays || n == current || t[n] > t[current]) })
	if n == status.NoNode && p.s.HaveRemotes { // fall back on a guest node, which may still come up
		n = p.bestOf(r, func(status.NodeID) bool { return true })
		if n != status.NoNode && (t[n] < 0 || p.s.Nodes[n].Kind != status.Guest) {
			n = status.NoNode
		}
	}
	return n
}

// prefersCurrent reports whether a primitive keeps its current node on equal scores, whatever the load and even without stickiness.
func (p *run) prefersCurrent(r status.ResID) bool {
	t, current := p.tables[r], p.s.CurrentNode(r)
	return current != status.NoNode && p.allows(t, current) && (p.staying || t[current] > 0 && !p.isUniqueInstance(r))
}

// bestOf returns the best node that candidate accepts, or NoNode. If Options.Others is set, it breaks ties in the score.
func (p *run) bestOf(r status.ResID, candidate func(status.NodeID) bool) status.NodeID {
	t, current, nodes := p.tables[r], p.s.CurrentNode(r), p.candidates(r, candidate)
	if len(nodes) == 0 {
		return status.NoNode
	}
	best := slices.MinFunc(nodes, func(a, b status.NodeID) int { return p.compareNodes(t, current, a, b) })
	if p.options.Others == nil {
		return best
	}
	equal := slices.DeleteFunc(nodes, func(n status.NodeID) bool { return p.effectiveScore(t, n) != p.effectiveScore(t, best) })
	if len(equal) == 1 {
		return best
	}
	return p.options.Others.Choose(p.choice(r, equal))
}

// candidates returns the nodes in a primitive's table that the filter accepts.
func (p *run) candidates(r status.ResID, filter func(status.NodeID) bool) (nodes []status.NodeID) {
	for n, points := range p.tables[r] {
		if points != absent && filter(status.NodeID(n)) {
			nodes = append(nodes, status.NodeID(n))
		}
	}
	return nodes
}

func (p *run) isUniqueInstance(r status.ResID) bool {
	return p.s.Resources[r].Instance != "" && p.s.Resources[r].Unique
}

// allows reports whether node n is usable and has no negative score in t.
func (p *run) allows(t table, n status.NodeID) bool { return p.usable[n] && t[n] >= 0 }

// compareNodes sorts the better node first: higher score, more free capacity, fewer primitives, the current node, then by name.
func (p *run) compareNodes(t table, current, a, b status.NodeID) int {
	strategy := p.s.Options.Placement
	c := cmp.Compare(p.effectiveScore(t, b), p.effectiveScore(t, a))
	if c == 0 && (strategy == "balanced" || p.noNodeFitsAll) {
		c = p.compareFree(b, a)
	}
	if c == 0 && strategy != "minimal" {
		c = cmp.Or(cmp.Compare(p.load[a], p.load[b]), status.FalseFirst(b == current, a == current))
	}
	if c == 0 {
		c = strings.Compare(p.s.Nodes[a].Name, p.s.Nodes[b].Name)
	}
	return c
}

// effectiveScore returns the score of n in t, or -INFINITY if the node is unusable or absent.
func (p *run) effectiveScore(t table, n status.NodeID) int32 {
	if !p.usable[n] || t[n] == absent {
		return banned
	}
	return t[n]
}

func (p *run) countAllowed(t table) (count int) {
	for n := range t {
		if p.allows(t, status.NodeID(n)) {
			count++
		}
	}
	return count
}
