package placement

import (
	"cmp"
	"slices"

	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/planning/status"
)

// This file chooses which instances of a promotable clone, such as a replicated database, get the Promoted role.

// preferPromotable adds positive promotion scores to the instances' node scores, so that they run where they can be promoted.
func (p *run) preferPromotable(clone status.ResID) {
	for _, i := range p.s.Resources[clone].Children {
		for n := range p.s.Nodes {
			if v, ok := p.agentScore(clone, i, status.NodeID(n)); ok && v > 0 && p.usable[n] {
				p.add(i, status.NodeID(n), v, reason(ByPromotionScore, "promotion score"))
			}
		}
	}
}

// agentScore returns the promotion score (master-NAME) that the agent has set for instance i of a clone on node n. A
// group's score is the sum of its members'. ok is false if none applies.
func (p *run) agentScore(clone, i status.ResID, n status.NodeID) (points int32, ok bool) {
	r := &p.s.Resources[i]
	if r.Kind == model.Group {
		for _, m := range r.Children {
			if v, isSet := p.agentScore(clone, m, n); isSet {
				points, ok = sum(points, v), true
			}
		}
		return points, ok
	}
	if p.tables[i][n] < 0 {
		return 0, false
	}
	attrNode := n // the node that holds the attribute
	if p.s.Nodes[n].BundleOnly && p.s.Resources[p.outermost(i)].Meta["container-attribute-target"] == "host" {
		if attrNode = p.hostNode(n); attrNode == status.NoNode {
			return 0, false
		}
	}
	attrs := p.s.Nodes[attrNode].Attributes
	text, ok := attrs["master-"+r.HistoryName()]
	if !ok && !r.Unique { // it has no history yet
		text, ok = attrs["master-"+r.BaseID]
	}
	elsewhere := r.Known != nil && !r.ActiveOn(n) && !r.Known.Has(n) // the attribute may be another instance's
	if !ok || elsewhere && (r.Unique || !p.s.Resources[clone].Known.Has(n) || p.othersActive(clone, i, n)) {
		return 0, false
	}
	v, err := score.Parse(text)
	return int32(v), err == nil
}

// hostNode returns the node that runs the container, if n is a bundle's guest node. For any other node it returns n.
func (p *run) hostNode(n status.NodeID) status.NodeID {
	if n != status.NoNode && p.s.Nodes[n].BundleOnly {
		return p.Node[p.s.Resources[p.s.Nodes[n].Connection].Container]
	}
	return n
}

func (p *run) othersActive(clone, i status.ResID, n status.NodeID) bool {
	for _, o := range p.s.Resources[clone].Children {
		if o != i && !slices.Contains(p.s.Resources[o].Children, i) && p.s.Resources[p.firstMember(o)].ActiveOn(n) {
			return true
		}
	}
	return false
}

// instancePriority returns the priority for placing an instance: its own or its best promotion score, whichever is higher.
func (p *run) instancePriority(i status.ResID) int32 {
	r := &p.s.Resources[i]
	best := r.Priority
	if clone := r.Parent; clone != status.NoRes && p.s.Resources[clone].Promotable {
		for n := range p.s.Nodes {
			if v, ok := p.agentScore(clone, i, status.NodeID(n)); ok && p.usable[n] {
				best = max(best, v)
			}
		}
	}
	return best
}

// promote chooses which instances of a clone to promote, once all have nodes. It computes each instance's own promotion
// score, adds the preferences of the resources that depend on the promoted role, and promotes the best up to promoted-max.
func (p *run) promote(clone status.ResID) {
	outer := p.outermost(clone) // the clone or its bundle, which is what constraints refer to
	instances := p.Instances[clone]
	for _, i := range instances {
		for _, b := range p.asDependent[outer] {
			p.requirePrimaryInstance(i, b)
		}
		n := p.nodeOf(i)
		p.promotionScores[i] = p.ownPromotionScore(clone, i, n, outer)
		if p.promotionScores[i] >= 0 {
			p.tables[clone][n] = sum(p.tables[clone][n], p.promotionScores[i])
		}
	}
	totals := slices.Repeat(table{absent}, len(p.s.Nodes)) // by host node, since a bundle's dependents run on the hosts
	for n, points := range p.tables[clone] {
		if at := p.hostNode(status.NodeID(n)); at != status.NoNode {
			totals[at] = max(totals[at], points)
		}
	}
	for _, b := range p.asPrimary[outer] {
		if b.PrimaryRole == status.RolePromoted {
			propagation{run: p, at: outer, soft: true}.apply(totals, b)
		}
	}
	own := map[status.ResID]int32{}
	for _, i := range instances {
		own[i] = p.promotionScores[i]
		if at := p.hostNode(p.nodeOf(i)); at != status.NoNode && p.promotionScores[i] >= 0 && p.Managed(i) && !p.promotedUnmanaged(i) {
			p.promotionScores[i] = totals[at]
		}
	}
	p.sortForPromotion(clone, instances, own)
	promoted, promotedOn := 0, make([]int, len(p.s.Nodes))
	for _, i := range instances {
		n := p.nodeOf(i)
		p.scores = append(p.scores, record{ScoreRecord: ScoreRecord{PromotionScore, i, n, p.promotionScores[i]}})
		if n == status.NoNode {
			continue
		}
		p.Role[i] = status.RoleUnpromoted
		if o := p.s.Resources[clone].Clone; p.promotable(i, n) && promoted < o.PromotedMax && promotedOn[n] < o.PromotedNodeMax {
			p.Role[i] = status.RolePromoted
		}
		if p.Role[i] == status.RolePromoted || p.promotedUnmanaged(i) {
			promoted++
			promotedOn[n]++
		}
	}
}

// promotedUnmanaged reports whether an instance is promoted and unmanaged. It counts against promoted-max on any node.
func (p *run) promotedUnmanaged(i status.ResID) bool {
	return slices.ContainsFunc(p.withMembers(i), func(r status.ResID) bool { return !p.Managed(r) && p.s.Resources[r].Role == status.RolePromoted })
}

// ownPromotionScore adds up the agent's score, locations and colocations for promoting instance i on its node n.
func (p *run) ownPromotionScore(clone, i status.ResID, n status.NodeID, outer status.ResID) int32 {
	r := &p.s.Resources[i]
	switch {
	case n == status.NoNode:
		return banned
	case p.promotedUnmanaged(i):
		return infinity
	case !p.Managed(i) && r.Role == status.RoleUnpromoted, r.NextRole == status.RoleStopped, r.NextRole == status.RoleUnpromoted:
		return banned
	}
	points, isSet := p.agentScore(clone, i, n)
	if !isSet {
		points = -1 // without a score from the agent, only a constraint can get the instance promoted
	}
	for _, w := range p.promotedLocations {
		if w.Node == n && w.Resource == outer {
			points = sum(points, w.Score)
		}
	}
	for _, b := range p.asDependent[outer] {
		points = sum(points, p.roleColocationScore(b, p.hostNode(n)))
	}
	if p.noPromotion[clone] && points >= 0 {
		return banned
	}
	return points
}

// sortForPromotion sorts instances by promotion score, highest first. Ties go to the higher current role, so that the
// promoted instance stays, and then to the higher score without the dependents' preferences (own).
func (p *run) sortForPromotion(clone status.ResID, instances []status.ResID, own map[status.ResID]int32) {
	priority := func(i status.ResID) int32 { return own[i] }
	status.MergeSort(instances, func(a, b status.ResID) int {
		return cmp.Or(cmp.Compare(p.promotionScores[b], p.promotionScores[a]),
			status.FalseFirst(p.roleOf(b) == status.RolePromoted, p.roleOf(a) == status.RolePromoted),
			status.FalseFirst(p.roleOf(b) > status.RoleStopped, p.roleOf(a) > status.RoleStopped), p.ranks[clone].compare(a, b, priority))
	})
}

// roleOf returns the current role of an instance; that of a group is the highest of its members.
func (p *run) roleOf(i status.ResID) (role status.Role) {
	for _, r := range p.withMembers(i) {
		role = max(role, p.s.Resources[r].Role)
	}
	return role
}

// promotable reports whether an instance may be promoted at all.
func (p *run) promotable(i status.ResID, n status.NodeID) bool {
	r := &p.s.Resources[i]
	already := p.roleOf(i) == status.RolePromoted
	switch {
	case p.promotionScores[i] < 0 || !p.usable[n]:
		return false
	case !p.s.Quorum && p.s.Options.NoQuorum == status.NoQuorumFreeze && !already:
		return false
	case !already && !p.Managed(i):
		return false
	}
	return !slices.ContainsFunc(r.Children, func(m status.ResID) bool {
		if !p.Managed(m) {
			return p.s.Resources[m].Role != status.RolePromoted
		}
		return p.Node[m] == status.NoNode || p.s.Resources[m].NextRole == status.RoleUnpromoted
	})
}

// roleColocationScore returns what a colocation of the clone's Promoted or Unpromoted role adds to the promotion score on n. A
// blocked instance of the primary does not attract, but is still avoided.
func (p *run) roleColocationScore(b *Bond, n status.NodeID) int32 {
	scoreIf := func(together bool) int32 {
		switch {
		case together && b.DependentRole == status.RoleUnpromoted:
			return -b.Score
		case together:
			return b.Score
		case b.Score >= infinity && b.DependentRole == status.RolePromoted:
			return banned
		}
		return 0
	}
	scoreForNode := func(at status.NodeID) int32 { // for a primary without roles that is placed on the node at
		if b.PrimaryRole != status.RoleUnknown && at != status.NoNode {
			return 0
		}
		return scoreIf(p.nodesMatch(b, at, n))
	}
	switch kind := p.s.Resources[b.Primary].Kind; {
	case b.DependentRole == status.RoleUnknown:
		return 0
	case p.needsRole(b) && slices.ContainsFunc(p.instancesInRole(b, n), func(i status.ResID) bool { return b.Score < 0 || !p.blocked(i) }):
		return scoreIf(true)
	case p.needsRole(b) && kind != model.Clone:
		return 0
	case p.needsRole(b):
		return scoreIf(false)
	case p.interleaved(b) && p.instanceComplete(b, n) && p.hasInstanceOn(b, n):
		return scoreForNode(n)
	case p.interleaved(b) && p.hasInstanceOn(b, n):
		return scoreIf(false)
	case p.interleaved(b):
		return 0
	case kind == model.Clone || kind == model.Bundle:
		total := int32(0)
		if b.Score < infinity {
			for _, i := range p.Instances[b.Primary] {
				total = sum(total, scoreForNode(p.nodeOf(i)))
			}
		}
		return total
	}
	return scoreForNode(p.Node[p.groupEnd(b.Primary, b.Score >= infinity)])
}

// hasInstanceOn reports whether an instance of the bond's primary is placed on n, and is not blocked.
func (p *run) hasInstanceOn(b *Bond, n status.NodeID) bool {
	return slices.ContainsFunc(p.Instances[b.Primary], func(i status.ResID) bool { return p.nodeOf(i) == n && !p.blocked(i) })
}

// instanceComplete reports whether enough of a cloned group is on n: all members for a mandatory bond, else the first.
func (p *run) instanceComplete(b *Bond, n status.NodeID) bool {
	return slices.ContainsFunc(p.Instances[b.Primary], func(i status.ResID) bool { return p.Node[p.groupEnd(i, b.Score >= infinity)] == n })
}

// blocked reports whether an instance, or a member of it, must be left alone because of a failure or a lost ticket.
func (p *run) blocked(i status.ResID) bool {
	return slices.ContainsFunc(p.withMembers(i), func(r status.ResID) bool { return p.s.Resources[r].Blocked || p.Frozen[r] })
}

// requirePrimaryInstance unassigns instance i if b requires an instance of another clone on its node, and there is none.
// An instance that may not be demoted keeps its node, so that it still counts as promoted. If the instance's container has
// no node, it cannot start anyway, and an instance of the primary on any node in its table is enough.
func (p *run) requirePrimaryInstance(i status.ResID, b *Bond) {
	followsCloneRole := p.needsRole(b) && p.s.Resources[b.Primary].Kind == model.Clone
	if followsCloneRole || b.Score < infinity || !p.interleaved(b) || p.promotedUnmanaged(i) {
		return
	}
	hasPrimary := func(n status.NodeID) bool { return p.hostNode(n) != status.NoNode && p.hasInstanceOn(b, p.hostNode(n)) }
	if n := p.nodeOf(i); hasPrimary(n) || p.hostNode(n) == status.NoNode && len(p.candidates(i, hasPrimary)) > 0 {
		return
	}
	for _, r := range p.withMembers(i) {
		p.unassign(r)
		p.state[r] = placed
	}
}

// roles fills in Placement.Role for every resource.
func (p *run) roles() {
	for i := len(p.s.Resources) - 1; i >= 0; i-- { // children come after their parents
		r := &p.s.Resources[i]
		role := &p.Role[i]
		switch {
		case r.Kind != model.Primitive:
			for _, c := range r.Children {
				*role = max(*role, p.Role[c])
			}
		case p.Node[i] == status.NoNode:
			*role = status.RoleStopped
		case !p.Managed(r.Index):
			*role = r.Role
			if r.Promotable && r.Role == status.RoleStarted {
				*role = status.RoleUnpromoted
			}
		case *role == status.RoleUnknown && r.Parent != status.NoRes && p.Role[r.Parent] != status.RoleUnknown:
			*role = p.Role[r.Parent] // a promotable group's members
		case *role == status.RoleUnknown:
			*role = status.RoleStarted
		}
		if *role == status.RolePromoted && !p.s.Quorum && p.s.Options.NoQuorum == status.NoQuorumDemote && r.IsActive() && p.Managed(r.Index) {
			*role = status.RoleUnpromoted // without quorum it keeps running, but demoted
		}
	}
}
