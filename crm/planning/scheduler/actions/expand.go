package actions

import (
	"slices"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/planning/status"
)

// This file turns the order constraints read by orders.go into relations, the edges of the dependency graph.

// applyOrders expands each order between two resources into relations between their steps. This is where groups, clones
// and bundles are resolved to their members, so that the solver needs only steps.
func (p *planner) applyOrders() {
	for _, o := range p.orders {
		switch {
		case o.first.res == status.NoRes: // the first side is a "one-or-more" milestone
			p.relateToSide([]stepID{o.first.step}, o.second, o.effects)
		case o.second.res == status.NoRes: // the second side is such a milestone
			p.countTowards(o.first, o.second.step, o.effects)
		case p.onlyDelaysRecovery(o):
		default:
			p.link(o.first, o.second, o.effects, o.mirror)
		}
	}
}

// onlyDelaysRecovery reports whether o is an optional order that stops a supplementary resource before a primitive which fencing
// will stop. Such an order is dropped: it would delay everything after the fencing for no benefit.
func (p *planner) onlyDelaysRecovery(o order) bool {
	first, second := &p.s.Resources[o.first.res], &p.s.Resources[o.second.res]
	betweenStops := o.first.verb == stop && o.second.verb == stop
	if !betweenStops || o.effects&optionalOrder == 0 || !first.Supplements() || second.Kind != model.Primitive {
		return false
	}
	survives := func(n status.NodeID) bool { return !p.willBeFenced(n) }
	return len(second.Active) > 0 && !slices.ContainsFunc(second.Active, survives)
}

// countTowards makes milestone m count the step of a resource, or that of each instance of a clone.
func (p *planner) countTowards(a side, m stepID, e effects) {
	if r := &p.s.Resources[a.res]; r.Kind == model.Clone {
		for _, c := range r.Children {
			p.countTowards(side{c, a.verb, noStep}, m, e)
		}
		return
	}
	p.relateAll(p.lastSteps(a, true), []stepID{m}, e)
}

// link relates the steps of side a to those of side b. mirror is true for the reverse (stop) half of a symmetrical order.
func (p *planner) link(a, b side, e effects, mirror bool) {
	firstRes, secondRes := &p.s.Resources[a.res], &p.s.Resources[b.res]
	ends, begins := p.lastSteps(a, true), p.findAll(b.res, b.verb) // the steps that finish a, and those that begin b
	order := e&optionalOrder | secondWaits
	if mirror && (secondRes.Kind == model.Primitive || e&cancelsMigration == 0) {
		order |= unlessFirstMigrates
	}
	for _, x := range ends {
		for _, y := range begins {
			if p.runsInGuestOf(x, y) || p.runsInGuestOf(y, x) {
				continue // an order between a container and what lives in it would be a cycle, or redundant
			}
			p.relateWithMigration(x, y, order)
		}
	}
	if a.verb == stop && p.cloneOf(a.res) == nil {
		p.relateAll(p.probesBeforeStop(a.res), begins, secondWaits|bestEffort) // a probe may find it running, and then it stops first
	}
	dependent, primary := secondRes, firstRes
	if mirror {
		dependent, primary = firstRes, secondRes
	}
	notifyingBundle := p.isNotifyingBundle(firstRes)
	// With interleave=true, each instance is linked only to the other side's instance on the same node.
	interleaved := isCloneOrBundle(firstRes) && isCloneOrBundle(secondRes) && interleaves(dependent)
	notifyingBundleStops := notifyingBundle && a.verb.down()
	if interleaved && !notifyingBundleStops {
		firsts := p.instances(firstRes, a.verb, !notifyingBundle)
		for _, j := range p.instances(secondRes, b.verb, false) {
			if i := p.instanceOn(j.at, firsts); i != status.NoRes {
				p.link(side{i, a.verb, noStep}, side{j.res, b.verb, noStep}, e&^blocksIfStuck, mirror)
			}
		}
		if b.verb == start && !mirror && e&forcesSecond != 0 {
			p.linkUnplaced(p.instances(firstRes, a.verb, true), a.verb, p.instances(secondRes, start, false))
		}
		return
	}
	if mirror {
		if firstRes.Kind == model.Primitive && secondRes.Kind == model.Primitive {
			p.relateAll(ends, begins, e&blocksIfStuck)
		}
		if e&cancelsMigration != 0 && (firstRes.Managed || firstRes.Kind != model.Primitive) {
			p.relateToSide(ends, b, blocksIfNeeded) // a dependent that cannot stop keeps using its primary
		}
		switch {
		case dependent.Kind != model.Primitive: // a collective's members migrate live regardless of its dependencies
		case primary.Kind == model.Primitive || b.verb == demote:
			p.relateAll(ends, begins, e&cancelsMigration)
		case e&cancelsMigration != 0: // if a part of the primary only stops, it can do so after the dependent has migrated
			p.relateAll(ends, begins, mayCancelMigration)
		}
		return
	}
	if firstRes.Kind != model.Clone || isCloneOrBundle(secondRes) { // the waits exist by now; add the other effects
		p.relateToSide(ends, b, e&^secondWaits)
		return
	}
	p.relateToSide(ends, b, e&^secondWaits&^forcesSecond)
	// An instance that starts or restarts elsewhere does not disturb what depends on the clone.
	p.relateOnSameNode(p.primitiveSteps(a), p.leadingSteps(b), e&forcesSecond, ends)
}

// relateOnSameNode relates those firsts and seconds that share a node. blame[0] is named as the cause in the summary.
func (p *planner) relateOnSameNode(firsts, seconds []stepID, e effects, blame []stepID) {
	for _, x := range firsts {
		for _, y := range seconds {
			if p.steps[x].node == p.steps[y].node && p.steps[x].node != status.NoNode {
				p.relations = append(p.relations, relation{x, y, e, blame[0], y})
			}
		}
	}
}

// linkUnplaced orders each unplaced instance in seconds after the instance in firsts whose node sorts first.
func (p *planner) linkUnplaced(firsts []instance, v verb, seconds []instance) {
	for _, i := range seconds {
		if i.at != status.NoNode || p.s.Resources[i.res].Kind != model.Primitive {
			continue
		}
		for _, n := range p.s.NodesByName {
			if j := p.instanceOn(n, firsts); j != status.NoRes {
				ends := p.lastSteps(side{j, v, noStep}, false)
				p.relateAll(ends, []stepID{p.stepOrPlaceholder(i.res, start, false)}, secondWaits|forcesSecond|blocksSecond)
				break
			}
		}
	}
}

// runsInGuestOf reports whether step x happens on a guest node whose container is the resource of step y.
func (p *planner) runsInGuestOf(x, y stepID) bool {
	n := p.steps[x].node
	if n == status.NoNode || p.s.Nodes[n].Kind != status.Guest {
		return false
	}
	return p.s.Resources[p.s.Nodes[n].Connection].Container == p.steps[y].res
}

// relateToSide relates the steps in ends to the steps of side b and, for a collective, to those of its members.
func (p *planner) relateToSide(ends []stepID, b side, e effects) {
	for _, x := range ends {
		p.relateAll([]stepID{x}, p.findAll(b.res, b.verb), e)
		r := &p.s.Resources[b.res]
		if r.Kind == model.Primitive {
			continue
		}
		// The opening milestone owns these relations. forcesSecond is added separately, which decides the cause that is reported.
		begin := p.findAny(b.res, b.verb)
		members := p.primitiveSteps(b)
		for _, c := range r.Children {
			if p.s.Resources[c].Kind == model.Group {
				p.relate(x, p.findAny(c, b.verb), e&blocksSecond)
			}
		}
		for _, part := range [...]effects{^secondWaits &^ forcesSecond, forcesSecond} {
			for _, y := range slices.Backward(members) {
				p.relateFor(begin, x, y, e&part)
			}
		}
	}
}

func isCloneOrBundle(r *status.Resource) bool { return r.Kind == model.Clone || r.Kind == model.Bundle }

// interleaves reports whether each instance of a clone or bundle depends only on the instance on its own node.
func interleaves(r *status.Resource) bool { return cib.True(r.Meta["interleave"]) }

// instance is an instance of a clone or bundle, with the cluster node on which it starts or stops.
type instance struct {
	res status.ResID
	at  status.NodeID
}

// instances returns the instances of a clone, or one resource for each replica of a bundle. That is the service for a
// promotion or demotion, and on the first side of an order unless it stops. Otherwise it is the container.
func (p *planner) instances(r *status.Resource, v verb, first bool) (out []instance) {
	if r.Kind == model.Clone {
		for _, c := range r.Children {
			out = append(out, instance{c, p.nodeFor(c, v)})
		}
		return out
	}
	for _, c := range r.Bundle.Replicas {
		i := c.Container
		if c.Member != status.NoRes && (v == promote || v == demote || first && v != stop) {
			i = c.Member
		}
		out = append(out, instance{i, p.nodeFor(c.Container, v)})
	}
	return out
}

func (p *planner) instanceOn(n status.NodeID, of []instance) status.ResID {
	for _, c := range of {
		if c.at == n && n != status.NoNode {
			return c.res
		}
	}
	return status.NoRes
}

// nodeFor returns the node on which an instance carries out v: the planned one to start or promote, else the current one.
func (p *planner) nodeFor(r status.ResID, v verb) status.NodeID {
	for _, c := range p.s.Resources[r].Children {
		if n := p.nodeFor(c, v); n != status.NoNode {
			return n
		}
	}
	if v == promote { // even if an order has taken that node away: the promotion is then impossible there
		return p.in.Node[r]
	}
	if v.up() {
		return p.node[r]
	}
	return p.s.CurrentNode(r)
}

// lastSteps returns the steps that complete side a. A resource that is already stopped has none. If createMissing is set, a start
// or promotion that does not exist is created as an impossible step.
func (p *planner) lastSteps(a side, createMissing bool) []stepID {
	if p.s.Resources[a.res].Kind != model.Primitive {
		if t, ok := p.rounds[notifyKey{a.res, a.verb}]; ok {
			return []stepID{t.postDone}
		}
		if p.isNotifyingBundle(&p.s.Resources[a.res]) {
			return p.findAll(a.res, a.verb)
		}
		if ends := p.findAll(a.res, a.verb.end()); len(ends) > 0 || !a.verb.up() {
			return ends
		}
	}
	if a.verb.up() && createMissing {
		return []stepID{p.stepOrPlaceholder(a.res, a.verb, true)}
	}
	return p.findAll(a.res, a.verb)
}

// isNotifyingBundle reports whether r is a bundle whose service has notify=true. As in Pacemaker, what is ordered after it
// waits only for its opening milestone, because a bundle has no milestone for the end of the notifications.
func (p *planner) isNotifyingBundle(r *status.Resource) bool {
	return r.Bundle != nil && r.Bundle.Member != status.NoRes && p.s.Resources[r.Bundle.Member].Notify
}

// leadingSteps is like members, but returns only the first member's steps when an ordered group starts or is promoted.
func (p *planner) leadingSteps(b side) []stepID {
	if r := &p.s.Resources[b.res]; r.Kind == model.Group && b.verb.up() && len(r.Children) > 0 && p.isOrdered(r) {
		return p.primitiveSteps(side{r.Children[0], b.verb, noStep})
	}
	return p.primitiveSteps(b)
}

// primitiveSteps returns the steps of side b for all primitives in its resource. A bundle starts and stops through its containers.
func (p *planner) primitiveSteps(b side) (out []stepID) {
	r := &p.s.Resources[b.res]
	switch {
	case r.Kind == model.Primitive:
		return p.findAll(b.res, b.verb)
	case r.Kind == model.Bundle && (b.verb == start || b.verb == stop):
		for _, c := range r.Bundle.Replicas {
			out = append(out, p.findAll(c.Container, b.verb)...)
		}
		return out
	}
	for _, c := range r.Children {
		out = append(out, p.primitiveSteps(side{c, b.verb, noStep})...)
	}
	return out
}
