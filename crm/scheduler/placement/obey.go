package placement

import (
	"slices"

	"systole/crm/model"
	"systole/crm/status"
)

// obey changes a dependent's table by where the primary of a bond is. To go with a group means to be where all of it is; any other
// bond looks at its first member. What has no place yet closes a circle, and means nothing.
func (p *run) obey(d status.ResID, b *Bond) {
	primary := p.member(b.Primary, b.Score >= infinity)
	if p.state[primary] != placed {
		return
	}
	instances := p.Instances[b.Primary]
	kind := p.s.Resources[b.Primary].Kind
	timid := !b.mandatory() || b.DependentRole == status.RolePromoted
	switch {
	case kind == model.Primitive || kind == model.Group:
		p.follow(d, b, p.Node[primary])
	case p.inRole(b) && !(kind == model.Bundle && p.pairs(b)):
		if !(b.Score >= infinity && b.DependentRole == status.RolePromoted && b.PrimaryRole == status.RolePromoted) {
			p.change(d, b, timid, func(n status.NodeID) int32 { return p.besideRole(b, n) })
		}
	case p.pairs(b) && b.Score >= 0: // who avoids only one instance moves beside another, and away from that the next time
		home := p.nodeOf(p.s.Resources[d].Parent) // of the first member, if d is a later one of a cloned group
		partner := p.favourite(d, func(n status.NodeID) bool {
			return (home == status.NoNode || n == home) && p.partnered(b, n) && (b.DependentRole != status.RoleUnknown || p.complete(b, n))
		})
		if partner != status.NoNode {
			p.follow(d, b, partner)
		} else if b.Score >= infinity {
			p.banEverywhere(d, byConstraint(ByColocation, b.ID))
		}
	case b.Score >= infinity:
		p.change(d, b, timid, func(n status.NodeID) int32 {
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
				p.follow(d, b, p.nodeOf(i))
			}
		}
	}
}

// follow is obey for a primary in one place, NoNode if it has none. A finite bond never takes the last place.
func (p *run) follow(d status.ResID, b *Bond, at status.NodeID) {
	if b.DependentRole != status.RoleUnknown {
		return
	}
	p.change(d, b, !b.mandatory(), func(n status.NodeID) int32 {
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

// change adds points to a dependent's table; a timid change is left out if it would leave no place.
func (p *run) change(d status.ResID, b *Bond, timid bool, points func(status.NodeID) int32) {
	after := slices.Clone(p.tables[d])
	for n := range after {
		after[n] = sum(after[n], points(status.NodeID(n)))
	}
	if timid && p.openings(after) == 0 {
		return
	}
	for n := range after {
		p.add(d, status.NodeID(n), points(status.NodeID(n)), byConstraint(ByColocation, b.ID))
	}
}

// inRole tells whether a bond is with those instances only that have a role.
func (p *run) inRole(b *Bond) bool {
	insiders := p.insiders(b.Primary)
	return b.PrimaryRole != status.RoleUnknown && len(insiders) > 0 && p.s.Resources[insiders[0]].Promotable
}

// besideRole is what a node is worth to a dependent of such instances. One that must be with them likes the node as much as they do.
func (p *run) besideRole(b *Bond, n status.NodeID) (points int32) {
	beside := p.beside(b, n)
	if b.Score >= infinity && len(beside) == 0 {
		return banned
	}
	for _, i := range beside {
		if b.Score < infinity {
			points = sum(points, b.Score)
		} else if p.s.Resources[b.Primary].Kind == model.Clone {
			points = sum(points, p.chosen[p.speaker(i)])
		}
	}
	return points
}

// beside are the instances at a node that have the role a bond is with.
func (p *run) beside(b *Bond, n status.NodeID) (out []status.ResID) {
	for _, i := range p.insiders(b.Primary) {
		if at := p.ground(p.nodeOf(i)); at != status.NoNode && p.Role[i] == b.PrimaryRole && p.matches(b, at, n) {
			out = append(out, i)
		}
	}
	return out
}

// insiders are the instances whose roles count for a clone, or for a bundle.
func (p *run) insiders(r status.ResID) []status.ResID {
	if b := p.s.Resources[r].Bundle; b != nil && b.Member != status.NoRes {
		r = b.Member
	}
	return p.Instances[r]
}

// member is the first or last member of a group; anything else stands for itself.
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

// speaker is whose wishes and whose place count for a collective: a group's first member's.
func (p *run) speaker(r status.ResID) status.ResID { return p.member(r, false) }

// nodeOf is where a unit is: a primitive, or a group by its first member.
func (p *run) nodeOf(r status.ResID) status.NodeID { return p.Node[p.speaker(r)] }

// pairs tells whether each instance of the dependent looks at one instance of the primary only.
func (p *run) pairs(b *Bond) bool {
	dep, pri := &p.s.Resources[b.Dependent], &p.s.Resources[b.Primary]
	if dep.Kind == model.Clone && pri.Kind == model.Clone {
		return dep.Clone.Interleave && dep.Clone.NodeMax == pri.Clone.NodeMax
	}
	return pri.Kind == model.Bundle && (dep.Kind == model.Clone || dep.Kind == model.Bundle)
}
