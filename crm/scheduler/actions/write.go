package actions

import (
	"cmp"
	"slices"
	"strings"

	"systole/crm/model"
	"systole/crm/status"
	"systole/crm/transition"
)

// write converts the solved steps and relations into the result: the actions, the summary, the graph and its drawing.
func (p *planner) write() *Result {
	plan := &Plan{Actions: make([]Action, len(p.steps))}
	for i := range p.s.Resources {
		if r := &p.s.Resources[i]; r.Kind == model.Bundle && p.forcesBundleStart(r) {
			s := &p.steps[p.at(r.Index, start)]
			s.underway, s.impossible = true, false
		}
	}
	p.reachMilestones()
	for i := range p.steps {
		s := &p.steps[i]
		s.pseudo = s.pseudo || s.verb == start && p.live(s)
		plan.Actions[i] = Action{ID: transition.ActionID(i + 1), Key: s.key, Task: s.task, IntervalMillis: s.interval, Resource: s.res, Node: s.node,
			Optional: !s.needed, Runnable: !s.impossible, Pseudo: s.pseudo, InGraph: (s.needed || s.underway) && !s.impossible,
			Reason: s.cause.text, Cause: transition.ActionID(s.cause.from + 1)}
	}
	p.dropWeakCycles()
	edges := make([][]edge, len(p.steps))
	for _, r := range p.relations {
		first, second := &p.steps[r.first], &p.steps[r.second]
		if r.effects&waits == 0 || !p.drawn(r.first) || !p.drawn(r.second) || second.impossible && slices.Contains(p.loadStopped, r.first) ||
			second.impossible && second.verb == recurring && first.notice.when != "" && first.notice.operation != "demote" {
			continue
		}
		solid := p.enforced(&r)
		if solid {
			plan.Actions[r.second].Before = append(plan.Actions[r.second].Before, transition.ActionID(r.first+1))
		}
		edges[r.second] = append(edges[r.second], edge{r.first, solid})
	}
	for i := range plan.Actions {
		a := &plan.Actions[i]
		slices.Sort(a.Before)
		a.Before = slices.Compact(a.Before)
	}
	plan.Changes = p.summary()
	r := &Result{Plan: plan}
	if !p.in.PlanOnly {
		r.Graph = p.graph(plan)
		r.Graph.Drawing = p.drawing(plan, edges)
	}
	r.RecheckBy = earliest(p.recheckBy(), p.s.Options.Until)
	return r
}

// drawing returns the nodes and edges for the plan's DOT output.
func (p *planner) drawing(plan *Plan, edges [][]edge) (drawing transition.Drawing) {
	for i, a := range plan.Actions {
		if p.drawn(id(i)) {
			drawing.Actions = append(drawing.Actions, transition.DrawnAction{Name: p.drawnName(&p.steps[i]), Executed: a.InGraph, Pseudo: a.Pseudo})
		}
	}
	for x, to := range slices.Backward(edges) {
		slices.SortFunc(to, func(a, b edge) int { return cmp.Compare(a.from, b.from) })
		for _, e := range slices.Compact(to) {
			drawing.Edges = append(drawing.Edges, transition.DrawnEdge{From: p.drawnName(&p.steps[e.from]), To: p.drawnName(&p.steps[x]), Solid: e.solid})
		}
	}
	return drawing
}

// drawn reports whether the picture shows a step: what is wanted, but not what an unmanaged resource cannot do.
func (p *planner) drawn(x id) bool {
	s := &p.steps[x]
	return (s.needed || s.underway) && (!s.impossible || s.res == status.NoRes || p.s.Resources[s.res].Managed)
}

// drawnName returns what the picture calls a step.
func (p *planner) drawnName(s *step) string {
	key, node := s.key, p.s.NameOf(s.node)
	switch {
	case s.verb == shutdown:
		return transition.DrawnName("do_shutdown", node)
	case s.verb == unfence:
		return "stonith 'on' " + node
	case s.verb == fence:
		return "stonith '" + p.fenceAction(s.node) + "' " + node
	case s.res == status.NoRes:
		return transition.DrawnName(key, node)
	}
	r := &p.s.Resources[s.res]
	if r.HistoryID != "" {
		key = strings.Replace(key, r.ID+"_", r.HistoryID+"_", 1)
	}
	switch {
	case s.verb == cancel:
		key = "Cancel " + key
	case s.verb == notify && r.HistoryID != "":
		key = r.HistoryName() + "_" + s.notice.when + "_notify_" + s.notice.key + "_0"
	}
	if node == "" && !s.pseudo {
		node = "<none>"
	}
	return transition.DrawnName(key, node)
}

// edge is a wait for a step; solid if both will happen.
type edge struct {
	from  id
	solid bool
}
