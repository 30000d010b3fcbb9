package display

import (
	"fmt"
	"strconv"

	"systole/crm/config/cib"
	"systole/crm/planning/scheduler"
	"systole/crm/planning/simulate"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
)

// ActionText returns an action's line in crm_simulate's section "Executing Cluster Transition".
func ActionText(s simulate.Step) string {
	a := s.Action
	switch {
	case a.Kind == transition.KindPseudo:
		text := "Pseudo action:   " + a.Key
		if a.Node != "" {
			text += " on " + a.Node
		}
		return text
	case a.Kind == transition.KindResource:
		return fmt.Sprintf("Resource action: %-15s %s on %s", s.Resource, taskText(a), a.Node)
	case a.Task == transition.TaskFence:
		return "Fencing " + a.Node + " (" + a.Meta("stonith_action") + ")"
	}
	text := "Cluster action:  " + a.Task
	if s.Resource != "" {
		text += " for " + s.Resource
	}
	return text + " on " + a.Node
}

func taskText(a *transition.Action) string {
	if ms := a.Interval().Milliseconds(); ms > 0 {
		return a.Task + "=" + strconv.FormatInt(ms, 10)
	}
	return a.Task
}

// actionElement returns an action's element in crm_simulate's XML.
func actionElement(s simulate.Step) *cib.Element {
	a := s.Action
	switch {
	case a.Kind == transition.KindPseudo:
		return element("pseudo_action", "task", a.Key, "node", a.Node)
	case a.Kind == transition.KindResource:
		e := cib.New("rsc_action", "resource", s.Resource, "op", a.Task, "node", a.Node)
		if ms := a.Interval().Milliseconds(); ms > 0 {
			e = e.With("interval", strconv.FormatInt(ms, 10))
		}
		return e
	case a.Task == transition.TaskFence:
		return cib.New("fencing_action", "target", a.Node, "op", a.Meta("stonith_action"))
	}
	return element("cluster_action", "task", a.Task, "node", a.Node, "id", s.Resource)
}

// WholeDrawing returns the transition graph for Graphviz, including the actions that will not run (crm_simulate --all-actions).
func WholeDrawing(r *scheduler.Result) transition.Drawing {
	var d transition.Drawing
	name := func(a *scheduler.Action) string {
		if a.Node == status.NoNode {
			return a.Key
		}
		return transition.DrawnName(a.Key, r.Status.Nodes[a.Node].Name)
	}
	for i := range r.Plan.Actions {
		a := &r.Plan.Actions[i]
		d.Actions = append(d.Actions, transition.DrawnAction{Name: name(a), Executed: a.InGraph, Optional: a.Optional, Pseudo: a.Pseudo})
		for _, id := range a.Before {
			first := &r.Plan.Actions[id-1] // action IDs count from 1
			d.Edges = append(d.Edges, transition.DrawnEdge{From: name(first), To: name(a), Solid: a.InGraph && first.InGraph})
		}
	}
	return d
}
