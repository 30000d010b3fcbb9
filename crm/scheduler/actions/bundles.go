package actions

import (
	"slices"

	"systole/crm/model"
	"systole/crm/status"
)

// This file plans the actions of bundles (replicated containers), and of other resources that run in a container.

// bundle creates and orders the steps of a bundle. Each replica starts in this order: address, container, connection, service.
func (p *planner) bundle(r *status.Resource) {
	var containers []status.ResID
	for _, i := range r.Children {
		c := &p.s.Resources[i]
		if c.Kind == model.Primitive {
			p.primitive(c)
		}
		if c.ReplicaContainer {
			containers = append(containers, i)
		}
	}
	p.milestones(r, containers, start, stop)
	if m := r.Bundle.Member; m != status.NoRes {
		p.resource(&p.s.Resources[m])
		for _, v := range [...]verb{start, stop} {
			p.relate(p.at(r.Index, v), p.at(m, v), waits)
			e := waits | pullsAlways
			if len(p.members(side{r.Index, v, none})) == 0 {
				e = waits // no container does it
			}
			p.relate(p.lastSteps(side{m, v, none}, false)[0], p.at(r.Index, v.end()), e)
		}
		p.relate(p.at(r.Index, stop), p.at(m, stop), pullsBack) // so that what is ordered after the bundle stops before the service does
		if p.s.Resources[m].Promotable {
			p.relate(p.at(r.Index, stopped), p.at(r.Index, start), waits)
			p.milestones(r, []status.ResID{m}, promote, demote)
			p.orderRoleChanges(r)
		}
	}
	for _, c := range r.Bundle.Replicas {
		p.relateAll([]id{p.at(r.Index, stop)}, p.all(c.Member, stop), waits)
		for _, x := range p.all(c.Container, probe) {
			if r.Bundle.Member != status.NoRes {
				p.relate(x, p.at(r.Bundle.Member, start), waits)
			}
			for _, d := range r.Bundle.Replicas {
				if r.Bundle.PerHost == 1 && p.node[d.Container] == p.steps[x].node {
					p.relate(x, p.at(d.Container, start), waits)
				}
			}
		}
		if c.IP != status.NoRes && p.at(c.Container, start) != none {
			p.placeholder(c.IP, start, false) // an address without a place keeps its container down
		}
		p.relateAll(p.all(c.IP, start), p.all(c.Container, start), waits|gates) // an address that restarts leaves its container running
		p.relateAll(p.all(c.Container, stop), p.all(c.IP, stop), waits|gatesIfStuck)
		e := waits
		if !p.s.Resources[c.Container].IsActive() {
			e |= gates
		}
		p.relateAll([]id{p.at(c.Container, start)}, p.all(c.Remote, probe), e)
	}
}

// addUnplacedStarts creates an impossible start for a container that has no node, so that nothing starts inside it.
func (p *planner) addUnplacedStarts(c *status.Replica) {
	if x := p.at(c.Container, start); x == none || p.steps[x].node == status.NoNode {
		x := p.placeholder(c.Container, start, false)
		p.relateAll([]id{x}, p.all(c.Remote, start), waits|gates)
		if !p.s.Resources[c.Container].IsActive() {
			p.relateAll([]id{x}, p.all(c.Remote, probe), waits|gates)
		}
		for _, y := range append(p.all(c.Member, start), p.all(c.Member, promote)...) {
			p.relate(x, y, waits|pulls|gates)
			p.relate(p.at(c.Remote, start), y, gates) // the summary then names the connection as the cause
		}
	}
	if c.Member != status.NoRes {
		p.ensurePlaceholder(c.Container, probe)
	}
}

// orderInside makes inner, which runs in outer or needs it, start after outer and stop before it.
func (p *planner) orderInside(outer, inner status.ResID, e effects) {
	if outer == status.NoRes {
		return
	}
	for _, y := range p.all(inner, start) {
		p.precede(p.at(outer, start), y, e)
	}
	for _, x := range p.all(inner, stop) {
		for _, y := range p.all(outer, stop) {
			if !slices.Contains(p.s.Resources[outer].Dangling, p.steps[y].node) { // that stop only ends an old migration
				p.precede(x, y, waits|pullsBack)
			}
			p.relate(x, y, cancelsMigration) // it migrates live only together with the other
		}
	}
}

// forcesBundleStart reports whether a bundle's start milestone belongs in the graph even if no container starts. It does
// if the service inside starts, and either was inactive or the bundle is ordered after another group, clone or bundle.
func (p *planner) forcesBundleStart(r *status.Resource) bool {
	m := r.Bundle.Member
	firstStart := func(c status.Replica) bool {
		return p.anyNeeded(c.Member, start) && !p.s.Resources[c.Member].IsActive()
	}
	return m != status.NoRes && p.happens(p.at(m, start)) && (p.followsCollective(r) || slices.ContainsFunc(r.Bundle.Replicas, firstStart))
}

// followsCollective reports whether a bundle's start waits for the milestone at which another group, clone or bundle has done something.
func (p *planner) followsCollective(r *status.Resource) bool {
	begin := p.at(r.Index, start)
	return slices.ContainsFunc(p.relations, func(w relation) bool {
		first := &p.steps[w.first]
		return w.second == begin && w.effects&waits != 0 && first.res != r.Index && (first.verb >= running && first.verb <= demoted || first.notice.when != "")
	})
}

// orderAfterContainer makes r start after its container and stop before it.
func (p *planner) orderAfterContainer(r *status.Resource) {
	e := waits | gates
	if g := r.Parent; g == status.NoRes || p.s.Resources[g].Kind != model.Group {
		e |= pulls // the members of a group follow one another
	}
	if c := r.Container; c != status.NoRes && p.s.Resources[c].Blocked {
		p.placeholder(c, start, false) // so nothing starts in it
	}
	p.orderInside(r.Container, r.Index, e)
}
