package actions

import (
	"slices"

	"systole/crm/cib"
	"systole/crm/model"
	"systole/crm/status"
)

// This file orders the steps within groups, clones and bundles (collectives), using pseudo-actions called milestones.

// milestones creates two pseudo-actions for each verb of a group, clone or bundle, such as "start" and "running", and orders the
// parts' steps between them. A group needs every member to reach the second; a clone or bundle needs any one part.
func (p *planner) milestones(r *status.Resource, parts []status.ResID, verbs ...verb) {
	for _, v := range verbs {
		begin := p.new(step{verb: v, res: r.Index, node: status.NoNode, pseudo: true})
		end := p.new(step{verb: v.end(), res: r.Index, node: status.NoNode, pseudo: true})
		if (v == start || v == stop) && r.Kind != model.Bundle || v == demote && r.Kind != model.Group {
			p.relate(begin, end, waits)
		}
		anyPart := r.Kind != model.Group
		members, spared := int32(0), false
		for _, c := range parts {
			p.relateAll([]id{begin}, p.all(c, v), waits|pullsBack)
			ends := p.lastSteps(side{c, v, none}, false)
			if part := &p.s.Resources[c]; !anyPart && v.down() && !part.Managed && (!part.Blocked || v == demote) {
				spared = spared || len(ends) > 0
				continue // the group's milestone does not wait for an unmanaged member
			}
			if len(ends) > 0 || v.up() {
				members++
			}
			p.relateAll(ends, []id{end}, waits|pullsAlways|counts)
			if anyPart {
				p.relateAll(p.members(side{c, v, none}), []id{begin}, counts)
			}
			if v == stop {
				p.relateAll(p.probesBeforeStop(c), []id{end}, waits|bestEffort)
			}
		}
		if p.steps[end].atLeast = members; spared {
			p.steps[end].atLeast = max(members, 1)
		}
		if anyPart {
			p.steps[begin].atLeast, p.steps[end].atLeast = 1, 1
		}
	}
}

// verbsOf returns the verbs for which a group has milestones.
func verbsOf(r *status.Resource) []verb {
	if r.Promotable {
		return []verb{start, stop, demote, promote}
	}
	return []verb{start, stop}
}

// orderGroup makes the members of a group start in their listed order, and stop in reverse.
func (p *planner) orderGroup(r *status.Resource) {
	if r.Kind != model.Group || !p.isOrdered(r) {
		return
	}
	for i, c := range r.Children[1:] {
		b := r.Children[i]
		if p.s.Resources[b].Blocked || !p.s.Resources[c].Managed {
			p.placeholder(b, start, false) // its impossible start stops the later members
		}
		for _, v := range verbsOf(r) {
			for _, x := range p.all(b, v) {
				if v.up() {
					p.precede(x, p.placeholder(c, v, false), waits|pulls|gates)
					continue
				}
				for _, y := range p.all(c, v) {
					p.precede(y, x, waits|pullsBack|gatesIfStuck|cancelsMigration)
				}
			}
		}
		for _, x := range p.probesBeforeStop(c) {
			if y := p.at(b, stop); y != none && (p.cloneOf(b) == nil || p.steps[x].node == p.steps[y].node) {
				p.relate(x, y, waits|bestEffort)
			}
		}
		if p.s.Resources[b].IsActive() {
			continue
		}
		p.relateAll(p.all(c, stop), []id{p.at(b, start)}, waits|gatesIfStuck|cancelsMigration)
		for _, earlier := range slices.Backward(r.Children[:i]) { // the stops keep their order across members that are down
			if p.s.Resources[earlier].IsActive() {
				p.relateAll(p.all(c, stop), p.all(earlier, stop), waits)
				break
			}
		}
	}
}

// clone creates a clone's milestones and notifications. All stops come before all starts.
func (p *planner) clone(r *status.Resource) {
	p.milestones(r, r.Children, start, stop)
	p.addRounds(r, start, stop)
	p.relate(p.at(r.Index, stopped), p.at(r.Index, start), waits)
	if r.Promotable {
		p.milestones(r, r.Children, promote)
		p.addRounds(r, promote)
		p.milestones(r, r.Children, demote)
		p.addRounds(r, demote)
		p.orderRoleChanges(r)
	}
	p.orderRounds(r)
	if r.Clone.Ordered {
		p.orderInstances(r)
	}
}

// orderRoleChanges puts a promotable resource's demotions first, and its promotions last.
func (p *planner) orderRoleChanges(r *status.Resource) {
	for _, v := range [...]verb{stop, start, promote} {
		p.relate(p.at(r.Index, demoted), p.at(r.Index, v), waits)
	}
	p.relateAll([]id{p.at(r.Index, stopped), p.at(r.Index, running)}, []id{p.at(r.Index, promote)}, waits)
	// An instance stays promoted if an order prevents its demotion or its node does not answer. The placement counts only unmanaged ones.
	promotions := slices.DeleteFunc(p.members(side{r.Index, promote, none}), func(x id) bool { return p.s.Resources[p.steps[x].res].Role == status.RolePromoted })
	for _, x := range p.members(side{r.Index, demote, none}) {
		if s := &p.steps[x]; p.s.Resources[s.res].Managed && !p.willBeFenced(s.node) {
			p.relateAll([]id{x}, promotions, gatesIfNeeded)
			p.relate(x, p.find(s.res, stop, s.node), gatesIfNeeded)
		}
	}
}

// orderInstances implements ordered=true: instances start in the order of their numbers, and stop in reverse.
func (p *planner) orderInstances(r *status.Resource) {
	for _, v := range [...]verb{start, stop, promote, demote} {
		var before []id
		for _, c := range r.Children {
			now := p.all(c, v)
			if v == stop {
				p.relateAll(p.probesBeforeStop(c), before, waits|bestEffort)
			}
			for _, x := range slices.Backward(before) {
				for _, y := range now {
					if v.up() {
						p.relate(p.endOf(x), y, waits)
					} else {
						p.relate(p.endOf(y), x, waits)
					}
				}
				if v == promote || v == demote {
					break
				}
			}
			before = append(before, now...)
		}
	}
}

// endOf returns the closing milestone for a pseudo-action, and x itself for a real action.
func (p *planner) endOf(x id) id {
	if s := &p.steps[x]; s.pseudo {
		return p.at(s.res, s.verb.end())
	}
	return x
}

// isOrdered reports whether a group's members start one after the other.
func (p *planner) isOrdered(r *status.Resource) bool {
	ordered, given := r.Meta["ordered"]
	return !given || cib.True(ordered)
}

// children returns the parts of a group, clone or bundle in output order: that of their placement, except that the
// instances of a clone outside a bundle are listed by number if probes are enabled.
func (p *planner) children(r *status.Resource) []status.ResID {
	if list := p.in.Instances[r.Index]; len(list) == len(r.Children) && (!p.s.Options.Probes || p.s.Bundled(r.Index)) {
		return list
	}
	return r.Children
}
