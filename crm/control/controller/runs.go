package controller

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file tracks the transitions that have not ended. A transition is the graph of actions of one plan. All but the
// newest are aborted: they only wait for their running actions, and send the notifications that follow those.

// run is a transition that is being carried out.
type run struct {
	*transition.Run
	number      int
	graph       *transition.Graph
	plannedFrom *cib.CIB // the CIB at the time of the plan
	level       Level    // the level of its log lines

	orders      map[transition.ActionID]Order  // the orders that were sent
	keys        map[string]transition.ActionID // their actions, by transition key
	superseded  bool                           // a later plan exists, so each further result needs another plan
	mayRetry    bool                           // see [Plan]
	replanCause string                         // why its expected results need another plan; "" if they do not
	fenceFailed bool                           // a fencing has failed, so the next attempt triggers the next plan
	notDue      []transition.ActionID          // fencings whose next attempt may not begin yet
	shutdowns   []*transition.Action           // shutdowns that wait for the probes of their nodes
	held        []heldAction                   // starts that wait for the ride-out of a lost node
	paused      []pausedAction                 // restarts that came too soon
	unreported  []transition.Intent            // the decisions, until they are reported to users
	causeNodes  []string                       // the nodes that their cause names
}

// adopted is the number of a run whose actions this DC has not planned.
const adopted = -1

// beginRun adds a run. The actions that are running already count against its limits.
func (c *Controller) beginRun(g *transition.Graph, number int) *run {
	r := &run{Run: transition.NewRun(g), number: number, graph: g, plannedFrom: c.cib, level: Debug,
		orders: map[transition.ActionID]Order{}, keys: map[string]transition.ActionID{}}
	for _, p := range c.running() {
		r.Beside(p.Action)
	}
	c.runs = append(c.runs, r)
	return r
}

// finishRuns removes the transitions that have ended.
func (c *Controller) finishRuns() {
	for _, r := range slices.Clone(c.runs) {
		if r.State() != transition.Active {
			c.runs = slices.DeleteFunc(c.runs, func(other *run) bool { return other == r })
			c.finish(r)
		}
	}
}

// finish asks for a new plan, unless the transition has completed.
func (c *Controller) finish(r *run) {
	state, counts := r.State(), r.Counts()
	switch {
	case r.superseded:
	case state == transition.Complete: // the plan expected these results; only a new fact needs another plan
		c.cause = cmp.Or(c.cause, r.replanCause)
		c.complete()
	case state == transition.Stalled && len(c.runs) > 0: // it has hit a job limit, and an earlier action's end will replan
	case state == transition.Stalled:
		r.level = Warn
		c.cause, c.origins = "", origins{} // the same plan would stall again; wait for a new fact or the recheck
	case !r.fenceFailed:
		c.cause = cmp.Or(c.cause, "transition "+state.String())
	}
	if r.number != adopted {
		c.logEvent(r.level, "transition ended", "transition", r.number, "state", state.String(),
			"confirmed", counts.Confirmed, "failed", counts.Failed, "skipped", counts.Waiting)
	}
	failsAgain := counts.Failed > 0 && c.cause == c.trigger && r.onlyMonitors()
	if failsAgain {
		c.holdOff()
	}
}

// complete notes that the newest plan was carried out, apart from what it has withheld.
func (c *Controller) complete() {
	c.completed = c.transition
	c.forgetOwned()
	c.rebalanceAfterProbes()
	c.origins.completed(c.cause != "" || len(c.waits) > 0)
}

func (c *Controller) holdOff() { c.planNotBefore = c.now.Add(holdOff) }

// confirm notes the outcome of an action, if it is in flight. A failure needs a new plan.
func (c *Controller) confirm(r *run, id transition.ActionID, outcome transition.Outcome) (inFlight bool) {
	if !r.Confirm(id, outcome) {
		return false
	}
	switch a := r.Action(id); {
	case outcome != transition.Succeeded:
		c.requestPlan(actionText(a) + " did not succeed")
	case r.superseded:
		c.requestPlan(actionText(a) + " completed")
	case a.Is(resources.ActionDemote) && !r.has(resources.ActionPromote): // the next plan may be able to promote
		r.replanCause = "an instance was demoted"
	case a.Is(resources.ActionMigrateFrom):
		r.replanCause = migrationEnded
	case a.Is(resources.ActionStop) && r.mayRetry:
		r.replanCause = cmp.Or(r.replanCause, "a failed resource may be retried")
	}
	return true
}

// pendingReplan returns why the newest transition needs another plan, and when its settle time ends; "" if it needs none.
func (c *Controller) pendingReplan() (cause string, at time.Time) {
	if r := c.findRun(c.transition); r != nil && !r.superseded && r.replanCause != "" {
		return r.replanCause, c.settleDeadline()
	}
	return "", at
}

// findRun finds a transition; nil if it has ended.
func (c *Controller) findRun(number int) *run {
	for _, r := range c.runs {
		if r.number == number {
			return r
		}
	}
	return nil
}

// findAction finds the action with a transition key; the run is nil if it has ended, or is not this DC's.
func (c *Controller) findAction(key string) (*run, transition.ActionID) {
	for _, r := range slices.Backward(c.runs) { // an action that was given up may have been adopted since
		if id, sent := r.keys[key]; sent {
			return r, id
		}
	}
	return nil, 0
}

// awaits reports whether the action with a transition key is in flight.
func (c *Controller) awaits(key string) bool {
	r, id := c.findAction(key)
	return r != nil && r.Awaits(id)
}

// running yields all actions in flight, oldest run first.
func (c *Controller) running() iter.Seq2[*run, transition.Pending] {
	return func(yield func(*run, transition.Pending) bool) {
		for _, r := range c.runs {
			for _, p := range r.InFlight() {
				if !yield(r, p) {
					return
				}
			}
		}
	}
}

type inFlightAction struct {
	*transition.Action
	run *run
}

// inFlight returns the actions that are under way on a node; with tasks, only those.
func (c *Controller) inFlight(node string, tasks ...string) (flights []inFlightAction) {
	for r, p := range c.running() {
		if a := p.Action; a.Node == node && (tasks == nil || slices.Contains(tasks, a.Task)) {
			flights = append(flights, inFlightAction{a, r})
		}
	}
	return flights
}

// onlyMonitors reports whether the transition changes no resource, so it cannot repair one whose monitor fails.
func (r *run) onlyMonitors() bool {
	return !slices.ContainsFunc(r.graph.Synapses, func(s transition.Synapse) bool {
		return s.Action.Kind != transition.KindPseudo && !s.Action.Is(resources.ActionMonitor, resources.ActionCancel)
	})
}

func (r *run) has(task resources.Action) bool {
	return slices.ContainsFunc(r.graph.Synapses, func(s transition.Synapse) bool { return s.Action.Is(task) })
}

// stops reports whether the transition stops a resource on a node.
func (r *run) stops(id, node string) bool {
	return slices.ContainsFunc(r.graph.Synapses, func(s transition.Synapse) bool {
		return s.Action.Is(resources.ActionStop) && s.Action.Resource.ID == id && s.Action.Node == node
	})
}

func (r *run) aborted() bool {
	_, aborting := r.Aborting()
	return aborting
}
