package actions

import (
	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/planning/status"
)

// orderColocated relates the steps of mandatory colocations. A dependent cannot start or be promoted if its primary cannot,
// and with a score of -INFINITY each resource waits for the other to leave.
func (p *planner) orderColocated() {
	for i := range p.in.Bonds {
		b := &p.in.Bonds[i]
		if b.Implied {
			continue
		}
		if score.Score(b.Score) <= score.MinusInfinity {
			p.orderAntiColocation(b.Dependent, b.DependentRole, b.Primary, b.PrimaryRole)
			p.orderAntiColocation(b.Primary, b.PrimaryRole, b.Dependent, b.DependentRole)
		}
		if score.Score(b.Score) < score.Infinity {
			continue
		}
		primaryVerb, dependentVerb := start, start
		if b.PrimaryRole == status.RolePromoted {
			primaryVerb = promote
		}
		if b.DependentRole == status.RolePromoted {
			dependentVerb = promote
		}
		primarySteps := p.lastSteps(side{b.Primary, primaryVerb, noStep}, false)
		switch p.s.Resources[b.Primary].Kind { // the dependent can run even if only a part of a group or clone can
		case model.Group:
			primarySteps = p.leadingSteps(side{b.Primary, primaryVerb, noStep})
		case model.Clone:
			primarySteps = p.findAll(b.Primary, primaryVerb)
		}
		dependentSteps := p.primitiveSteps(side{b.Dependent, dependentVerb, noStep})
		if d := p.s.Resources[b.Dependent].Bundle; d != nil && dependentVerb == start && d.Member != status.NoRes {
			dependentSteps = append(dependentSteps, p.primitiveSteps(side{d.Member, start, noStep})...)
		}
		p.relateAll(primarySteps, dependentSteps, blocksColocated)
	}
}

// entersRole and leavesRole give the verb by which a resource takes a role, and gives it up.
var (
	entersRole = map[status.Role]verb{status.RolePromoted: promote, status.RoleUnpromoted: demote}
	leavesRole = map[status.Role]verb{status.RolePromoted: demote, status.RoleUnpromoted: promote, status.RoleUnknown: stop, status.RoleStarted: stop}
)

// orderAntiColocation orders an anti-colocation: a enters roleA only after b has left roleB, or a probe has shown that b is not on the node.
func (p *planner) orderAntiColocation(a status.ResID, roleA status.Role, b status.ResID, roleB status.Role) {
	if p.s.Resources[a].Kind != model.Primitive || p.s.Resources[b].Kind != model.Primitive {
		p.relateAll(p.lastSteps(side{b, leavesRole[roleB], noStep}, false), p.findAll(a, entersRole[roleA]), secondWaits|mayCancelMigration)
		if roleB == status.RoleUnpromoted { // a stop ends that role, too
			p.relateAll(p.lastSteps(side{b, stop, noStep}, false), p.findAll(a, entersRole[roleA]), secondWaits|bestEffort)
		}
		if roleA == status.RolePromoted {
			for _, c := range p.primitives(&p.s.Resources[b]) {
				p.relateAll(p.findAll(c, probe), p.findAll(a, promote), secondWaits)
			}
		}
		return
	}
	for _, x := range p.findAll(a, start) {
		for _, y := range p.stepsOf[b] {
			if s := &p.steps[y]; (s.verb == stop || s.verb == probe) && s.node == p.steps[x].node {
				p.relate(y, x, secondWaits|mayCancelMigration)
			}
		}
	}
}
