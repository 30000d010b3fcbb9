package controller

import (
	"slices"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file delays starts when a node is declared lost before its grace period (ride-out) is over, for example because its fence
// device wrongly reports "off". The plan starts resources with requires=quorum without waiting for the fencing. But until the
// ride-out ends, the node still runs them, except for the "quick" ones that it stops when its lease expires.

// heldAction is a start or a promotion that waits until a lost node is fenced, or its ride-out ends.
type heldAction struct {
	action *transition.Action
	node   string
	until  time.Time
}

// holdForLostNode delays an action if a lost node is still allowed to run its resource, and reports whether it has delayed it.
func (c *Controller) holdForLostNode(of *run, a *transition.Action) bool {
	activates := a.Task == string(resources.ActionStart) || a.Task == string(resources.ActionPromote)
	if !activates || resources.Class(a.Resource.Class) == resources.ClassStonith {
		return false
	}
	for r := range command.Records(c.cib) {
		if c.stateOf(r.Name) != lost || r.Promise.Policy.KeepsAll() || !c.fencingEnabled() {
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

// endHold ends a wait that is over, and returns true if so. The next plan repeats the action if it is still needed.
func (c *Controller) endHold(r *run, h heldAction) bool {
	if c.stateOf(h.node) == lost && c.now.Before(h.until) {
		return false
	}
	c.requestPlan("the wait for node " + h.node + " ended")
	c.confirm(r, h.action.ID, transition.ActionFailed)
	return true
}
