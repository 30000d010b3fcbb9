package controller

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/config/model"
	"systole/crm/consensus/command"
	"systole/crm/planning/status"
	"systole/crm/planning/transition"
	"systole/resources"
)

// This file finds the root cause of a plan, for the event history that users read. It decides nothing.
//
// What triggers a plan is often only a consequence, such as the election of a new DC (the node that plans for the
// cluster). The plan's origin is the outside event behind that: a lost node, a failure, or a change that somebody made.

// origin is something that has happened to the cluster from outside, and that a plan has to answer.
type origin struct {
	text string
	node string // the node that has come or gone, if that is what has happened
	// found is the resource that a probe has found running on the node foundOn, if that is what has happened.
	found, foundOn string
}

// isHarmless reports whether the origin is only a probe that found a resource running, which the plan leaves alone.
func (o origin) isHarmless(intents []transition.Intent) bool {
	return o.found != "" && !slices.ContainsFunc(intents, func(i transition.Intent) bool {
		isFoundInstance := status.BaseName(i.Resource) == o.found && slices.Contains(i.Nodes, o.foundOn) // of a clone
		return i.Resource == o.found || isFoundInstance
	})
}

func loss(node string) origin      { return origin{text: "node " + node + " lost", node: node} }
func departure(node string) origin { return origin{text: "node " + node + " is leaving", node: node} }

// maxOrigins is how many origins a decision names: the first, and the newest ones.
const maxOrigins = 3

// origins are what the cluster is working on, oldest first.
type origins struct {
	list         []origin
	plannedCount int // the last plan knew this many of them, from the start of the list
}

func (all *origins) add(o origin) {
	if slices.Contains(all.list, o) {
		return
	}
	all.list = append(all.list, o)
	if len(all.list) > maxOrigins { // drop the second oldest
		all.list = slices.Delete(all.list, 1, 2)
		if all.plannedCount > 1 { // the last plan knew the one that was dropped
			all.plannedCount--
		}
	}
}

// completed forgets the origins that a complete transition has handled.
func (all *origins) completed(anotherPlanFollows bool) {
	hasNewerOrigins := len(all.list) > all.plannedCount
	switch {
	case !anotherPlanFollows: // all are handled
		*all = origins{}
	case hasNewerOrigins: // those are the cause of the next plan
		*all = origins{list: all.list[all.plannedCount:]}
	default: // the next plan continues the same work, so it has the same cause
	}
}

func (c *Controller) requestPlanFor(o origin) {
	c.origins.add(o)
	c.requestPlan(o.text)
}

// recentFencing is how long a new DC takes a fencing for the cause of its first plan.
// An election takes a few seconds at most.
const recentFencing = 30 * time.Second

// inheritOrigins notes what has happened before this term and has led to the election.
func (c *Controller) inheritOrigins() {
	for r := range command.Records(c.cib) {
		switch {
		case r.Online && r.Attribute("shutdown") != "": // a DC that is about to leave hands over first
			c.origins.add(departure(r.Name))
		case r.Gone() && c.now.Sub(r.Fenced.At).Abs() < recentFencing:
			// The survivor of a pair fences first, and is elected afterwards.
			c.origins.add(loss(r.Name))
		}
	}
}

// noteReboot notes the loss of a node that is back with a new boot while the CIB still shows it online. That is the
// only trace of the loss if a pair meets again before the fence device has answered.
func (c *Controller) noteReboot(e NodeReady) {
	r := c.record(e.Node)
	rebooted := r.Incarnation != 0 && Boot(r.Incarnation) != Boot(e.Incarnation)
	if r.Online && r.Expected && rebooted && !slices.Contains(c.origins.list, loss(e.Node)) {
		c.origins.add(origin{text: loss(e.Node).text + " (it has since rebooted)", node: e.Node})
	}
}

// explainPlan returns the cause of a plan, with the nodes that it names. It falls back to the trigger.
func (c *Controller) explainPlan(trigger string, intents []transition.Intent) (text string, nodes []string) {
	c.origins.list = slices.DeleteFunc(c.origins.list, func(o origin) bool { return o.isHarmless(intents) })
	for _, i := range intents {
		// The plan fences a node that was lost long ago, for example before a fence device was added.
		// Name that loss first.
		isAboutOneNode := i.Resource == "" && len(i.Nodes) == 1
		if isAboutOneNode && c.wasLost(i.Nodes[0]) && !slices.Contains(c.origins.list, loss(i.Nodes[0])) {
			c.origins.list = slices.Insert(c.origins.list, 0, loss(i.Nodes[0]))
		}
	}
	c.origins.plannedCount = len(c.origins.list)
	var texts []string
	for _, o := range c.origins.list {
		texts, nodes = append(texts, o.text), append(nodes, listOf(o.node)...)
	}
	return cmp.Or(strings.Join(texts, "; then "), trigger), nodes
}

// wasLost reports whether a node that the cluster had counted on is lost, and not fenced yet.
func (c *Controller) wasLost(node string) bool {
	state, record := c.stateOf(node), c.record(node)
	isOutOfContact := state.mayStillRun() || state == proven
	return isOutOfContact && record.Seen && !record.Gone()
}

// stateOrigin describes a change of a node's state. The result names a node only if the change is a root cause.
func stateOrigin(was, is command.NodeRecord) origin {
	switch {
	case is.Online && !was.Online:
		return origin{text: "node " + is.Name + " joined", node: is.Name}
	case was.Unproven && !is.Unproven, was.Online && !is.Online && is.Expected:
		return loss(is.Name)
	}
	return origin{text: "the state of node " + is.Name + " changed"}
}

// attributeOrigin describes the change of a transient attribute; isRootCause is true for a root cause. Promotion scores
// and fail counts are none, because they follow from the cluster's own actions and their results.
func attributeOrigin(r command.NodeRecord, name string) (o origin, isRootCause bool) {
	resource := model.AttrResource(name)
	switch set := r.Attribute(name) != ""; {
	case name == "shutdown" && set:
		return departure(r.Name), true
	case strings.Contains(name, "terminate") && r.Attribute(command.AttrTerminateFor) != "":
		return origin{text: r.Attribute(command.AttrTerminateFor), node: r.Name}, true
	case name == "terminate" && set:
		return origin{text: "an administrator requested fencing of node " + r.Name, node: r.Name}, true
	case strings.HasPrefix(name, "master-"):
		return origin{text: fmt.Sprintf("the promotion score of %s on %s changed", resource, r.Name)}, false
	case model.IsFailureAttr(name):
		return origin{text: fmt.Sprintf("the fail count of %s on %s changed", resource, r.Name)}, false
	}
	return origin{text: fmt.Sprintf("attribute %s of node %s changed", name, r.Name)}, true
}

// resultOrigin describes a result that the running transition did not expect. isRootCause is true if it is a root
// cause, such as a failure, and false if it is only a late result of an earlier transition.
func resultOrigin(r command.NodeRecord, resource string, op command.Operation) (o origin, isRootCause bool) {
	key, _ := transition.ParseKey(op.Key())
	action, code, done := op.Action(), op.Code().Plain(), op.Status() == resources.StatusDone
	describe := func(format string) origin { return origin{text: fmt.Sprintf(format, action, resource, r.Name)} }
	isStopOrDemote := action == resources.ActionStop || action == resources.ActionDemote
	selfInitiated := isStopOrDemote && key.UUID == NoTransition // no DC has ordered it
	running := code == resources.OK || code == resources.RunningPromoted
	isProbe := action == resources.ActionMonitor && op.Interval() == 0
	switch { // the first case that matches decides
	case op.Status() == resources.StatusCancelled:
		return describe("%s of %s was not carried out on %s"), false
	case selfInitiated && !r.Online:
		return loss(r.Name), true
	case isPresumedStop(op):
		return origin{text: "node " + r.Name + " stopped responding", node: r.Name}, true
	case selfInitiated && done && code == resources.OK:
		return origin{text: "node " + r.Name + " stopped or demoted its resources on its own", node: r.Name}, true
	case done && code == key.TargetRC:
		return describe("%s of %s completed on %s"), false
	case done && isProbe && running:
		o = describe("%[2]s was found running on %[3]s")
		o.found, o.foundOn = resource, r.Name
		return o, true
	case action == "asyncmon": // the record of a failure that was reported from outside
		return describe("%[2]s was declared failed on %[3]s"), true
	}
	return describe("%s of %s failed on %s"), true
}

// actionText describes an action for users: "start of db on a".
func actionText(a *transition.Action) string {
	if a.Resource == nil {
		return describe(a)
	}
	return fmt.Sprintf("%s of %s on %s", a.Task, a.Resource.ID, a.Node)
}
