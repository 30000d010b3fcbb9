package controller

import (
	"slices"
	"time"

	"systole/crm/command"
	"systole/crm/lease"
	"systole/crm/transition"
	"systole/resources"
)

// This file is for a node that is lost before its ride-out is over, for example because its fence device wrongly says "off". The plan starts
// what has requires=quorum without waiting for the fencing. But the node keeps all that is not quick, and may come back with it.

// heldAction waits until a lost node is fenced, or until its policy is due.
type heldAction struct {
	action *transition.Action
	node   string
	until  time.Time
}

// hold puts an action off if a lost node still has the right to keep its resource.
func (c *Controller) hold(of *run, a *transition.Action) bool {
	activates := a.Task == string(resources.ActionStart) || a.Task == string(resources.ActionPromote)
	if !activates || resources.Class(a.Resource.Class) == resources.ClassStonith {
		return false
	}
	for r := range command.Records(c.cib) {
		if c.stateOf(r.Name) != lost || r.Promise.Policy.Keeps() || !c.fencingEnabled() {
			continue
		}
		due := c.nodes[r.Name].lostAt.Add(lease.Stretch(r.Promise.RideOut.Span))
		if c.now.Before(due) && slices.Contains(r.MayRun(), a.Resource.ID) && !c.promisedQuick(r).Has(a.Resource.ID) {
			of.held = append(of.held, heldAction{a, r.Name, due})
			return true
		}
	}
	return false
}

// release ends a wait that is over. The next plan has the action again, if it is still right.
func (c *Controller) release(r *run, h heldAction) bool {
	if c.stateOf(h.node) == lost && c.now.Before(h.until) {
		return false
	}
	c.requestPlan("the wait for node " + h.node + " ended")
	c.confirm(r, h.action.ID, transition.ActionFailed)
	return true
}
