package actions

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"systole/crm/cib"
	"systole/crm/model"
	"systole/crm/scheduler/placement"
	"systole/crm/score"
	"systole/crm/status"
	"systole/crm/transition"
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
	g.BatchLimit, _ = strconv.Atoi(o.Text("batch-limit")) // what is no number sets no bound
	if n, err := strconv.Atoi(o.Text("migration-limit")); err == nil && n != -1 {
		g.MigrationLimit, g.MigrationLimitText = n, o.Text("migration-limit")
	}
	if t := p.recheckBy(); !t.IsZero() {
		g.RecheckBy = t.Unix()
	}
	return g
}

// recheckBy returns the next moment at which the same CIB may lead to another plan. The graph leaves out the cluster's options.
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

// graphOrder returns the order in which the graph lists the steps: a resource's latest first, a group's own before its members', a
// clone's after them, those of bundles and nodes at the end.
func (p *planner) graphOrder() []id {
	out := make([]id, 0, len(p.steps))
	own := func(r status.ResID) {
		for _, x := range slices.Backward(p.stepsOf[r]) {
			out = append(out, x)
		}
	}
	var walk func(r *status.Resource)
	walk = func(r *status.Resource) {
		if r.Kind == model.Group {
			own(r.Index)
		}
		if r.Kind == model.Bundle {
			if r.Bundle.Member != status.NoRes {
				walk(&p.s.Resources[r.Bundle.Member])
			}
			for _, c := range r.Children {
				if c != r.Bundle.Member {
					own(c)
				}
			}
		} else {
			for _, c := range p.children(r) {
				walk(&p.s.Resources[c])
			}
		}
		if r.Kind != model.Group && r.Kind != model.Bundle {
			own(r.Index)
		}
	}
	for _, r := range p.in.Order {
		walk(&p.s.Resources[r])
	}
	for i := len(p.steps) - 1; i >= 0; i-- {
		if r := p.steps[i].res; r == status.NoRes || p.s.Resources[r].Kind == model.Bundle {
			out = append(out, id(i))
		}
	}
	return out
}

// priority returns the priority of a step in the graph. INFINITY lets it run after other actions have failed; the closing
// milestones of clones have that, so that the notifications are still sent.
func (p *planner) priority(x id) int {
	s := &p.steps[x]
	if s.res == status.NoRes {
		return 0
	}
	r := &p.s.Resources[s.res]
	if isCloneOrBundle(r) && s.verb >= running && s.verb <= demoted || strings.HasSuffix(s.notice.when, "post") || s.verb == promote && p.leads(r) {
		return transition.Infinity
	}
	return int(r.Priority)
}

// leads reports whether r is the first member of a clone's group, and a mandatory colocation says where that clone is
// promoted. Programs that read the graph expect that promotion to be urgent; the controller never takes one for urgent.
func (p *planner) leads(r *status.Resource) bool {
	if r.Parent == status.NoRes || p.s.Resources[r.Parent].Kind != model.Group || p.s.Resources[r.Parent].Children[0] != r.Index {
		return false
	}
	clone := p.s.Resources[r.Parent].Parent
	return slices.ContainsFunc(p.in.Bonds, func(b placement.Bond) bool {
		return b.Dependent == clone && clone != status.NoRes && b.DependentRole == status.RolePromoted && score.Score(b.Score) >= score.Infinity
	})
}

// graphAction converts a step into an action with everything that the executing node needs.
func (p *planner) graphAction(x id) *transition.Action {
	s := &p.steps[x]
	a := &transition.Action{ID: transition.ActionID(x + 1), Kind: transition.KindPseudo, Task: s.task, Key: s.key, Downed: p.downed(s)}
	var r *status.Resource
	if s.res != status.NoRes {
		r = &p.s.Resources[s.res]
	}
	if r != nil && r.HistoryID != "" {
		a.Key, a.InternalKey = strings.Replace(s.key, r.ID+"_", r.HistoryID+"_", 1), s.key
	}
	if t := s.notice; t.when != "" && r.Kind == model.Primitive && (!s.pseudo || p.cloneOf(r.Index) != nil) {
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
		if node.Connection != status.NoRes && s.verb != fence && s.verb != unfence {
			early := s.verb.down() || s.verb == cancel || s.verb == migrateTo || s.verb == migrateFrom
			a.Router = p.hostOf(node.Connection, early && p.s.Resources[node.Connection].PartialTarget == status.NoNode)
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
		if r := &p.s.Resources[s.res]; r.RemoteConnection && !s.pseudo && !p.live(s) {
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
