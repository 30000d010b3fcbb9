package controller

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/consensus/command"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file compares each new version of the CIB with the previous one. Results that the DC expects confirm its
// actions. Any other change aborts the transition and requests a new plan; a missed change would be an error.

// cibChanged takes a new version of the CIB. Versions share the elements that did not change, so only elements with
// different pointers are compared. A false difference costs one more plan.
func (c *Controller) cibChanged(e CIBChanged) {
	old := c.cib
	c.cib, c.index = e.CIB, e.Index
	if old == e.CIB {
		return
	}
	c.cancelLeaving(old)
	c.requestPlan(c.diffCIB(old, e.CIB))
	c.confirmFenced()
}

// noteWritten keeps results that are in the raft log until the controller has seen a CIB that includes them.
func (c *Controller) noteWritten(e Written) {
	c.written = append(c.written, e)
	for _, asked := range c.inquiries {
		asked.written = append(asked.written, e)
	}
}

// confirmWritten ends the orders whose results are in the log but will never show in the CIB. The CIB does not record
// notifications, and keeps only a resource's newest operation, so a stop can overwrite the result of the start before it.
func (c *Controller) confirmWritten() {
	for ; len(c.written) > 0; c.written = c.written[1:] {
		if c.written[0].Index > c.index && len(c.runs) > 0 { // a later CIB may still show these results
			return
		}
		for _, result := range c.written[0].Results {
			r, id := c.findAction(result.Key)
			switch status := resources.Status(result.Status); {
			case r == nil, result.IntervalMS > 0:
			case status == resources.StatusPending:
				r.Prolong(id, c.now)
			case status == resources.StatusCancelled:
				c.handleCancelled(r, id, cmp.Or(result.Reason, "cancelled"))
			case result.Operation == string(resources.ActionNotify): // its exit code is ignored, as in Pacemaker
				c.confirm(r, id, transition.Succeeded)
			default:
				c.confirm(r, id, transition.ActionFailed)
			}
		}
	}
}

// diffCIB describes the first change that the DC did not expect; "" if there is none. On the way, it confirms the
// actions that have results, and records the changes from outside the cluster as origins.
func (c *Controller) diffCIB(old, new *cib.CIB) (cause string) {
	note := func(o origin, outside bool) {
		cause = cmp.Or(cause, o.text)
		if outside {
			c.origins.add(o)
		}
	}
	if old.Configuration() != new.Configuration() {
		what := c.describeChange(old, new)
		note(origin{text: cmp.Or(what, "the configuration was changed")}, what != "")
		clear(c.fenceAttempts)
		clear(c.misses)
	}
	if old.Status() == new.Status() {
		return cause
	}
	for was, is := range command.ChangedRecords(old, new) {
		if !is.Exists() {
			note(origin{text: "node " + was.Name + " was removed"}, true)
			continue
		}
		node := is.Name
		what, outside := c.diffHistory(was, is)
		if c.expectedDown(node) {
			continue
		}
		stateChanged := was.Name != node || was.Seen != is.Seen || was.Online != is.Online || was.Expected != is.Expected || was.Unproven != is.Unproven
		if stateChanged {
			o := stateOrigin(was, is)
			note(o, o.node != "")
		}
		// When a node joins or leaves, its history and attributes change too. Those changes are no root causes of their own.
		clearsNode := func(s NodeState) bool { return s.Node == node && (s.Clear || s.Forget) }
		nodeUnchanged := !stateChanged && !slices.ContainsFunc(pendingChanges[NodeState](c), clearsNode)
		if what.text != "" { // note a failed operation before the fail count that it has raised
			note(what, outside && nodeUnchanged)
		}
		clearing := c.inFlight(node, transition.TaskClearFailCount) != nil
		if name, changed := attributeChanged(was, is, new.Configuration(), clearing); changed {
			o, outside := attributeOrigin(is, name)
			note(o, outside && nodeUnchanged)
		}
	}
	if old.Status().Child("tickets") != new.Status().Child("tickets") {
		note(origin{text: "a ticket was granted, revoked or changed"}, true)
	}
	return cause
}

// expectedDown reports whether the node is down, or going down, because the DC fenced it or ordered it to leave.
func (c *Controller) expectedDown(node string) bool { return c.stateOf(node).isExpectedDown() }

// cancelLeaving cancels the shutdown of nodes that have withdrawn their request to leave.
func (c *Controller) cancelLeaving(old *cib.CIB) {
	for name, m := range c.nodes {
		if m.state != leaving || command.RecordOf(old, name).Attribute("shutdown") == "" || c.record(name).Attribute("shutdown") != "" {
			continue
		}
		m.apply(stays)
		for _, a := range c.inFlight(name, transition.TaskShutdown) {
			c.confirm(a.run, a.ID, transition.ActionFailed)
		}
	}
}

// attributeChanged names the first transient attribute that differs. It ignores attributes that only load balancers read and, if
// clearing is true, the removal of fail counts, which the transition itself has ordered.
func attributeChanged(was, is command.NodeRecord, config *cib.Element, clearing bool) (name string, changed bool) {
	if was.SameAttributes(is) {
		return "", false
	}
	before := maps.Collect(was.Attributes())
	for name, value := range is.Attributes() {
		if old, ok := before[name]; (!ok || old != value) && !onlyForDirectors(name, config) {
			return name, true
		}
		delete(before, name)
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if clearing && model.IsFailureAttr(name) || onlyForDirectors(name, config) {
			continue
		}
		return name, true
	}
	return "", false
}

// onlyForDirectors reports whether an attribute only notifies load balancers of a draining server, so no plan needs it.
func onlyForDirectors(attribute string, config *cib.Element) bool {
	return strings.HasPrefix(attribute, resources.DrainAttribute) && !mentions(config, attribute)
}

// mentions reports whether any XML attribute in a tree has the value.
func mentions(e *cib.Element, value string) bool {
	for _, a := range e.Attrs() {
		if a.Value == value {
			return true
		}
	}
	return slices.ContainsFunc(e.Children(), func(child *cib.Element) bool { return mentions(child, value) })
}

// diffHistory handles the changes in a node's operation history, and describes the first that the DC did not expect.
// outside is true if that change is an origin (origin.go); such a change takes precedence over others.
func (c *Controller) diffHistory(before, after command.NodeRecord) (first origin, outside bool) {
	node := after.Name
	note := func(o origin, isRootCause bool) {
		if first.text == "" || isRootCause && !outside {
			first, outside = o, isRootCause
		}
	}
	for was, is := range command.ChangedHistories(before, after) {
		if !is.Exists() {
			if !c.isDeletingHistory(node, was.Resource()) {
				c.dropMonitors(node, was.Resource())
				note(origin{text: "the history of " + was.Resource() + " was cleared"}, len(pendingChanges[ForgetHistory](c)) == 0)
			}
			continue
		}
		removed := slices.Collect(was.Operations())
		for op := range is.Operations() {
			if !slices.Contains(removed, op) && c.handleResult(node, is.Resource(), op) {
				note(resultOrigin(after, is.Resource(), op))
			}
			removed = slices.DeleteFunc(removed, func(old command.Operation) bool { return old.ID() == op.ID() })
		}
		stopped := is.Last().Action() == resources.ActionStop && is.Last().Stopped()
		for _, op := range removed {
			if stopped && op.Interval() > 0 {
				continue // a stop ends the recurring monitors, and nothing else reports their end
			}
			if !c.confirmCancel(node, is.Resource(), op) && !op.Pending() {
				note(origin{text: "the history of " + is.Resource() + " on " + node + " changed"}, false)
			}
		}
	}
	return first, outside
}

// dropMonitors stops waiting for a resource's monitors after its history was deleted, or its node stopped or demoted it
// when the lease expired. No result may come for them. Starts and stops are still awaited, because the order may be on
// its way to the node.
func (c *Controller) dropMonitors(node, resource string) {
	for _, a := range c.inFlight(node, string(resources.ActionMonitor), transition.TaskCancel) {
		if a.Resource != nil && a.Resource.ID == resource {
			a.run.Confirm(a.ID, transition.ActionFailed)
		}
	}
}

// handleResult confirms the action that a recorded operation belongs to. It returns true if a new plan is needed.
func (c *Controller) handleResult(node, resource string, op command.Operation) (unexpected bool) {
	if op.Pending() {
		return false
	}
	key, _ := transition.ParseKey(op.Key())
	if r, id := c.findAction(op.Key()); r != nil {
		if op.Status() == resources.StatusDone && op.Code().Plain() == key.TargetRC {
			awaited := c.confirm(r, id, transition.Succeeded)
			return !awaited && r.superseded
		}
		c.logEvent(Info, "unexpected result", "node", node, "rsc", resource, "op", string(op.Action()),
			"rc", int(op.Code()), "want", int(key.TargetRC), "status", int(op.Status()), "reason", op.Reason())
		c.confirm(r, id, transition.ActionFailed)
	}
	if by := op.Action(); key.UUID == NoTransition && (by == resources.ActionStop || by == resources.ActionDemote) {
		c.effects = append(c.effects, Withdraw{Node: node, Transition: c.transition})
		c.dropMonitors(node, resource)
	}
	return true
}

// confirmCancel confirms that a recurring operation was cancelled: its record has disappeared from the CIB.
func (c *Controller) confirmCancel(node, resource string, op command.Operation) bool {
	for _, a := range c.inFlight(node, transition.TaskCancel) {
		if a.Resource != nil && a.Resource.ID == resource && a.Interval() == op.Interval() {
			return c.confirm(a.run, a.ID, transition.Succeeded)
		}
	}
	return false
}

// isDeletingHistory reports whether the transition itself asked for the removal of a resource's history.
func (c *Controller) isDeletingHistory(node, resource string) bool {
	return slices.ContainsFunc(c.inFlight(node, transition.TaskDelete), func(a inFlightAction) bool { return a.Resource.ID == resource })
}

// confirmFenced confirms fencings once the CIB shows that nothing is left of the target.
func (c *Controller) confirmFenced() {
	for r, p := range c.running() {
		if p.Action.Task == transition.TaskFence && c.stateOf(p.Action.Node) == fenced && c.record(p.Action.Node).Gone() {
			c.confirm(r, p.Action.ID, transition.Succeeded)
		}
	}
}
