package actions

import (
	"systole/crm/model"
	"systole/crm/score"
	"systole/crm/status"
)

// colocations relates the steps of mandatory colocations. A dependent cannot start or be promoted if its primary cannot,
// and with a score of -INFINITY each resource waits for the other to leave.
func (p *planner) colocations() {
	for i := range p.in.Bonds {
		b := &p.in.Bonds[i]
		if b.Implied {
			continue
		}
		if score.Score(b.Score) <= score.MinusInfinity {
			p.apart(b.Dependent, b.DependentRole, b.Primary, b.PrimaryRole)
			p.apart(b.Primary, b.PrimaryRole, b.Dependent, b.DependentRole)
		}
		if score.Score(b.Score) < score.Infinity {
			continue
		}
		with, do := start, start
		if b.PrimaryRole == status.RolePromoted {
			with = promote
		}
		if b.DependentRole == status.RolePromoted {
			do = promote
		}
		ends := p.lastSteps(side{b.Primary, with, none}, false)
		switch p.s.Resources[b.Primary].Kind { // one member that can is enough
		case model.Group:
			ends = p.heads(side{b.Primary, with, none})
		case model.Clone:
			ends = p.all(b.Primary, with)
		}
		kept := p.members(side{b.Dependent, do, none})
		if d := p.s.Resources[b.Dependent].Bundle; d != nil && do == start && d.Member != status.NoRes {
			kept = append(kept, p.members(side{d.Member, start, none})...)
		}
		p.relateAll(ends, kept, gatesColocated)
	}
}

// entersRole and leavesRole give the verb by which a resource takes a role, and gives it up.
var (
	entersRole = map[status.Role]verb{status.RolePromoted: promote, status.RoleUnpromoted: demote}
	leavesRole = map[status.Role]verb{status.RolePromoted: demote, status.RoleUnpromoted: promote, status.RoleUnknown: stop, status.RoleStarted: stop}
)

// apart lets a take role as only when b has left role bs, or is known not to be on the node.
func (p *planner) apart(a status.ResID, as status.Role, b status.ResID, bs status.Role) {
	if p.s.Resources[a].Kind != model.Primitive || p.s.Resources[b].Kind != model.Primitive {
		p.relateAll(p.lastSteps(side{b, leavesRole[bs], none}, false), p.all(a, entersRole[as]), waits|mayCancelMigration)
		if bs == status.RoleUnpromoted { // a stop ends that role, too
			p.relateAll(p.lastSteps(side{b, stop, none}, false), p.all(a, entersRole[as]), waits|bestEffort)
		}
		if as == status.RolePromoted {
			for _, c := range p.primitives(&p.s.Resources[b]) {
				p.relateAll(p.all(c, probe), p.all(a, promote), waits)
			}
		}
		return
	}
	for _, x := range p.all(a, start) {
		for _, y := range p.stepsOf[b] {
			if s := &p.steps[y]; (s.verb == stop || s.verb == probe) && s.node == p.steps[x].node {
				p.relate(y, x, waits|mayCancelMigration)
			}
		}
	}
}
