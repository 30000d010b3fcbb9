package actions

import (
	"slices"

	"systole/crm/config/model"
	"systole/crm/planning/status"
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
		p.addResourceSteps(&p.s.Resources[m])
		for _, v := range [...]verb{start, stop} {
			p.relate(p.findAny(r.Index, v), p.findAny(m, v), secondWaits)
			e := secondWaits | forcesSecondAlways
			if len(p.primitiveSteps(side{r.Index, v, noStep})) == 0 {
				e = secondWaits // no container starts (or stops), so the service alone does not force the bundle's milestone
			}
			p.relate(p.lastSteps(side{m, v, noStep}, false)[0], p.findAny(r.Index, v.end()), e)
		}
		p.relate(p.findAny(r.Index, stop), p.findAny(m, stop), forcesFirst) // so that what is ordered after the bundle stops before the service does
		if p.s.Resources[m].Promotable {
			p.relate(p.findAny(r.Index, stopped), p.findAny(r.Index, start), secondWaits)
			p.milestones(r, []status.ResID{m}, promote, demote)
			p.orderRoleChanges(r)
		}
	}
	for _, c := range r.Bundle.Replicas {
		p.relateAll([]stepID{p.findAny(r.Index, stop)}, p.findAll(c.Member, stop), secondWaits)
		for _, x := range p.findAll(c.Container, probe) { // a probe may find the container running, so starts wait for it
			if r.Bundle.Member != status.NoRes {
				p.relate(x, p.findAny(r.Bundle.Member, start), secondWaits)
			}
			for _, d := range r.Bundle.Replicas {
				if r.Bundle.PerHost == 1 && p.node[d.Container] == p.steps[x].node {
					p.relate(x, p.findAny(d.Container, start), secondWaits)
				}
			}
		}
		if c.IP != status.NoRes && p.findAny(c.Container, start) != noStep {
			p.stepOrPlaceholder(c.IP, start, false) // if the address has no node, its impossible start blocks the container
		}
		// There is no forcesSecond here: an address that restarts leaves its container running.
		p.relateAll(p.findAll(c.IP, start), p.findAll(c.Container, start), secondWaits|blocksSecond)
		p.relateAll(p.findAll(c.Container, stop), p.findAll(c.IP, stop), secondWaits|blocksIfStuck)
		e := secondWaits
		if !p.s.Resources[c.Container].IsActive() {
			e |= blocksSecond
		}
		p.relateAll([]stepID{p.findAny(c.Container, start)}, p.findAll(c.Remote, probe), e)
	}
}

// addUnplacedStarts creates an impossible start for a container that has no node, so that nothing starts inside it.
func (p *planner) addUnplacedStarts(c *status.Replica) {
	if x := p.findAny(c.Container, start); x == noStep || p.steps[x].node == status.NoNode {
		x := p.stepOrPlaceholder(c.Container, start, false)
		p.relateAll([]stepID{x}, p.findAll(c.Remote, start), secondWaits|blocksSecond)
		if !p.s.Resources[c.Container].IsActive() {
			p.relateAll([]stepID{x}, p.findAll(c.Remote, probe), secondWaits|blocksSecond)
		}
		for _, y := range append(p.findAll(c.Member, start), p.findAll(c.Member, promote)...) {
			p.relate(x, y, secondWaits|forcesSecond|blocksSecond)
			p.relate(p.findAny(c.Remote, start), y, blocksSecond) // the summary then names the connection as the cause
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
	for _, y := range p.findAll(inner, start) {
		p.relateWithMigration(p.findAny(outer, start), y, e)
	}
	for _, x := range p.findAll(inner, stop) {
		for _, y := range p.findAll(outer, stop) {
			if !slices.Contains(p.s.Resources[outer].Dangling, p.steps[y].node) { // that stop only ends an old migration
				p.relateWithMigration(x, y, secondWaits|forcesFirst)
			}
			p.relate(x, y, cancelsMigration) // inner can migrate live only if outer does so too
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
	return m != status.NoRes && p.willRun(p.findAny(m, start)) && (p.followsCollective(r) || slices.ContainsFunc(r.Bundle.Replicas, firstStart))
}

// followsCollective reports whether a bundle's start waits for a closing milestone or notification of another resource.
func (p *planner) followsCollective(r *status.Resource) bool {
	begin := p.findAny(r.Index, start)
	return slices.ContainsFunc(p.relations, func(w relation) bool {
		first := &p.steps[w.first]
		startWaitsForOther := w.second == begin && w.effects&secondWaits != 0 && first.res != r.Index
		return startWaitsForOther && (first.verb.closing() || first.notification.when != "")
	})
}

// orderAfterContainer makes r start after its container and stop before it.
func (p *planner) orderAfterContainer(r *status.Resource) {
	e := secondWaits | blocksSecond
	if g := r.Parent; g == status.NoRes || p.s.Resources[g].Kind != model.Group {
		e |= forcesSecond // restart r with its container; in a group, the order of the members decides that
	}
	if c := r.Container; c != status.NoRes && p.s.Resources[c].Blocked {
		p.stepOrPlaceholder(c, start, false) // the blocked container gets an impossible start, so that nothing starts inside it
	}
	p.orderInside(r.Container, r.Index, e)
}
