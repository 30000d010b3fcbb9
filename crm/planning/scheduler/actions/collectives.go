package actions

import (
	"slices"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// This file orders the steps within groups, clones and bundles (collectives), using pseudo-actions called milestones.

// milestones creates two pseudo-actions for each verb of a group, clone or bundle, such as "start" and "running", and orders the
// parts' steps between them. A group needs every member to reach the second; a clone or bundle needs any one part.
func (p *planner) milestones(r *status.Resource, parts []status.ResID, verbs ...verb) {
	for _, v := range verbs {
		begin := p.addStep(step{verb: v, res: r.Index, node: status.NoNode, pseudo: true})
		end := p.addStep(step{verb: v.end(), res: r.Index, node: status.NoNode, pseudo: true})
		if (v == start || v == stop) && r.Kind != model.Bundle || v == demote && r.Kind != model.Group {
			p.relate(begin, end, secondWaits)
		}
		onePartSuffices := r.Kind != model.Group
		members, skippedUnmanaged := int32(0), false // how many parts the closing milestone counts; whether it skips an unmanaged one
		for _, c := range parts {
			p.relateAll([]stepID{begin}, p.findAll(c, v), secondWaits|forcesFirst)
			ends := p.lastSteps(side{c, v, noStep}, false)
			if part := &p.s.Resources[c]; !onePartSuffices && v.down() && !part.Managed && (!part.Blocked || v == demote) {
				skippedUnmanaged = skippedUnmanaged || len(ends) > 0
				continue // the group's milestone does not wait for an unmanaged member
			}
			if len(ends) > 0 || v.up() {
				members++
			}
			p.relateAll(ends, []stepID{end}, secondWaits|forcesSecondAlways|countedBySecond)
			if onePartSuffices {
				p.relateAll(p.primitiveSteps(side{c, v, noStep}), []stepID{begin}, countedBySecond)
			}
			if v == stop {
				p.relateAll(p.probesBeforeStop(c), []stepID{end}, secondWaits|bestEffort)
			}
		}
		p.steps[end].atLeast = members
		if skippedUnmanaged {
			p.steps[end].atLeast = max(members, 1)
		}
		if onePartSuffices {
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
	for i, c := range r.Children {
		for _, before := range p.predecessors(r, i) {
			p.orderMembers(r, before, c)
		}
	}
}

// predecessors returns the positions of the members that a group's member directly follows. That is usually the previous one.
// But neighbours with the meta attribute parallel do not wait for each other, unless one of them is the group's first member.
func (p *planner) predecessors(group *status.Resource, position int) (positions []int) {
	runsBesidePrevious := func(i int) bool {
		isParallel := func(i int) bool { return cib.True(p.s.Resources[group.Children[i]].Meta["parallel"]) }
		return i > 1 && isParallel(i) && isParallel(i-1)
	}
	for runsBesidePrevious(position) {
		position--
	}
	for i := position - 1; i >= 0; i-- {
		if positions = append(positions, i); !runsBesidePrevious(i) {
			break
		}
	}
	return positions
}

// orderMembers makes the member c of a group follow the one at a position.
func (p *planner) orderMembers(group *status.Resource, position int, c status.ResID) {
	b := group.Children[position]
	if p.s.Resources[b].Blocked || !p.s.Resources[c].Managed {
		p.stepOrPlaceholder(b, start, false) // its impossible start stops the later members
	}
	for _, v := range verbsOf(group) {
		for _, x := range p.findAll(b, v) {
			if v.up() {
				p.relateWithMigration(x, p.stepOrPlaceholder(c, v, false), secondWaits|forcesSecond|blocksSecond)
				continue
			}
			for _, y := range p.findAll(c, v) {
				p.relateWithMigration(y, x, secondWaits|forcesFirst|blocksIfStuck|cancelsMigration)
			}
		}
	}
	for _, x := range p.probesBeforeStop(c) {
		if y := p.findAny(b, stop); y != noStep && (p.cloneOf(b) == nil || p.steps[x].node == p.steps[y].node) {
			p.relate(x, y, secondWaits|bestEffort)
		}
	}
	if p.s.Resources[b].IsActive() { // the rest handles a gap: b is down, but c may be running
		return
	}
	p.relateAll(p.findAll(c, stop), []stepID{p.findAny(b, start)}, secondWaits|blocksIfStuck|cancelsMigration)
	for _, earlier := range slices.Backward(group.Children[:position]) { // the stops keep their order across members that are down
		if p.s.Resources[earlier].IsActive() {
			p.relateAll(p.findAll(c, stop), p.findAll(earlier, stop), secondWaits)
			break
		}
	}
}

// clone creates a clone's milestones and notifications. All stops come before all starts.
func (p *planner) clone(r *status.Resource) {
	p.milestones(r, r.Children, start, stop)
	p.addRounds(r, start, stop)
	p.relate(p.findAny(r.Index, stopped), p.findAny(r.Index, start), secondWaits)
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
		p.relate(p.findAny(r.Index, demoted), p.findAny(r.Index, v), secondWaits)
	}
	p.relateAll([]stepID{p.findAny(r.Index, stopped), p.findAny(r.Index, running)}, []stepID{p.findAny(r.Index, promote)}, secondWaits)
	// A demotion can be impossible because of an order or an unresponsive node. Then no other instance may be promoted, or
	// promoted-max could be exceeded. The placement allows only for unmanaged instances that stay promoted.
	alreadyPromoted := func(x stepID) bool { return p.s.Resources[p.steps[x].res].Role == status.RolePromoted }
	promotions := slices.DeleteFunc(p.primitiveSteps(side{r.Index, promote, noStep}), alreadyPromoted)
	for _, x := range p.primitiveSteps(side{r.Index, demote, noStep}) {
		if s := &p.steps[x]; p.s.Resources[s.res].Managed && !p.willBeFenced(s.node) {
			p.relateAll([]stepID{x}, promotions, blocksIfNeeded)
			p.relate(x, p.find(s.res, stop, s.node), blocksIfNeeded)
		}
	}
}

// orderInstances implements ordered=true: instances start in the order of their numbers, and stop in reverse.
func (p *planner) orderInstances(r *status.Resource) {
	for _, v := range [...]verb{start, stop, promote, demote} {
		var before []stepID // the steps of the instances with lower numbers
		for _, c := range r.Children {
			current := p.findAll(c, v)
			if v == stop {
				p.relateAll(p.probesBeforeStop(c), before, secondWaits|bestEffort)
			}
			for _, x := range slices.Backward(before) {
				for _, y := range current {
					if v.up() {
						p.relate(p.endOf(x), y, secondWaits)
					} else {
						p.relate(p.endOf(y), x, secondWaits)
					}
				}
				if v == promote || v == demote { // a role change is ordered only against that of the nearest instance
					break
				}
			}
			before = append(before, current...)
		}
	}
}

// endOf returns the closing milestone for a pseudo-action, and x itself for a real action.
func (p *planner) endOf(x stepID) stepID {
	if s := &p.steps[x]; s.pseudo {
		return p.findAny(s.res, s.verb.end())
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
