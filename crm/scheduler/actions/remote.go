package actions

import (
	"slices"

	"systole/crm/status"
)

// This file orders actions on remote and guest nodes, which can be reached only while their connection resource runs.

// probesBeforeStop returns the probes of r for which a stop may wait. It leaves out those behind a connection that moves
// or stops: they wait for stops themselves, which would form a cycle.
func (p *planner) probesBeforeStop(r status.ResID) []id {
	return slices.DeleteFunc(p.all(r, probe), func(x id) bool {
		n := p.steps[x].node
		if n == status.NoNode {
			return true
		}
		c := p.s.Nodes[n].Connection
		return c != status.NoRes && (p.s.CurrentNode(c) != p.node[c] || p.stops(&p.s.Resources[c]))
	})
}

// throughConnections orders the steps of r on remote and guest nodes after the connection's start, or before its stop.
func (p *planner) throughConnections(r *status.Resource) {
	for _, x := range p.stepsOf[r.Index] {
		s := &p.steps[x]
		if s.node == status.NoNode || p.s.Nodes[s.node].Connection == status.NoRes {
			continue
		}
		node := &p.s.Nodes[s.node]
		c := &p.s.Resources[node.Connection]
		up, down := p.at(c.Index, start), p.all(c.Index, stop)
		switch s.verb {
		case start, promote:
			up = p.placeholder(c.Index, start, false)
			p.relate(up, x, waits|gates|unlessMoved)
			if c.Container != status.NoRes {
				p.relate(p.at(c.Container, start), x, waits|pulls|gates)
			}
			if s.verb == start && (!c.IsActive() || c.PartialTarget != status.NoNode) {
				for _, y := range p.all(r.Index, stop) {
					if p.steps[y].node != s.node {
						p.relate(up, y, waits|unlessMoved|bestEffort)
					}
				}
			}
		case migrateFrom, clearFailures:
			p.relate(up, x, waits|gates)
		case recurring:
			p.relate(up, x, waits|pulls|gates)
			s.impossible = s.impossible || r.ActiveOn(s.node) && p.node[r.Index] == status.NoNode && !s.needed // it ends with the stop
		case deleteHistory:
			p.relate(up, x, waits)
		case probe:
			if p.node[c.Index] != status.NoNode {
				p.relate(up, x, waits|gates)
				continue
			}
			if !s.impossible {
				p.relateAll([]id{x}, down, waits)
			}
		case stop, demote:
			switch {
			case p.outOfReach(s.node):
			case p.willBeFenced(s.node) && (node.Kind == status.Guest || p.node[c.Index] == status.NoNode):
			case p.nodePlans[s.node].outcome == reconnected:
				p.relate(up, x, waits|gates)
			case s.verb == stop || !p.willBeFenced(s.node):
				e := waits
				if node.Kind == status.Remote { // a guest's connection goes where its container goes
					e |= gatesIfStuck
				}
				for _, y := range down {
					p.relate(x, y, e)
					p.relateAll(p.probesBeforeStop(r.Index), []id{y}, waits|bestEffort)
				}
			}
		}
	}
}
