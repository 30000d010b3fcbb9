package actions

import (
	"slices"

	"systole/crm/planning/status"
)

// This file orders actions on remote and guest nodes, which can be reached only while their connection resource runs.

// probesBeforeStop returns the probes of r for which a stop may wait. It leaves out those behind a connection that moves
// or stops: they wait for stops themselves, which would form a cycle.
func (p *planner) probesBeforeStop(r status.ResID) []stepID {
	return slices.DeleteFunc(p.findAll(r, probe), func(x stepID) bool {
		n := p.steps[x].node
		if n == status.NoNode {
			return true
		}
		conn := p.s.Nodes[n].Connection
		return conn != status.NoRes && (p.s.CurrentNode(conn) != p.node[conn] || p.stopsWhereActive(&p.s.Resources[conn]))
	})
}

// orderAroundConnections orders the steps of r on remote and guest nodes after the connection's start, or before its stop.
func (p *planner) orderAroundConnections(r *status.Resource) {
	for _, x := range p.stepsOf[r.Index] {
		s := &p.steps[x]
		if s.node == status.NoNode || p.s.Nodes[s.node].Connection == status.NoRes {
			continue
		}
		node := &p.s.Nodes[s.node]
		conn := &p.s.Resources[node.Connection]
		connStart, connStops := p.findAny(conn.Index, start), p.findAll(conn.Index, stop)
		switch s.verb {
		case start, promote:
			connStart = p.stepOrPlaceholder(conn.Index, start, false)
			p.relate(connStart, x, secondWaits|blocksSecond|unlessSecondMigrates)
			if conn.Container != status.NoRes {
				p.relate(p.findAny(conn.Container, start), x, secondWaits|forcesSecond|blocksSecond)
			}
			// r keeps running on its old node until the new node is connected.
			if s.verb == start && (!conn.IsActive() || conn.PartialTarget != status.NoNode) {
				for _, y := range p.findAll(r.Index, stop) {
					if p.steps[y].node != s.node {
						p.relate(connStart, y, secondWaits|unlessSecondMigrates|bestEffort)
					}
				}
			}
		case migrateFrom, clearFailures:
			p.relate(connStart, x, secondWaits|blocksSecond)
		case recurring:
			p.relate(connStart, x, secondWaits|forcesSecond|blocksSecond)
			s.impossible = s.impossible || r.ActiveOn(s.node) && p.node[r.Index] == status.NoNode && !s.needed // the stop ends it
		case deleteHistory:
			p.relate(connStart, x, secondWaits)
		case probe:
			if p.node[conn.Index] != status.NoNode {
				p.relate(connStart, x, secondWaits|blocksSecond)
				continue
			}
			if !s.impossible { // the connection is about to close: probe first
				p.relateAll([]stepID{x}, connStops, secondWaits)
			}
		case stop, demote:
			switch {
			case p.unreachable(s.node): // the stop is impossible anyway
			case p.willBeFenced(s.node) && (node.Kind == status.Guest || p.node[conn.Index] == status.NoNode): // fencing replaces the stop
			case p.nodePlans[s.node].outcome == reconnected: // the broken connection must be restored before r can stop
				p.relate(connStart, x, secondWaits|blocksSecond)
			case s.verb == stop || !p.willBeFenced(s.node): // the normal case: r stops before the connection closes
				e := secondWaits
				if node.Kind == status.Remote { // a guest's connection goes where its container goes
					e |= blocksIfStuck
				}
				for _, y := range connStops {
					p.relate(x, y, e)
					p.relateAll(p.probesBeforeStop(r.Index), []stepID{y}, secondWaits|bestEffort)
				}
			}
		}
	}
}
