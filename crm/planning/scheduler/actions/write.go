package actions

import (
	"cmp"
	"slices"
	"strings"

	"systole/crm/config/model"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
)

// write converts the solved steps and relations into the result: the actions, the summary, the graph and its drawing.
func (p *planner) write() *Result {
	plan := &Plan{Actions: make([]Action, len(p.steps))}
	for i := range p.s.Resources {
		if r := &p.s.Resources[i]; r.Kind == model.Bundle && p.forcesBundleStart(r) {
			s := &p.steps[p.findAny(r.Index, start)]
			s.underway, s.impossible = true, false
		}
	}
	p.reachMilestones()
	for i := range p.steps {
		s := &p.steps[i]
		s.pseudo = s.pseudo || s.verb == start && p.migratesLive(s) // a live migration replaces the start
		plan.Actions[i] = Action{ID: transition.ActionID(i + 1), Key: s.key, Task: s.task, IntervalMillis: s.interval, Resource: s.res, Node: s.node,
			Optional: !s.needed, Runnable: !s.impossible, Pseudo: s.pseudo, InGraph: (s.needed || s.underway) && !s.impossible,
			Reason: s.cause.text, Cause: transition.ActionID(s.cause.from + 1)}
	}
	p.dropWeakCycles()
	edges := make([][]edge, len(p.steps))
	for _, r := range p.relations {
		first, second := &p.steps[r.first], &p.steps[r.second]
		monitorAfterNotify := second.verb == recurring && first.notification.when != "" && first.notification.operation != "demote"
		hidden := second.impossible && (monitorAfterNotify || slices.Contains(p.loadStopped, r.first)) // not worth drawing
		if r.effects&secondWaits == 0 || !p.drawn(r.first) || !p.drawn(r.second) || hidden {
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
		if p.drawn(stepID(i)) {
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

// drawn reports whether the DOT graph shows a step. It shows all needed steps, except impossible ones of unmanaged resources.
func (p *planner) drawn(x stepID) bool {
	s := &p.steps[x]
	return (s.needed || s.underway) && (!s.impossible || s.res == status.NoRes || p.s.Resources[s.res].Managed)
}

// drawnName returns the label of a step in the DOT graph.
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
		key = r.HistoryName() + "_" + s.notification.when + "_notify_" + s.notification.key + "_0"
	}
	if node == "" && !s.pseudo {
		node = "<none>"
	}
	return transition.DrawnName(key, node)
}

// edge is an arrow in the DOT graph, from a step that is waited for. It is solid if the wait is enforced.
type edge struct {
	from  stepID
	solid bool
}
