package controller

import (
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/consensus/command"
	"systole/crm/control/division"
	"systole/crm/control/interlock"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file makes a plan while actions of earlier transitions are still running. It leaves out whatever could conflict
// with them. crm/control/interlock/DESIGN.md has the rules I1 to I12.

// A new plan first waits a short settle time for the running actions, because each one that ends later costs another
// plan. The time grows with the size of the transition, since large plans are expensive.
const (
	minSettleTime       = 100 * time.Millisecond
	settleTimePerAction = 2 * time.Millisecond
	maxSettleTime       = 5 * time.Second
)

// slowInstanceAfter is how long a start or stop of one clone instance may delay the others, before plans ignore that instance.
const slowInstanceAfter = time.Second

// settleDeadline returns when the settle time of all running actions ends; zero if none is running.
func (c *Controller) settleDeadline() (at time.Time) {
	for r, p := range c.running() {
		settleTime := min(minSettleTime+time.Duration(len(r.graph.Synapses))*settleTimePerAction, maxSettleTime)
		at = latest(at, p.Since.Add(settleTime))
	}
	return at
}

// planDuringActions makes a plan without the actions that must wait for running ones. It also returns its input.
func (c *Controller) planDuringActions(input *cib.CIB) (Plan, *cib.CIB, error) {
	c.waits, c.slowInstanceAt = nil, time.Time{}
	running := c.unansweredStarts()
	if len(c.runs) == 0 && len(running) == 0 {
		return c.planAroundMisses(input)
	}
	c.refreshDependencies()
	for r, p := range c.running() {
		aside := c.ignoresSlowInstance(r, p)
		if aside {
			input = c.withoutInstance(input, p.Action)
		}
		running = append(running, interlock.Running{Action: p.Action, Aside: aside})
	}
	p, input, err := c.planAroundMisses(input)
	if err != nil {
		return p, input, err
	}
	p.Graph, c.waits = c.dependencies.Withhold(p.Graph, running, c.wasLost)
	p.Intents = withoutWithheld(p.Intents, c.waits)
	return p, input, nil
}

// refreshDependencies rereads the relations between resources if the configuration has changed.
func (c *Controller) refreshDependencies() {
	var known *effective.View
	if c.dependencies != nil {
		known = c.dependencies.View
	}
	if view, same := known.Follow(c.cib.Root(), c.now); !same {
		c.dependencies = interlock.Read(view)
	}
}

// ignoresSlowInstance reports whether the plan should ignore the clone instance that a slow start or stop works on (rule I11). If
// the action is not slow yet, it schedules another plan for the time when it will be.
func (c *Controller) ignoresSlowInstance(r *run, p transition.Pending) bool {
	if !p.Action.Is(resources.ActionStart, resources.ActionStop) || !c.isExpendable(r, p.Action) {
		return false
	}
	if at := p.Since.Add(slowInstanceAfter); c.now.Before(at) {
		c.slowInstanceAt = earliest(c.slowInstanceAt, at)
		return false
	}
	return true
}

// isExpendable reports whether plans can ignore the clone instance that an action works on: the clone's instances are
// independent, nothing on that node depends on this one, and another instance keeps running elsewhere.
func (c *Controller) isExpendable(r *run, a *transition.Action) bool {
	id := a.Resource.ID
	clone := c.dependencies.IndependentClone(id)
	if clone == nil {
		return false
	}
	dependents := c.dependencies.Dependents.From(division.IDs{id: true})
	for _, member := range division.PrimitivesIn(clone) {
		delete(dependents, member)
	}
	if slices.ContainsFunc(c.record(a.Node).MayRun(), func(other string) bool { return dependents[status.BaseName(other)] }) {
		return false
	}
	for record := range command.Records(r.plannedFrom) {
		if record.Name != a.Node && record.History(id).Last().Running() && !r.stops(id, record.Name) {
			return true
		}
	}
	return false
}

// withoutInstance returns an input in which an action's clone is stopped on that node, and banned from it.
func (c *Controller) withoutInstance(input *cib.CIB, a *transition.Action) *cib.CIB {
	clone := c.dependencies.IndependentClone(a.Resource.ID)
	stops := command.OwnEntry(command.KindResult, c.node, c.now)
	for _, id := range division.PrimitivesIn(clone) {
		forget := command.ForgetHistory(command.NodeID(input, a.Node), id, command.OwnEntry("", c.node, c.now))
		input, _ = command.Apply(input, forget) // there may be no history
		member, _ := c.dependencies.View.Resource(id)
		stop := command.ResultOf(resources.Op{Instance: id, Agent: member.Agent(), Action: resources.ActionStop}, transition.Key{UUID: NoTransition}.String())
		stop.Node = a.Node
		stops.Results = append(stops.Results, stop)
	}
	input, _ = command.Apply(input, stops) // whatever is planned, the instance gets no order
	return command.WithBusyInstance(input, command.Ban{Resource: clone.ID, Node: a.Node})
}

// withoutWithheld removes the descriptions of the decisions whose actions are withheld.
func withoutWithheld(intents []transition.Intent, waits []interlock.Wait) []transition.Intent {
	primitives, nodes := map[string]bool{}, map[string]bool{}
	for _, w := range waits {
		switch {
		case w.Changes():
			primitives[status.BaseName(w.Action.Resource.ID)] = true
		case w.Action.Resource == nil:
			nodes[w.Action.Node] = true
		}
	}
	return slices.DeleteFunc(intents, func(i transition.Intent) bool {
		if i.Resource == "" {
			return len(i.Nodes) == 1 && nodes[i.Nodes[0]]
		}
		return !i.Blocked && primitives[status.BaseName(i.Resource)]
	})
}
