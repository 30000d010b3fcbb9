package planner

import (
	"slices"

	"systole/crm/config/effective"
	"systole/crm/control/division"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file keeps "crm resource cleanup" from disturbing healthy resources. A resource without history counts as stopped, so the
// plan starts it and restarts its dependents. These actions must wait for its probe, which may find it running.

// awaitProbes makes the stop or demotion of a healthy resource wait for the probes of every resource that starts before
// it. Example: after a cleanup of a file system, the database on it is not stopped until the file system was probed.
// The scheduler's graph has such waits only for stops, and only along a chain of starts: not through a promotion, and
// not inside a cloned group. The graph must not be shared yet.
func awaitProbes(g *transition.Graph, s *status.Status) {
	synapses := indexed(g)
	next := map[transition.ActionID][]transition.ActionID{}
	var probes []*transition.Action
	starts, held := map[string][]transition.ActionID{}, map[string][]*transition.Synapse{} // by resource
	for i := range g.Synapses {
		x := &g.Synapses[i]
		a := x.Action
		for _, input := range x.Inputs {
			next[input] = append(next[input], a.ID)
		}
		switch {
		case a.Kind != transition.KindResource:
		case a.IsProbe():
			probes = append(probes, a)
		case a.Task == string(resources.ActionStart):
			starts[a.Resource.ID] = append(starts[a.Resource.ID], a.ID)
		case disturbs(a):
			held[a.Resource.ID] = append(held[a.Resource.ID], x)
		}
	}
	for i := range s.Resources { // a recovery does not wait
		if r := &s.Resources[i]; r.Failed {
			delete(held, r.ID)
			delete(held, r.BaseID)
		}
	}
	if len(held) == 0 {
		return
	}
	for _, probe := range probes {
		earlier := synapses.before(probe.ID)
		for id := range transition.Reachable(starts[probe.Resource.ID], func(id transition.ActionID) []transition.ActionID { return next[id] }) {
			a := synapses[id].Action
			up := a.Task == string(resources.ActionStart) || a.Task == string(resources.ActionPromote)
			if a.Kind != transition.KindResource || !up || a.Resource.ID == probe.Resource.ID {
				continue
			}
			for _, x := range held[a.Resource.ID] {
				await(x, probe.ID, earlier)
			}
		}
	}
}

// awaitSameNodeProbes adds waits for probes on the same node. A stop or demotion waits for the probes of the resource's
// dependents. A start or promotion waits for the probes of resources that must not run beside it. The graph must not be shared
// yet.
func awaitSameNodeProbes(g *transition.Graph, s *status.Status) {
	type place struct{ resource, node string }
	downs, ups := map[place][]*transition.Synapse{}, map[place][]*transition.Synapse{}
	changing := map[string]bool{} // by node
	var probes []*transition.Action
	for i := range g.Synapses {
		x := &g.Synapses[i]
		if x.Action.Kind != transition.KindResource {
			continue
		}
		at := place{status.BaseName(x.Action.Resource.ID), x.Action.Node}
		switch {
		case x.Action.IsProbe():
			probes = append(probes, x.Action)
		case x.Action.Is(resources.ActionStop, resources.ActionDemote):
			downs[at], changing[at.node] = append(downs[at], x), true
		case x.Action.Is(resources.ActionStart, resources.ActionPromote):
			ups[at], changing[at.node] = append(ups[at], x), true
		}
	}
	probes = slices.DeleteFunc(probes, func(probe *transition.Action) bool { return !changing[probe.Node] })
	if len(probes) == 0 {
		return
	}
	dependencies, synapses := division.Read(effective.Read(s.Source, s.Now)), indexed(g)
	for _, probe := range probes {
		id := status.BaseName(probe.Resource.ID)
		var held []*transition.Synapse
		for prerequisite := range dependencies.Prerequisites.From(division.IDs{id: true}) {
			held = append(held, downs[place{prerequisite, probe.Node}]...)
		}
		for _, antiColocated := range dependencies.Apart[id] {
			held = append(held, ups[place{antiColocated, probe.Node}]...)
		}
		earlier := synapses.before(probe.ID)
		for _, x := range held {
			await(x, probe.ID, earlier)
		}
	}
}

// await makes an action wait for a probe, unless that would be a cycle. earlier has the actions that the probe waits for.
func await(x *transition.Synapse, probe transition.ActionID, earlier map[transition.ActionID]bool) {
	if !earlier[x.Action.ID] && !slices.Contains(x.Inputs, probe) {
		x.Inputs = append(slices.Clip(x.Inputs), probe)
	}
}

type synapseIndex map[transition.ActionID]*transition.Synapse

func indexed(g *transition.Graph) synapseIndex {
	all := make(synapseIndex, len(g.Synapses))
	for i := range g.Synapses {
		all[g.Synapses[i].Action.ID] = &g.Synapses[i]
	}
	return all
}

// before returns the actions that an action waits for, directly or not.
func (all synapseIndex) before(id transition.ActionID) map[transition.ActionID]bool {
	return transition.Reachable([]transition.ActionID{id}, func(id transition.ActionID) []transition.ActionID {
		if x := all[id]; x != nil {
			return x.Inputs
		}
		return nil
	})
}

// disturbs reports whether an action is a stop, a demotion, or a notification that announces a change.
func disturbs(a *transition.Action) bool {
	if a.Task == string(resources.ActionNotify) {
		return a.Meta("notify_type") == "pre"
	}
	return a.Task == string(resources.ActionStop) || a.Task == string(resources.ActionDemote)
}
