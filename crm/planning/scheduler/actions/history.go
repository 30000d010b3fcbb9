package actions

import (
	"cmp"

	"systole/crm/planning/status"
)

// addStepsFromHistory creates the steps that the status asks for because of past operations (Status.Wants), and the fencings for tickets.
func (p *planner) addStepsFromHistory() {
	for _, w := range p.s.Wants {
		switch w.Kind {
		case status.WantStop:
			if w.Node == status.NoNode { // no node is given: stop the resource where it currently runs
				if w.Node = p.s.CurrentNode(w.Res); w.Node == status.NoNode {
					continue
				}
			}
			x := p.ensure(w.Res, stop, w.Node)
			p.markNeeded(x, w.Reason)
			p.steps[x].impossible = p.unreachable(w.Node) || !p.s.Resources[w.Res].Managed
		case status.WantDemote:
			p.markNeeded(p.ensure(w.Res, demote, w.Node), w.Reason)
		case status.WantRecurring:
			p.recurringStep(w.Res, w.Node, w.Task, w.IntervalMillis)
		case status.WantClear:
			x := p.ensure(w.Res, clearFailures, w.Node)
			if p.s.Resources[w.Res].Managed {
				p.markNeeded(x, w.Reason)
				if n, ok := p.s.Node(p.s.Resources[w.Res].ID); ok && n.Kind == status.Remote && p.willBeFenced(n.Index) {
					// The resource is a connection. Keep its failure on record until its remote node has been fenced.
					p.relate(p.fence(n.Index, p.nodePlans[n.Index].reason), x, secondWaits)
				}
			}
		case status.WantForget:
			p.markNeeded(p.addStep(step{verb: unlock, res: w.Res, node: w.Node}), w.Reason)
		case status.WantFence:
			p.fence(w.Node, w.Reason)
		}
	}
	for _, f := range p.in.Fence {
		p.fence(f.Node, f.Reason)
	}
}

// markNeeded marks a step as needed. The reason is kept only if the step has none yet.
func (p *planner) markNeeded(x stepID, reason string) {
	s := &p.steps[x]
	s.needed, s.cause.text = true, cmp.Or(s.cause.text, reason)
}

// recurringStep returns the step of a recurring operation on a node, and creates it if necessary.
func (p *planner) recurringStep(r status.ResID, n status.NodeID, task string, interval uint32) stepID {
	if x := p.findRecurring(r, n, task, interval); x != noStep {
		return x
	}
	return p.addStep(step{verb: recurring, task: task, interval: interval, res: r, node: n})
}
