package controller

import (
	"strconv"
	"strings"
	"time"

	"systole/crm/transition"
	"systole/resources"
)

// This file carries out a transition: it starts the actions that may start and notes their outcomes.

// run is the transition that is being carried out.
type run struct {
	*transition.Run
	graph *transition.Graph
	basis basis
	// orders are the orders that were sent, by action.
	orders map[transition.ActionID]Order
	// refused says that a node refused an order: the next plan is made after holdOff.
	refused bool
	// fenceFailed says that a fencing failed: the next attempt makes the next plan.
	fenceFailed bool
	// notDue are fencings whose next attempt may not begin yet; see failNotDue.
	notDue []transition.ActionID
	// suspects are fencings that wait for a [Hearing], surveyAt is when the next is asked for; see doubt.go.
	suspects []*suspect
	surveyAt time.Time
	// written are results that the CIB seen last may not have yet; see confirmWritten.
	written []Written
}

// walk marks overdue actions as failed and starts every action that may start now. Actions that end
// at once allow others to start, so it repeats until nothing more can start.
func (c *Controller) walk(now time.Time) {
	for _, a := range c.run.Expire(now) {
		c.log(Warn, "an action gave no result in time", "action", describe(a), "transition", c.transition)
		c.missed(c.run.orders[a.ID])
	}
	c.limitJobs()
	for started := true; started; {
		started = false
		var record []Order
		for a := range c.run.Ready(now) {
			started = true
			if o, pending := c.start(a); pending {
				record = append(record, o)
			}
		}
		if len(record) > 0 {
			c.sendRecorded(record)
		}
	}
	c.failNotDue()
	c.survey()
}

// sendRecorded has orders recorded as pending, and then sends them. If a node was lost meanwhile, its orders are not sent.
// Their records stay, as if the orders had been lost on their way.
func (c *Controller) sendRecorded(orders []Order) {
	run := c.run
	c.propose(Pending{Orders: orders}, func(ok bool) {
		for _, o := range orders {
			switch {
			case c.run != run || !run.Awaits(o.Action):
			case ok:
				c.send(o)
			default:
				c.confirm(o.Action, transition.ActionFailed)
			}
		}
	})
}

// start carries out one action. If the order must first be recorded as pending, start returns it instead of sending it.
func (c *Controller) start(a *transition.Action) (o Order, record bool) {
	switch a.Kind {
	case transition.KindPseudo:
		c.confirm(a.ID, transition.Succeeded)
	case transition.KindCluster:
		c.startCluster(a)
	case transition.KindResource:
		if a.Task == transition.TaskDelete {
			c.forget(a)
			break
		}
		o := c.order(a)
		if !c.lifeOf(o.Node).present() {
			c.run.refused = true
			c.confirm(a.ID, transition.ActionFailed)
			break
		}
		if o.Op.Action.MayActivate() {
			return o, true
		}
		c.send(o)
		if a.Task == transition.TaskCancel && !c.recorded(a) {
			c.confirm(a.ID, transition.Succeeded) // the CIB has no record whose removal could confirm it
		}
	}
	return Order{}, false
}

// recorded says whether the CIB has a record of the recurring operation that an action cancels.
func (c *Controller) recorded(a *transition.Action) bool {
	for op := range c.record(a.Node).History(a.Resource.ID).Operations() {
		if op.Interval() > 0 && op.Interval() == metaMillis(a, "interval") {
			return true
		}
	}
	return false
}

func (c *Controller) startCluster(a *transition.Action) {
	switch a.Task {
	case transition.TaskFence:
		c.startFencing(a)
	case transition.TaskShutdown:
		if !c.lifeOf(a.Node).present() {
			c.run.refused = true
			c.confirm(a.ID, transition.ActionFailed)
			return
		}
		c.member(a.Node).turn(isToldToLeave)
		o := c.order(a)
		o.Shutdown = true
		c.writeNodes() // expected=down before it goes
		c.send(o)
	case transition.TaskClearFailCount:
		ch := ForgetFailures{Node: a.Node, NodeID: a.NodeID}
		if a.Resource != nil {
			ch.Resource = a.Resource.ID
		}
		c.proposeAction(a, ch)
	default:
		c.log(Warn, "the transition has an unknown action: it is skipped", "action", describe(a), "task", a.Task)
		c.confirm(a.ID, transition.ActionFailed)
	}
}

// forget carries out the action lrm_delete: it deletes the history of a resource on a node.
func (c *Controller) forget(a *transition.Action) {
	c.proposeAction(a, ForgetHistory{Node: a.Node, NodeID: a.NodeID, Resource: a.Resource.ID})
}

// proposeAction carries out an action that only changes the CIB.
func (c *Controller) proposeAction(a *transition.Action, ch Change) {
	number := c.transition
	c.propose(ch, func(ok bool) {
		if c.run == nil || c.transition != number {
			return
		}
		if ok {
			c.confirm(a.ID, transition.Succeeded)
		} else {
			c.confirm(a.ID, transition.ActionFailed)
		}
	})
}

func (c *Controller) send(o Order) {
	c.run.orders[o.Action] = o
	c.effects = append(c.effects, o)
}

// confirm notes the outcome of an action, if it is in flight. A failure needs a new plan.
func (c *Controller) confirm(id transition.ActionID, out transition.Outcome) (inFlight bool) {
	inFlight = c.run.Confirm(id, out)
	if inFlight && out != transition.Succeeded && c.cause == "" {
		c.cause = describe(c.run.graph.Action(id)) + " failed"
	}
	return inFlight
}

// order makes the order for a resource operation.
func (c *Controller) order(a *transition.Action) Order {
	o := Order{
		Node: a.Node, NodeID: a.NodeID, Term: c.term, Transition: c.transition, Action: a.ID,
		Key:        transition.Key{Action: a.ID, Transition: c.transition, TargetRC: targetRC(a), UUID: c.uuid},
		Attributes: a.Attributes,
	}
	if a.Router != "" {
		o.Node = a.Router
	}
	o.Losses = c.member(o.Node).losses
	if a.Resource == nil {
		return o
	}
	op := resources.Op{
		Resource: a.Resource.Name(),
		Instance: a.Resource.ID,
		Agent:    resources.AgentID{Class: resources.Class(a.Resource.Class), Provider: a.Resource.Provider, Type: a.Resource.Type},
		Action:   resources.Action(a.Task),
		Interval: metaMillis(a, "interval"),
		Timeout:  metaMillis(a, "timeout"),
		Params:   map[string]string{},
		Meta:     map[string]string{},
		Node:     a.Node,
	}
	for _, at := range a.Attributes {
		if name, ok := strings.CutPrefix(at.Name, "CRM_meta_"); ok {
			op.Meta[name] = at.Value
		} else {
			op.Params[at.Name] = at.Value
		}
	}
	op.CheckLevel, _ = strconv.Atoi(op.Params["OCF_CHECK_LEVEL"])
	if c.ownerGone(op) {
		op.Meta[metaOwnerGone] = "true"
	}
	o.Op = op
	return o
}

func (c *Controller) refused(e OrderRefused) {
	if c.run == nil || e.Transition != c.transition {
		return
	}
	o, ok := c.run.orders[e.Action]
	if !ok {
		return
	}
	c.log(Warn, "a node refused an order", "node", o.Node, "action", o.Op.Resource+" "+string(o.Op.Action), "reason", e.Reason)
	c.run.refused = true
	c.missed(o)
	if o.Op.Action.MayActivate() { // the node did not begin it, so the pending record is wrong
		c.propose(CancelPending{Node: o.Node, Resource: o.Op.Instance, Operation: string(o.Op.Action), Interval: o.Op.Interval, Key: o.Key.String()}, nil)
	}
	c.confirm(e.Action, transition.ActionFailed)
}

// done confirms an action that has no record in the CIB. The exit code of a notification is ignored,
// as in Pacemaker.
func (c *Controller) done(e Done) {
	if c.run == nil || e.Key.UUID != c.uuid || e.Key.Transition != c.transition {
		return
	}
	o, sent := c.run.orders[e.Key.Action]
	switch {
	case !sent:
	case e.Reason == "":
		c.confirm(e.Key.Action, transition.Succeeded)
	case c.confirm(e.Key.Action, transition.ActionFailed):
		c.log(Warn, "a node did not carry out an action", "node", o.Node, "action", o.Op.Resource+" "+string(o.Op.Action), "reason", e.Reason)
		c.run.refused = true
		c.missed(o)
	}
}

func fenceAction(a *transition.Action) string {
	if v := a.Meta("stonith_action"); v != "" {
		return v
	}
	return "reboot"
}

func targetRC(a *transition.Action) resources.Code {
	n, err := strconv.Atoi(a.Meta("op_target_rc"))
	if err != nil {
		return resources.OK
	}
	return resources.Code(n)
}

func metaMillis(a *transition.Action, name string) time.Duration {
	n, err := strconv.ParseInt(a.Meta(name), 10, 64)
	if err != nil || n < 0 {
		return 0
	}
	return time.Duration(n) * time.Millisecond
}
