package actions

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/config/score"
	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
)

// This file converts the solved plan into the transition graph that the controller executes.

// graph builds the transition graph from the steps that will happen: resource by resource, with actions on nodes last.
func (p *planner) graph(plan *Plan) *transition.Graph {
	g := &transition.Graph{Options: p.graphOptions()}
	for _, x := range p.graphOrder() {
		if a := &plan.Actions[x]; a.InGraph {
			g.Synapses = append(g.Synapses, transition.Synapse{Action: p.graphAction(x), Inputs: a.Before, Priority: p.priority(x)})
		}
	}
	return g
}

func (p *planner) graphOptions() transition.Options {
	o := &p.s.Options
	g := transition.Options{ClusterDelay: o.Text("cluster-delay"), FencingTimeout: o.Text("fencing-timeout"),
		FailedStopOffset: "INFINITY", FailedStartOffset: "INFINITY",
		TransitionID: p.in.TransitionID, MigrationLimit: -1}
	if !o.Truth("start-failure-is-fatal") {
		g.FailedStartOffset = "1"
	}
	g.BatchLimit, _ = strconv.Atoi(o.Text("batch-limit")) // an invalid value gives 0, which means no limit
	if n, err := strconv.Atoi(o.Text("migration-limit")); err == nil && n != -1 {
		g.MigrationLimit, g.MigrationLimitText = n, o.Text("migration-limit")
	}
	if t := p.recheckBy(); !t.IsZero() {
		g.RecheckBy = t.Unix()
	}
	return g
}

// recheckBy returns when a time-based rule or timeout may next change the plan. It ignores rules in the cluster options.
func (p *planner) recheckBy() time.Time {
	return earliest(p.s.RecheckBy, p.in.RecheckBy, p.ev.RecheckBy)
}

// earliest returns the earliest of the times that are not zero.
func earliest(moments ...time.Time) (first time.Time) {
	for _, t := range moments {
		if first.IsZero() || !t.IsZero() && t.Before(first) {
			first = t
		}
	}
	return first
}

// graphOrder returns the steps in the order of the graph. The steps of each resource are listed newest first. A group's
// milestones precede its members, and a clone's follow its instances. Bundle milestones and actions on nodes come last.
func (p *planner) graphOrder() []stepID {
	out := make([]stepID, 0, len(p.steps))
	appendSteps := func(r status.ResID) {
		for _, x := range slices.Backward(p.stepsOf[r]) {
			out = append(out, x)
		}
	}
	var walk func(r *status.Resource)
	walk = func(r *status.Resource) {
		if r.Kind == model.Group {
			appendSteps(r.Index)
		}
		if r.Kind == model.Bundle {
			if r.Bundle.Member != status.NoRes {
				walk(&p.s.Resources[r.Bundle.Member])
			}
			for _, c := range r.Children {
				if c != r.Bundle.Member {
					appendSteps(c)
				}
			}
		} else {
			for _, c := range p.children(r) {
				walk(&p.s.Resources[c])
			}
		}
		if r.Kind != model.Group && r.Kind != model.Bundle {
			appendSteps(r.Index)
		}
	}
	for _, r := range p.in.Order {
		walk(&p.s.Resources[r])
	}
	for i := len(p.steps) - 1; i >= 0; i-- {
		if r := p.steps[i].res; r == status.NoRes || p.s.Resources[r].Kind == model.Bundle {
			out = append(out, stepID(i))
		}
	}
	return out
}

// priority returns the priority of a step in the graph. INFINITY lets it run after other actions have failed; the closing
// milestones of clones have that, so that the notifications are still sent.
func (p *planner) priority(x stepID) int {
	s := &p.steps[x]
	if s.res == status.NoRes {
		return 0
	}
	r := &p.s.Resources[s.res]
	endsCollectiveAction := isCloneOrBundle(r) && s.verb.closing() || strings.HasSuffix(s.notification.when, "post")
	if endsCollectiveAction || s.verb == promote && p.leadsColocatedPromotion(r) {
		return transition.Infinity
	}
	return int(r.Priority)
}

// leadsColocatedPromotion reports whether r is the first member of a cloned group whose promoted role has a mandatory colocation. Programs that
// read the graph expect priority INFINITY on that promotion. The controller still starts no promotion after an abort.
func (p *planner) leadsColocatedPromotion(r *status.Resource) bool {
	if r.Parent == status.NoRes || p.s.Resources[r.Parent].Kind != model.Group || p.s.Resources[r.Parent].Children[0] != r.Index {
		return false
	}
	clone := p.s.Resources[r.Parent].Parent
	return slices.ContainsFunc(p.in.Bonds, func(b placement.Bond) bool {
		return b.Dependent == clone && clone != status.NoRes && b.DependentRole == status.RolePromoted && score.Score(b.Score) >= score.Infinity
	})
}

// graphAction converts a step into an action with everything that the executing node needs.
func (p *planner) graphAction(x stepID) *transition.Action {
	s := &p.steps[x]
	a := &transition.Action{ID: transition.ActionID(x + 1), Kind: transition.KindPseudo, Task: s.task, Key: s.key, Downed: p.downed(s)}
	var r *status.Resource
	if s.res != status.NoRes {
		r = &p.s.Resources[s.res]
	}
	if r != nil && r.HistoryID != "" { // the key must use the name in the node's history, such as "web" for "web:1"
		a.Key, a.InternalKey = strings.Replace(s.key, r.ID+"_", r.HistoryID+"_", 1), s.key
	}
	if t := s.notification; t.when != "" && r.Kind == model.Primitive && (!s.pseudo || p.cloneOf(r.Index) != nil) {
		a.Key = r.HistoryName() + "_" + t.when + "_notify_" + t.operation + "_0"
		if s.task == "notified" {
			a.Key = r.HistoryName() + "_notified_0"
		}
	}
	switch {
	case s.pseudo:
	case s.verb == unlock, s.verb == fence, s.verb == unfence, s.verb == shutdown, s.verb == clearFailures:
		a.Kind = transition.KindCluster
	default:
		a.Kind = transition.KindResource
	}
	if s.node != status.NoNode && (!s.pseudo || s.verb == fence) {
		node := &p.s.Nodes[s.node]
		a.Node, a.NodeID = node.Name, node.ID
		if node.Connection != status.NoRes && s.verb != fence && s.verb != unfence { // a remote node is reached through its connection's host
			beforeConnectionMoves := s.verb.down() || s.verb == cancel || s.verb == migrateTo || s.verb == migrateFrom
			a.Router = p.hostOf(node.Connection, beforeConnectionMoves && p.s.Resources[node.Connection].PartialTarget == status.NoNode)
		}
	}
	if r != nil && !s.pseudo {
		a.Resource = p.agent(r)
	}
	if s.verb == stop && !s.pseudo && p.s.Nodes[s.node].Shutdown && len(r.Active) == 1 && p.s.Lockable(r) {
		a.ShutdownLock = p.s.Nodes[s.node].Attributes["shutdown"] // the lock dates from the shutdown request
	}
	a.Attributes = p.attributes(s, a)
	return a
}

// agent returns the agent of a resource, and the id under which the node's history records it.
func (p *planner) agent(r *status.Resource) *transition.Resource {
	out := &transition.Resource{ID: r.ID, Class: r.Config.Class, Provider: r.Config.Provider, Type: r.Config.Type}
	if c := p.cloneOf(r.Index); c != nil && !c.Unique {
		out.ID, out.LongID = status.BaseName(r.ID), r.ID
		if r.Orphan && r.HistoryID != "" && r.HistoryID != out.ID {
			out.ID = r.HistoryID
		} else if r.HistoryID != "" && r.HistoryID != out.ID {
			out.LongID = r.HistoryID
		}
	}
	return out
}

// downed returns the nodes that a step takes down, guests included.
func (p *planner) downed(s *step) (out []string) {
	switch s.verb {
	case fence, shutdown:
		out = append(out, p.s.Nodes[s.node].ID)
		if s.verb == fence {
			for _, r := range p.s.Nodes[s.node].Active {
				if c := &p.s.Resources[r]; c.RemoteConnection && c.Container != status.NoRes {
					out = append(out, c.ID)
				}
			}
		}
	case stop:
		if r := &p.s.Resources[s.res]; r.RemoteConnection && !s.pseudo && !p.migratesLive(s) {
			out = append(out, r.ID)
		}
	}
	return out
}

func sortedAttributes(m map[string]string) []cib.Attr {
	out := make([]cib.Attr, 0, len(m))
	for k, v := range m {
		out = append(out, cib.Attr{Name: k, Value: v})
	}
	transition.SortAttributes(out)
	return out
}
