package actions

import (
	"slices"

	"systole/crm/cib"
	"systole/crm/model"
	"systole/crm/status"
)

// applyOrders turns orders between resources into relations between steps. Nobody after it knows what a clone is.
func (p *planner) applyOrders() {
	for _, o := range p.orders {
		switch {
		case o.first.res == status.NoRes:
			p.carry([]id{o.first.step}, o.second, o.effects)
		case o.second.res == status.NoRes:
			p.counted(o.first, o.second.step, o.effects)
		case p.comesTooLate(o):
		default:
			p.link(o.first, o.second, o.effects, o.mirror)
		}
	}
}

// comesTooLate says that an order only asks a supplementary resource to make way before a primitive stops, and that
// fencing stops that primitive. Whatever follows the fencing would wait for nothing.
func (p *planner) comesTooLate(o order) bool {
	first, second := &p.s.Resources[o.first.res], &p.s.Resources[o.second.res]
	betweenStops := o.first.verb == stop && o.second.verb == stop
	if !betweenStops || o.effects&mild == 0 || !first.Supplements() || second.Kind != model.Primitive {
		return false
	}
	survives := func(n status.NodeID) bool { return !p.willBeFenced(n) }
	return len(second.Active) > 0 && !slices.ContainsFunc(second.Active, survives)
}

// counted lets a milestone count what can act: a resource, or each instance of a clone.
func (p *planner) counted(a side, m id, e effects) {
	if r := &p.s.Resources[a.res]; r.Kind == model.Clone {
		for _, c := range r.Children {
			p.counted(side{c, a.verb, none}, m, e)
		}
		return
	}
	p.relateAll(p.last(a, true), []id{m}, e)
}

// link relates what one resource does to what another does.
func (p *planner) link(a, b side, e effects, mirror bool) {
	one, other := &p.s.Resources[a.res], &p.s.Resources[b.res]
	ends, first, order := p.last(a, true), p.all(b.res, b.verb), e&mild|waits
	if mirror && (other.Kind == model.Primitive || e&breaks == 0) {
		order |= unlessLive
	}
	for _, x := range ends {
		for _, y := range first {
			if p.within(x, y) || p.within(y, x) {
				continue // an order between a container and what lives in it would be a circle, or says what holds anyway
			}
			p.precede(x, y, order)
		}
	}
	if a.verb == stop && p.cloneOf(a.res) == nil {
		p.relateAll(p.looks(a.res), first, waits|courtesy) // a probe may find it running, and then it stops first
	}
	dependent, primary := other, one
	if mirror {
		dependent, primary = one, other
	}
	early := p.early(one)
	if many(one) && many(other) && interleaves(dependent) && !(early && a.verb.down()) {
		firsts := p.copies(one, a.verb, !early)
		for _, j := range p.copies(other, b.verb, false) {
			if i := p.partner(j.at, firsts); i != status.NoRes {
				p.link(side{i, a.verb, none}, side{j.res, b.verb, none}, e&^sticks, mirror)
			}
		}
		if b.verb == start && !mirror && e&pulls != 0 {
			p.spare(p.copies(one, a.verb, true), a.verb, p.copies(other, start, false))
		}
		return
	}
	if mirror {
		if one.Kind == model.Primitive && other.Kind == model.Primitive {
			p.relateAll(ends, first, e&sticks)
		}
		if e&breaks != 0 && (one.Managed || one.Kind != model.Primitive) {
			p.carry(ends, b, holds) // it goes on using what it depends on
		}
		switch {
		case dependent.Kind != model.Primitive: // the members of a collective migrate whatever it depends on
		case primary.Kind == model.Primitive || b.verb == demote:
			p.relateAll(ends, first, e&breaks)
		case e&breaks != 0: // a part that stops for good does so when the migration is over
			p.relateAll(ends, first, hinders)
		}
		return
	}
	if one.Kind != model.Clone || many(other) {
		p.carry(ends, b, e&^waits)
		return
	}
	p.carry(ends, b, e&^waits&^pulls)
	// An instance that starts or restarts elsewhere does not disturb what depends on the clone.
	p.beside(p.members(a), p.heads(b), e&pulls, ends)
}

// beside relates steps on the same node. Reasons name the collective's step, the first of those told.
func (p *planner) beside(firsts, seconds []id, e effects, told []id) {
	for _, x := range firsts {
		for _, y := range seconds {
			if p.steps[x].node == p.steps[y].node && p.steps[x].node != status.NoNode {
				p.relations = append(p.relations, relation{x, y, e, told[0], y})
			}
		}
	}
}

// spare has instances without a place ask for the foremost instance that they could be with.
func (p *planner) spare(firsts []copied, do verb, seconds []copied) {
	for _, i := range seconds {
		if i.at != status.NoNode || p.s.Resources[i.res].Kind != model.Primitive {
			continue
		}
		for _, n := range p.s.NodesByName {
			if j := p.partner(n, firsts); j != status.NoRes {
				p.relateAll(p.last(side{j, do, none}, false), []id{p.missing(i.res, start, false)}, waits|pulls|gates)
				break
			}
		}
	}
}

// within tells whether a step happens on a guest node that lives in the other's resource.
func (p *planner) within(x, y id) bool {
	n := p.steps[x].node
	if n == status.NoNode || p.s.Nodes[n].Kind != status.Guest {
		return false
	}
	return p.s.Resources[p.s.Nodes[n].Connection].Container == p.steps[y].res
}

// carry relates some steps to all that a resource does.
func (p *planner) carry(ends []id, b side, e effects) {
	for _, x := range ends {
		p.relateAll([]id{x}, p.all(b.res, b.verb), e)
		r := &p.s.Resources[b.res]
		if r.Kind == model.Primitive {
			continue
		}
		// The milestone at which they begin asks for its members, one by one: first what they need, then what they cannot do.
		begin := p.at(b.res, b.verb)
		members := p.members(b)
		for _, c := range r.Children {
			if p.s.Resources[c].Kind == model.Group {
				p.relate(x, p.at(c, b.verb), e&gates)
			}
		}
		for _, part := range [...]effects{^waits &^ pulls, pulls} {
			for _, y := range slices.Backward(members) {
				p.relateFor(begin, x, y, e&part)
			}
		}
	}
}

// many tells whether a resource is one of many alike instances.
func many(r *status.Resource) bool { return r.Kind == model.Clone || r.Kind == model.Bundle }

// interleaves tells whether each instance of a collective depends on the one beside it alone.
func interleaves(r *status.Resource) bool { return cib.True(r.Meta["interleave"]) }

// copied is an instance, and the cluster's node on which it comes or goes.
type copied struct {
	res status.ResID
	at  status.NodeID
}

// copies are the instances of a clone, or what counts for the replicas of a bundle: as the first side of an order the service
// inside, unless it stops; as the second the container, unless it is about promotion.
func (p *planner) copies(r *status.Resource, v verb, first bool) (out []copied) {
	if r.Kind == model.Clone {
		for _, c := range r.Children {
			out = append(out, copied{c, p.where(c, v)})
		}
		return out
	}
	for _, c := range r.Bundle.Replicas {
		i := c.Container
		if c.Member != status.NoRes && (v == promote || v == demote || first && v != stop) {
			i = c.Member
		}
		out = append(out, copied{i, p.where(c.Container, v)})
	}
	return out
}

// partner is the instance on a node, NoRes without one.
func (p *planner) partner(n status.NodeID, of []copied) status.ResID {
	for _, c := range of {
		if c.at == n && n != status.NoNode {
			return c.res
		}
	}
	return status.NoRes
}

// where is the node on which an instance goes up, or down.
func (p *planner) where(r status.ResID, v verb) status.NodeID {
	for _, c := range p.s.Resources[r].Children {
		if n := p.where(c, v); n != status.NoNode {
			return n
		}
	}
	if v == promote { // also where an order denies it the place: the promotion is impossible there
		return p.in.Node[r]
	}
	if v.up() {
		return p.node[r]
	}
	return p.s.CurrentNode(r)
}

// last are the steps after which a resource has done something. What is down already has stopped; a start or promotion that
// does not exist counts as impossible.
func (p *planner) last(a side, wanted bool) []id {
	if p.s.Resources[a.res].Kind != model.Primitive {
		if t, ok := p.rounds[a]; ok {
			return []id{t.postDone}
		}
		if p.early(&p.s.Resources[a.res]) {
			return p.all(a.res, a.verb)
		}
		if ends := p.all(a.res, a.verb.end()); len(ends) > 0 || !a.verb.up() {
			return ends
		}
	}
	if a.verb.up() && wanted {
		return []id{p.missing(a.res, a.verb, true)}
	}
	return p.all(a.res, a.verb)
}

// early tells of a bundle whose service notifies its instances. What follows it waits only until it begins, as Pacemaker has it:
// a bundle itself never tells that all were told.
func (p *planner) early(r *status.Resource) bool {
	return r.Bundle != nil && r.Bundle.Member != status.NoRes && p.s.Resources[r.Bundle.Member].Notify
}

// heads are the steps through which the members of a group hear of it: they follow one another.
func (p *planner) heads(b side) []id {
	if r := &p.s.Resources[b.res]; r.Kind == model.Group && b.verb.up() && len(r.Children) > 0 && p.follows(r) {
		return p.members(side{r.Children[0], b.verb, none})
	}
	return p.members(b)
}

// members are the steps of all primitives in a resource that do something.
func (p *planner) members(b side) (out []id) {
	r := &p.s.Resources[b.res]
	switch {
	case r.Kind == model.Primitive:
		return p.all(b.res, b.verb)
	case r.Kind == model.Bundle && (b.verb == start || b.verb == stop):
		for _, c := range r.Bundle.Replicas {
			out = append(out, p.all(c.Container, b.verb)...)
		}
		return out
	}
	for _, c := range r.Children {
		out = append(out, p.members(side{c, b.verb, none})...)
	}
	return out
}
