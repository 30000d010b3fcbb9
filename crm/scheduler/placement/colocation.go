package placement

import (
	"slices"

	"systole/crm/model"
	"systole/crm/status"
)

// This file applies a colocation (a Bond) to its dependent, after the primary has been placed.

// applyColocation adjusts the table of dependent d according to where the primary of b was placed. If the primary is a
// group, a mandatory positive bond follows its last member, and any other bond its first. A primary that is not placed yet
// means that the colocations form a cycle, and the bond is ignored.
func (p *run) applyColocation(d status.ResID, b *Bond) {
	primary := p.member(b.Primary, b.Score >= infinity)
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
		if !(b.Score >= infinity && b.DependentRole == status.RolePromoted && b.PrimaryRole == status.RolePromoted) {
			p.addScores(d, b, optional, func(n status.NodeID) int32 { return p.roleScore(b, n) })
		}
	case p.interleaved(b) && b.Score >= 0: // not for a negative score: avoiding just one instance would move d beside another, again and again
		home := p.nodeOf(p.s.Resources[d].Parent) // of the first member, if d is a later one of a cloned group
		pairedNode := p.bestOf(d, func(n status.NodeID) bool {
			return (home == status.NoNode || n == home) && p.hasInstanceOn(b, n) && (b.DependentRole != status.RoleUnknown || p.instanceComplete(b, n))
		})
		if pairedNode != status.NoNode {
			p.colocateWithNode(d, b, pairedNode)
		} else if b.Score >= infinity {
			p.banEverywhere(d, byConstraint(ByColocation, b.ID))
		}
	case b.Score >= infinity:
		p.addScores(d, b, optional, func(n status.NodeID) int32 {
			for _, i := range instances {
				if at := p.nodeOf(i); at != status.NoNode && p.matches(b, at, n) && !p.blocked(i) {
					return 0
				}
			}
			return banned
		})
	default:
		for _, i := range instances {
			if !p.s.Resources[i].Orphan || !p.enough[b.Primary] {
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
		switch near := p.matches(b, at, n); {
		case at == status.NoNode:
			return min(0, -b.Score)
		case near && b.Score < infinity:
			return b.Score
		case !near && b.Score >= infinity:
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
	insiders := p.roleInstances(b.Primary)
	return b.PrimaryRole != status.RoleUnknown && len(insiders) > 0 && p.s.Resources[insiders[0]].Promotable
}

// roleScore returns the score of n for the dependent of such a bond. A mandatory dependent takes over the instances' scores.
func (p *run) roleScore(b *Bond, n status.NodeID) (points int32) {
	beside := p.instancesInRole(b, n)
	if b.Score >= infinity && len(beside) == 0 {
		return banned
	}
	for _, i := range beside {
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
		if at := p.hostNode(p.nodeOf(i)); at != status.NoNode && p.Role[i] == b.PrimaryRole && p.matches(b, at, n) {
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

// member returns the first or last member of a group. For any other resource it returns r.
func (p *run) member(r status.ResID, last bool) status.ResID {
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
func (p *run) firstMember(r status.ResID) status.ResID { return p.member(r, false) }

// nodeOf returns where a unit is: a primitive, or a group by its first member.
func (p *run) nodeOf(r status.ResID) status.NodeID { return p.Node[p.firstMember(r)] }

// interleaved reports whether each instance of the dependent is paired with just one instance of the primary.
func (p *run) interleaved(b *Bond) bool {
	dep, pri := &p.s.Resources[b.Dependent], &p.s.Resources[b.Primary]
	if dep.Kind == model.Clone && pri.Kind == model.Clone {
		return dep.Clone.Interleave && dep.Clone.NodeMax == pri.Clone.NodeMax
	}
	return pri.Kind == model.Bundle && (dep.Kind == model.Clone || dep.Kind == model.Bundle)
}
