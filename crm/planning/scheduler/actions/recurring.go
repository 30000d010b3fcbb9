package actions

import (
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
)

// This file schedules and cancels recurring operations, which are mostly monitors.

// recurring schedules the recurring operations for the planned role of r, and cancels those for other roles.
func (p *planner) recurring(r *status.Resource) {
	place, role := p.in.Node[r.Index], p.in.Role[r.Index]
	if !r.Managed && r.IsActive() && r.Role != status.RoleStarted {
		role = r.Role // an unmanaged resource keeps its current role
	}
	if r.Maintenance {
		for _, x := range p.findAll(r.Index, recurring) {
			if s := p.steps[x]; !p.s.Nodes[s.node].Shutdown {
				p.cancel(r, s.node, s.task, s.interval, "maintenance mode")
			}
		}
	}
	if r.Blocked || r.Maintenance {
		return
	}
	for i := range r.Config.Ops {
		op := &r.Config.Ops[i]
		ms, ok := effective.Millis(op.Interval)
		if !ok || ms <= 0 || slices.Contains(tasks[:running], op.Name) || isDuplicateOp(r.Config, i) {
			continue
		}
		meta := p.ev.OpMeta(r.Index, op.Name, uint32(ms), false)
		if v, exists := meta.Values["enabled"]; exists && !cib.True(v) {
			continue
		}
		switch opRole := effective.ParseRole(meta.Values["role"]); {
		case opRole == status.RoleStopped:
			p.monitorStopped(r, op.Name, uint32(ms), place)
		case place == status.NoNode:
		case opRole == role || opRole == status.RoleUnknown && role != status.RolePromoted:
			p.ensureRecurring(r, op.Name, uint32(ms), place)
		default:
			p.cancelBeforeRoleChange(r, op.Name, uint32(ms), place)
		}
	}
}

// cancelBeforeRoleChange cancels a recurring operation of the old role before r is promoted or demoted on n.
func (p *planner) cancelBeforeRoleChange(r *status.Resource, task string, interval uint32, n status.NodeID) {
	x := p.findRecurring(r.Index, n, task, interval)
	if x == noStep || p.stopsWhereActive(r) {
		return
	}
	p.steps[x].needed = false
	for _, v := range [...]verb{promote, demote} {
		if y := p.find(r.Index, v, n); y != noStep && p.steps[y].needed {
			p.relate(p.cancel(r, n, task, interval, ""), y, secondWaits)
			return
		}
	}
}

// ensureRecurring schedules a recurring operation on n, unless it is already running there. A restart of r schedules it again.
func (p *planner) ensureRecurring(r *status.Resource, task string, interval uint32, n status.NodeID) {
	exists := p.findRecurring(r.Index, n, task, interval) != noStep
	x := p.recurringStep(r.Index, n, task, interval)
	s := &p.steps[x]
	s.needed, s.impossible = s.needed || !exists, s.impossible || !p.usable(&p.s.Nodes[n])
	if r.Managed {
		p.relate(p.find(r.Index, start, n), x, secondWaits|forcesSecond|blocksSecond)
		p.relate(p.find(r.Index, promote, n), x, secondWaits|blocksSecond)
	}
	if p.in.Role[r.Index] != status.RolePromoted {
		p.relateAll(p.findAll(r.Index, demote), []stepID{x}, secondWaits|blocksIfNeeded)
	}
}

// monitorStopped schedules an operation for role Stopped on every node except the resource's planned one.
func (p *planner) monitorStopped(r *status.Resource, task string, interval uint32, place status.NodeID) {
	if p.s.Whole(r.Index) != r.Index { // not supported for the instances of an anonymous clone
		return
	}
	for _, n := range p.s.NodesByName {
		node := &p.s.Nodes[n]
		if n == place {
			if x := p.findRecurring(r.Index, n, task, interval); x != noStep {
				p.relate(p.cancel(r, n, task, interval, ""), p.find(r.Index, start, n), secondWaits)
			}
			continue
		}
		exists := p.findRecurring(r.Index, n, task, interval) != noStep
		x := p.recurringStep(r.Index, n, task, interval)
		p.steps[x].needed = !exists || p.willStop(r.Index, n)
		p.steps[x].impossible = !responsive(node)
		p.relate(p.find(r.Index, stop, n), x, secondWaits)
		p.relate(p.find(r.Index, probe, n), x, secondWaits)
	}
}

// findRecurring returns the step of a recurring operation on a node, or noStep.
func (p *planner) findRecurring(r status.ResID, n status.NodeID, task string, interval uint32) stepID {
	return p.findByKey(r, transition.OpKey(p.s.Resources[r].ID, task, time.Duration(interval)*time.Millisecond), n)
}

// isDuplicateOp reports whether operation i shares its name and interval with another, so that results would be ambiguous.
func isDuplicateOp(c *model.Resource, i int) bool {
	ms, _ := effective.Millis(c.Ops[i].Interval)
	for j := range c.Ops {
		if other, _ := effective.Millis(c.Ops[j].Interval); j != i && other == ms && c.Ops[j].Name == c.Ops[i].Name {
			return true
		}
	}
	return false
}
