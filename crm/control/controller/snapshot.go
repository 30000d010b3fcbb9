package controller

import (
	"fmt"
	"slices"
	"time"

	"systole/crm/api/problem"
	"systole/crm/control/interlock"
	"systole/crm/planning/transition"
)

// Snapshot is a copy of the controller's state, for status output and for callers that wait until the cluster is idle.
type Snapshot struct {
	State      State
	Term       uint64
	Index      uint64 // of the newest CIB considered
	Transition int
	Trigger    string
	Waiting    []string // what a waiting DC waits for, by node, with the reason
	Graph      *transition.Graph
	InFlight   []transition.Pending        // in the order in which they were started
	Waits      []interlock.Wait            // what is withheld until one of them ends
	Fencings   map[string]problem.Attempts // by the node that could not be fenced
	Suspects   []string                    // the nodes that are silent, but not lost yet
}

// Pending are the actions in flight, "KEY on NODE".
func (s Snapshot) Pending() (out []string) {
	for _, p := range s.InFlight {
		out = append(out, describe(p.Action))
	}
	slices.Sort(out)
	return out
}

// HeldBack maps each running action to the resources that must wait for it before they start, stop or change their role.
func (s Snapshot) HeldBack() map[*transition.Action][]string {
	held := map[*transition.Action][]string{}
	for _, w := range slices.Concat(s.Waits, s.waitsInGraph()) {
		if w.Changes() {
			held[w.For] = append(held[w.For], w.Action.Resource.ID)
		}
	}
	for a, ids := range held {
		held[a] = slices.Compact(slices.Sorted(slices.Values(ids)))
	}
	return held
}

// waitsInGraph pairs each action that waits within the current graph with one running action that it waits for.
func (s Snapshot) waitsInGraph() (waits []interlock.Wait) {
	if s.Graph == nil {
		return nil
	}
	actions, next := map[transition.ActionID]*transition.Action{}, map[transition.ActionID][]transition.ActionID{}
	for _, synapse := range s.Graph.Synapses {
		actions[synapse.Action.ID] = synapse.Action
		for _, input := range synapse.Inputs {
			next[input] = append(next[input], synapse.Action.ID)
		}
	}
	once := func(id transition.ActionID) []transition.ActionID { // follows each action's successors only the first time
		defer delete(next, id)
		return next[id]
	}
	for _, p := range s.InFlight {
		if actions[p.Action.ID] != p.Action { // it is from another graph
			continue
		}
		for id := range transition.Reachable([]transition.ActionID{p.Action.ID}, once) {
			waits = append(waits, interlock.Wait{Action: actions[id], For: p.Action})
		}
	}
	return waits
}

// Settled reports whether nothing is left to do for any CIB up to Index.
func (s Snapshot) Settled() bool { return s.State == Idle }

// Snapshot returns the current state.
func (c *Controller) Snapshot() Snapshot {
	s := Snapshot{State: c.state, Term: c.term, Index: c.index, Transition: c.transition, Trigger: c.reason, Fencings: c.failedFencings()}
	s.Suspects = c.suspectNodes()
	switch {
	case c.state == Waiting:
		s.Waiting = c.waitingFor(time.Time{})
	case len(c.runs) > 0:
		s.State, s.Graph, s.Waits = Running, c.runs[len(c.runs)-1].graph, c.waits
		for _, p := range c.running() {
			s.InFlight = append(s.InFlight, p)
		}
	case c.cause != "" || len(c.proposals) > 0:
		s.State = Running // a plan is about to be made
	default:
		if s.Waiting = c.awaitedSilentNodes(); s.Waiting != nil {
			s.State = Waiting
		}
	}
	return s
}

func describe(a *transition.Action) string {
	if a.Node == "" {
		return a.UniqueKey()
	}
	return fmt.Sprintf("%s on %s", a.UniqueKey(), a.Node)
}
