package placement

import (
	"slices"

	"systole/crm/planning/status"
)

// This file distributes the instances of a clone over the nodes, and moves as few running ones as possible.

// clone places the instances of a clone.
func (p *run) clone(clone status.ResID) {
	rsc := &p.s.Resources[clone]
	if rsc.Promotable {
		p.preferPromotable(clone)
	}
	for _, b := range p.asDependent[clone] {
		p.visit(b.Primary)
	}
	for _, b := range p.asPrimary[clone] {
		propagation{run: p, at: clone, soft: true}.apply(p.tables[clone], b)
	}
	p.recordAll(stageClone, clone)
	p.placeInstances(clone, slices.Clone(rsc.Children), rsc.Clone.Max, rsc.Clone.NodeMax)
	if rsc.Promotable {
		p.promote(clone)
	}
}

// recordAll records the scores of a resource and its descendants. It ignores NoRes.
func (p *run) recordAll(stage string, r status.ResID) {
	if r == status.NoRes || p.s.Resources[r].Orphan {
		return
	}
	p.record(stage, r)
	children := p.Instances[r]
	if children == nil {
		children = p.s.Resources[r].Children
	}
	for _, c := range children {
		p.recordAll(stage, c)
	}
}

// placeInstances places the instances of a clone, or the containers of a bundle: at most total, and perNode on each node.
// It first keeps running instances on their nodes, up to a fair share for each node, and then places the rest.
func (p *run) placeInstances(clone status.ResID, instances []status.ResID, total, perNode int) {
	p.contributions = map[*Bond]*contribution{}
	defer func() { p.contributions = nil }()
	m := &instancePlacer{run: p, clone: clone, total: total, perNode: perNode, taken: make([]int, len(p.s.Nodes))}
	fairShare := max(1, total/max(1, p.countAllowed(p.tables[clone]))) // the instances per node if they were spread evenly
	p.ranks[clone] = p.rank(clone, instances)
	status.MergeSort(instances, func(a, b status.ResID) int { return p.ranks[clone].compare(a, b, p.instancePriority) })
	p.Instances[clone] = instances
	for _, i := range instances {
		for _, r := range p.withMembers(i) {
			if p.s.Resources[r].Blocked && perNode == 1 {
				m.occupied = append(m.occupied, p.s.Resources[r].Active...)
			}
		}
		if p.mayStillRun(i) {
			for _, r := range p.withMembers(i) {
				p.banEverywhere(r, reason(OtherReason, "this instance may still be running on a lost node, so other instances are used instead"))
			}
			m.placeInstance(i, nil)
			m.placed++ // it counts towards the total, or clone-max could be exceeded
		}
	}
	for _, i := range instances {
		if !p.done(i) && m.mayStay(i) && m.taken[p.s.CurrentNode(i)] < fairShare {
			m.tryCurrentNode(i, p.s.CurrentNode(i))
		}
	}
	for _, i := range instances {
		switch {
		case p.done(i):
		case m.placed < total:
			m.placeInstance(i, nil)
			m.count(i)
		default:
			m.leaveOut(i)
		}
	}
	p.fullyPlaced[clone] = m.placed >= total
}

// mayStillRun reports whether an anonymous instance was on a lost node that cannot be fenced, with no proof that it has
// stopped. Such an instance cannot be moved, but another instance can start elsewhere.
func (p *run) mayStillRun(i status.ResID) bool {
	return !p.s.Resources[i].Unique && slices.ContainsFunc(p.s.Resources[i].Active, func(n status.NodeID) bool {
		return p.s.Nodes[n].Unproven && !p.s.CanFence(n)
	})
}

// withMembers returns an instance and, if it is a group, its members.
func (p *run) withMembers(i status.ResID) []status.ResID {
	return append([]status.ResID{i}, p.s.Resources[i].Children...)
}

// done reports whether the placement of an instance is final, even if it has no node.
func (p *run) done(i status.ResID) bool { return p.state[i] == placed }

// instancePlacer holds the state of one call of placeInstances.
type instancePlacer struct {
	*run
	clone          status.ResID
	total, perNode int
	placed         int             // instances that have a node so far
	taken          []int           // instances by node
	occupied       []status.NodeID // where a blocked instance may still be active, even if it gets no place
}

func (m *instancePlacer) count(i status.ResID) {
	if n := m.nodeOf(i); n != status.NoNode {
		m.taken[n]++
		m.placed++
	}
}

// mayStay reports whether an instance is running, has not failed, and is still allowed on its current node.
func (m *instancePlacer) mayStay(i status.ResID) bool {
	r, current := &m.s.Resources[i], m.s.CurrentNode(i)
	return current != status.NoNode && !r.Failed && !r.Orphan && m.allows(m.tables[m.clone], current) && m.allows(m.tables[i], current)
}

// tryCurrentNode keeps an instance on its current node, unless better nodes have room for all instances that are still to be
// placed. It places the instance on trial. If another node wins, it undoes that, excludes the node and tries again.
func (m *instancePlacer) tryCurrentNode(i status.ResID, current status.NodeID) {
	var excluded []status.NodeID
	for left := m.total - m.placed; left > 0; {
		undo := m.checkpoint(i)
		m.staying = true
		m.placeInstance(i, excluded)
		m.staying = false
		n := m.nodeOf(i)
		if n == current {
			m.count(i)
			return
		}
		undo()
		if n == status.NoNode {
			for _, c := range m.s.Resources[i].Children { // mark a group's members as final, so that they are not placed elsewhere later
				m.state[c] = placed
			}
			return
		}
		excluded = append(excluded, n)
		left -= m.perNode - m.taken[n]
	}
}

// placeInstance places an instance on a node that has room for one more and is not excluded.
func (m *instancePlacer) placeInstance(i status.ResID, excluded []status.NodeID) {
	for n := range m.s.Nodes {
		n := status.NodeID(n)
		noRoom := !m.allows(m.tables[m.clone], n) || m.taken[n] >= m.perNode
		heldByBlocked := slices.Contains(m.occupied, n) && !m.blocked(i) && !m.runsUniqueOn(i, n)
		if m.s.Resources[i].Orphan || noRoom || slices.Contains(excluded, n) || heldByBlocked {
			for _, r := range m.withMembers(i) {
				m.add(r, n, banned, reason(NoRoomForInstance, "the node cannot take another instance"))
			}
		}
	}
	m.placeTree(i)
}

// runsUniqueOn reports whether i is a unique instance that already runs on n. It may share n with a blocked instance,
// which an anonymous instance may not.
func (m *instancePlacer) runsUniqueOn(i status.ResID, n status.NodeID) bool {
	return m.isUniqueInstance(i) && m.s.Resources[i].ActiveOn(n)
}

// leaveOut gives a surplus instance no node. An unmanaged instance stays where it is.
func (m *instancePlacer) leaveOut(i status.ResID) {
	for _, r := range m.withMembers(i) {
		m.banEverywhere(r, reason(NoInstanceLeft, "all instances are in use"))
		n := status.NoNode
		if !m.Managed(r) {
			n = m.s.CurrentNode(r)
		}
		m.assign(r, n)
	}
}

// checkpoint returns a function that undoes everything that placing instance i changes.
func (p *run) checkpoint(i status.ResID) (undo func()) {
	before := map[status.ResID]table{}
	for _, r := range p.withMembers(i) {
		before[r] = slices.Clone(p.tables[r])
	}
	notes := len(p.Wishes)
	return func() {
		for r, t := range before {
			p.tables[r] = t
			p.unassign(r)
		}
		p.Wishes = p.Wishes[:notes]
	}
}

// unassign reverses [run.assign].
func (p *run) unassign(r status.ResID) {
	if n := p.Node[r]; n != status.NoNode {
		p.addLoad(r, n, -1)
		for name, v := range p.s.Resources[r].Utilization {
			p.free[n][name] += v
		}
		p.Node[r] = status.NoNode
	}
	p.state[r] = waiting
}
