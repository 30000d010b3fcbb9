package placement

import (
	"slices"

	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// This file applies a colocation (a Bond) to its dependent, after the primary has been placed.

// applyColocation adjusts the table of dependent d according to where the primary of b was placed. If the primary is a
// group, a mandatory positive bond follows its last member, and any other bond its first. A primary that is not placed yet
// means that the colocations form a cycle, and the bond is ignored.
func (p *run) applyColocation(d status.ResID, b *Bond) {
	primary := p.groupEnd(b.Primary, b.Score >= infinity)
	if p.state[primary] != placed {
		return
	}
	instances := p.Instances[b.Primary]
	kind := p.s.Resources[b.Primary].Kind
	optional := !b.mandatory() || b.DependentRole == status.RolePromoted
	switch {
	case kind == model.Primitive || kind == model.Group:
		p.colocateWithNode(d, b, p.Node[primary])
	case p.needsRole(b) && !(kind == model.Bundle && p.interleaved(b)):
		if !(b.Score >= infinity && b.DependentRole == status.RolePromoted && b.PrimaryRole == status.RolePromoted) { // promote.go handles that case
			p.addScores(d, b, optional, func(n status.NodeID) int32 { return p.roleScore(b, n) })
		}
	// A negative score is excluded: if d avoided only one instance, every plan would move it beside another.
	case p.interleaved(b) && b.Score >= 0:
		home := p.nodeOf(p.s.Resources[d].Parent) // if d is a later member of a cloned group: the node of the first member
		pairedNode := p.bestOf(d, func(n status.NodeID) bool {
			withItsGroup := home == status.NoNode || n == home
			return withItsGroup && p.hasInstanceOn(b, n) && (b.DependentRole != status.RoleUnknown || p.instanceComplete(b, n))
		})
		if pairedNode != status.NoNode {
			p.colocateWithNode(d, b, pairedNode)
		} else if b.Score >= infinity {
			p.banEverywhere(d, byConstraint(ByColocation, b.ID))
		}
	case b.Score >= infinity: // any instance will do, so ban only the nodes that have none
		p.addScores(d, b, optional, func(n status.NodeID) int32 {
			for _, i := range instances {
				if at := p.nodeOf(i); at != status.NoNode && p.nodesMatch(b, at, n) && !p.blocked(i) {
					return 0
				}
			}
			return banned
		})
	default: // an optional or negative bond applies to each instance separately
		for _, i := range instances {
			if !p.s.Resources[i].Orphan || !p.fullyPlaced[b.Primary] {
				p.colocateWithNode(d, b, p.nodeOf(i))
			}
		}
	}
}

// colocateWithNode applies a bond whose primary is on node at, which may be NoNode. An optional bond never bans the last node.
func (p *run) colocateWithNode(d status.ResID, b *Bond, at status.NodeID) {
	if b.DependentRole != status.RoleUnknown {
		return
	}
	p.addScores(d, b, !b.mandatory(), func(n status.NodeID) int32 {
		switch together := p.nodesMatch(b, at, n); {
		case at == status.NoNode: // the primary runs nowhere: a positive bond lowers every node's score
			return min(0, -b.Score)
		case together && b.Score < infinity:
			return b.Score
		case !together && b.Score >= infinity:
			return banned
		}
		return 0
	})
}

// addScores adds points to a dependent's table. If optional is set, it does nothing if no node would remain allowed.
func (p *run) addScores(d status.ResID, b *Bond, optional bool, points func(status.NodeID) int32) {
	after := slices.Clone(p.tables[d])
	for n := range after {
		after[n] = sum(after[n], points(status.NodeID(n)))
	}
	if optional && p.countAllowed(after) == 0 {
		return
	}
	for n := range after {
		p.add(d, status.NodeID(n), points(status.NodeID(n)), byConstraint(ByColocation, b.ID))
	}
}

// needsRole reports whether a bond refers only to those instances of a promotable primary that have a certain role.
func (p *run) needsRole(b *Bond) bool {
	instances := p.roleInstances(b.Primary)
	return b.PrimaryRole != status.RoleUnknown && len(instances) > 0 && p.s.Resources[instances[0]].Promotable
}

// roleScore returns the score of n for the dependent of a bond that needs a role. With a mandatory bond to a clone, that is the
// score with which the instance got the node.
func (p *run) roleScore(b *Bond, n status.NodeID) (points int32) {
	matching := p.instancesInRole(b, n)
	if b.Score >= infinity && len(matching) == 0 {
		return banned
	}
	for _, i := range matching {
		if b.Score < infinity {
			points = sum(points, b.Score)
		} else if p.s.Resources[b.Primary].Kind == model.Clone {
			points = sum(points, p.chosen[p.firstMember(i)])
		}
	}
	return points
}

// instancesInRole returns the primary's instances on n that have the role which the bond asks for.
func (p *run) instancesInRole(b *Bond, n status.NodeID) (out []status.ResID) {
	for _, i := range p.roleInstances(b.Primary) {
		if at := p.hostNode(p.nodeOf(i)); at != status.NoNode && p.Role[i] == b.PrimaryRole && p.nodesMatch(b, at, n) {
			out = append(out, i)
		}
	}
	return out
}

// roleInstances returns the instances of a clone, or those of the service inside a bundle.
func (p *run) roleInstances(r status.ResID) []status.ResID {
	if b := p.s.Resources[r].Bundle; b != nil && b.Member != status.NoRes {
		r = b.Member
	}
	return p.Instances[r]
}

// groupEnd returns the first or last member of a group. For any other resource it returns r.
func (p *run) groupEnd(r status.ResID, last bool) status.ResID {
	rsc := &p.s.Resources[r]
	switch {
	case rsc.Kind != model.Group || len(rsc.Children) == 0:
		return r
	case last:
		return rsc.Children[len(rsc.Children)-1]
	}
	return rsc.Children[0]
}

// firstMember returns the member whose scores and node represent a group. For any other resource it returns r.
func (p *run) firstMember(r status.ResID) status.ResID { return p.groupEnd(r, false) }

// nodeOf returns the node chosen for a primitive, or for the first member of a group.
func (p *run) nodeOf(r status.ResID) status.NodeID { return p.Node[p.firstMember(r)] }

// interleaved reports whether each instance of the dependent is paired with just one instance of the primary.
func (p *run) interleaved(b *Bond) bool {
	dep, pri := &p.s.Resources[b.Dependent], &p.s.Resources[b.Primary]
	if dep.Kind == model.Clone && pri.Kind == model.Clone {
		return dep.Clone.Interleave && dep.Clone.NodeMax == pri.Clone.NodeMax
	}
	return pri.Kind == model.Bundle && (dep.Kind == model.Clone || dep.Kind == model.Bundle)
}
