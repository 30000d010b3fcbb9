package actions

import (
	"slices"
	"time"

	"systole/crm/cib"
	"systole/crm/effective"
	"systole/crm/model"
	"systole/crm/status"
	"systole/crm/transition"
)

// This file schedules and cancels recurring operations, which are mostly monitors.

// recurring makes a resource's recurring operations for the role it is to have.
func (p *planner) recurring(r *status.Resource) {
	place, role := p.in.Node[r.Index], p.in.Role[r.Index]
	if !r.Managed && r.IsActive() && r.Role != status.RoleStarted {
		role = r.Role // it stays as it is
	}
	if r.Maintenance {
		for _, x := range p.all(r.Index, recurring) {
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
		if v, there := meta.Values["enabled"]; there && !cib.True(v) {
			continue
		}
		switch on := effective.ParseRole(meta.Values["role"]); {
		case on == status.RoleStopped:
			p.monitorStopped(r, op.Name, uint32(ms), place)
		case place == status.NoNode:
		case on == role || on == status.RoleUnknown && role != status.RolePromoted:
			p.recur(r, op.Name, uint32(ms), place)
		default:
			p.endBefore(r, op.Name, uint32(ms), place)
		}
	}
}

// endBefore ends an operation that is for another role before the role changes.
func (p *planner) endBefore(r *status.Resource, task string, interval uint32, n status.NodeID) {
	x := p.findRecurring(r.Index, n, task, interval)
	if x == none || p.stops(r) {
		return
	}
	p.steps[x].needed = false
	for _, v := range [...]verb{promote, demote} {
		if y := p.find(r.Index, v, n); y != none && p.steps[y].needed {
			p.relate(p.cancel(r, n, task, interval, ""), y, waits)
			return
		}
	}
}

func (p *planner) recur(r *status.Resource, task string, interval uint32, n status.NodeID) {
	there := p.findRecurring(r.Index, n, task, interval) != none
	x := p.operation(r.Index, n, task, interval)
	s := &p.steps[x]
	s.needed, s.impossible = s.needed || !there, s.impossible || !p.usable(&p.s.Nodes[n])
	if r.Managed {
		p.relate(p.find(r.Index, start, n), x, waits|pulls|gates)
		p.relate(p.find(r.Index, promote, n), x, waits|gates)
	}
	if p.in.Role[r.Index] != status.RolePromoted {
		p.relateAll(p.all(r.Index, demote), []id{x}, waits|gatesIfNeeded)
	}
}

// monitorStopped schedules an operation for role Stopped on every node except the resource's planned one.
func (p *planner) monitorStopped(r *status.Resource, task string, interval uint32, place status.NodeID) {
	if p.s.Whole(r.Index) != r.Index {
		return
	}
	for _, n := range p.s.NodesByName {
		node := &p.s.Nodes[n]
		if n == place {
			if x := p.findRecurring(r.Index, n, task, interval); x != none {
				p.relate(p.cancel(r, n, task, interval, ""), p.find(r.Index, start, n), waits)
			}
			continue
		}
		there := p.findRecurring(r.Index, n, task, interval) != none
		x := p.operation(r.Index, n, task, interval)
		p.steps[x].needed = !there || p.willStop(r.Index, n)
		p.steps[x].impossible = !responsive(node)
		p.relate(p.find(r.Index, stop, n), x, waits)
		p.relate(p.find(r.Index, probe, n), x, waits)
	}
}

// findRecurring returns the step of a recurring operation on a node, or none.
func (p *planner) findRecurring(r status.ResID, n status.NodeID, task string, interval uint32) id {
	return p.keyed(r, transition.OpKey(p.s.Resources[r].ID, task, time.Duration(interval)*time.Millisecond), n)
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
