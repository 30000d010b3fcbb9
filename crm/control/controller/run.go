package controller

import (
	"cmp"
	"slices"
	"time"

	"systole/crm/transition"
	"systole/resources"
)

// This file carries out a transition: it starts the actions that may start and notes their outcomes.

// run is the transition that is being carried out.
type run struct {
	*transition.Run
	mayRetry bool // see [Plan]
	graph    *transition.Graph
	basis    basis
	// orders are the orders that were sent, by action.
	orders map[transition.ActionID]Order
	// refused says that a node refused an order: the next plan is made after holdOff.
	refused bool
	// fenceFailed says that a fencing failed: the next attempt makes the next plan.
	fenceFailed bool
	// notDue are fencings whose next attempt may not begin yet; see failNotDue.
	notDue []transition.ActionID
	// shutdowns wait for the probes of their nodes; see dismiss.
	shutdowns []*transition.Action
	// suspects are fencings that wait for a [Hearing], surveyAt is when the next is asked for; see doubt.go.
	suspects []*suspect
	surveyAt time.Time
	// held wait for a node that was lost early; see held.go.
	held []heldAction
	// written are results that the CIB seen last may not have yet; see confirmWritten.
	written []Written
	// untold is the decision until it is reported, named are the nodes in its cause; see start.
	untold []transition.Intent
	named  []string
}

// onlyMonitors says that the transition changes no resource, so it cannot repair one whose monitor fails.
func (r *run) onlyMonitors() bool {
	return !slices.ContainsFunc(r.graph.Synapses, func(s transition.Synapse) bool {
		watches := s.Action.Task == string(resources.ActionMonitor) || s.Action.Task == transition.TaskCancel
		return s.Action.Kind != transition.KindPseudo && !watches
	})
}

// walk marks overdue actions as failed and starts every action that may start now. Actions that end
// at once allow others to start, so it repeats until nothing more can start.
func (c *Controller) walk() {
	for _, a := range c.run.Expire(c.now) {
		c.log(Warn, "an action did not report a result in time", "action", describe(a), "transition", c.transition)
		c.missed(c.run.orders[a.ID])
	}
	c.limitJobs()
	for started := true; started; {
		started = false
		var record []Order
		for a := range c.run.Ready(c.now) {
			started = true
			if o, pending := c.start(a); pending {
				record = append(record, o)
			}
		}
		if len(record) > 0 {
			c.sendRecorded(record)
		}
	}
	c.run.shutdowns = slices.DeleteFunc(c.run.shutdowns, c.dismiss)
	c.run.held = slices.DeleteFunc(c.run.held, c.release)
	c.failNotDue()
	c.survey()
}

// devicePatience is how long the next plan waits for an operation on a fence device.
const devicePatience = time.Second

// leaveDevicesAt is when the transition is given up because the next plan waits only for operations on fence devices; zero if it does not.
// The device of a machine without power does not answer, just when that machine's resources need a plan. The operations go on.
func (c *Controller) leaveDevicesAt() (at time.Time) {
	if c.cause == "" && c.run.basis.changed == "" {
		return at
	}
	for _, p := range c.run.InFlight() {
		if a := p.Action; a.Kind != transition.KindResource || resources.Class(a.Resource.Class) != resources.ClassStonith {
			return time.Time{}
		}
		at = p.Since.Add(devicePatience)
	}
	return at
}

// sendRecorded has orders recorded as pending, and then sends them. If a node was lost meanwhile, its orders are not sent.
// Their records stay, as if the orders had been lost on their way, unless the node is back already.
func (c *Controller) sendRecorded(orders []Order) {
	run := c.run
	c.propose(Pending{Orders: orders}, func(ok bool) {
		for _, o := range orders {
			m := c.member(o.Node)
			switch {
			case ok && m.life.present() && m.losses != o.Losses:
				c.cancelPending(o)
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
	// A plan takes a resource without history for stopped. If a probe finds it running, the plan ends before it has done anything.
	if a.Kind != transition.KindPseudo && !isProbe(a) {
		c.tellDecision(c.run.untold, c.run.named)
		c.run.untold = nil
	}
	switch {
	case a.Kind == transition.KindPseudo:
		c.confirm(a.ID, transition.Succeeded)
	case a.Kind == transition.KindCluster:
		c.startCluster(a)
	case a.Task == transition.TaskDelete:
		c.proposeAction(a, ForgetHistory{NodeID: a.NodeID, Node: a.Node, Resource: a.Resource.ID})
	case c.apart && a.Node != c.node && slices.Contains([]resources.Action{resources.ActionMonitor, resources.ActionCancel, resources.ActionNotify}, resources.Action(a.Task)):
		c.confirm(a.ID, transition.Succeeded) // the absent peer must not hold up a restart here
	case a.Task == transition.TaskCancel && c.lifeOf(a.Node).ridesOut():
		c.confirm(a.ID, transition.Succeeded) // its monitors go on
	case c.promotesBesideSuspect(a):
		c.run.refused = true
		c.confirm(a.ID, transition.ActionFailed)
	case c.hold(a):
	case c.takesOrders(cmp.Or(a.Router, a.Node), a):
		if o = c.order(a); o.Op.Action.MayActivate() {
			return o, true
		}
		c.send(o)
		if a.Task == transition.TaskCancel && !c.recorded(a) {
			c.confirm(a.ID, transition.Succeeded) // the CIB has no record whose removal could confirm it
		}
	}
	return Order{}, false
}

// takesOrders says whether a node is there to carry out an action. If it is not, the action fails.
func (c *Controller) takesOrders(node string, a *transition.Action) bool {
	present := c.lifeOf(node).present()
	if !present {
		c.run.refused = true
		c.confirm(a.ID, transition.ActionFailed)
	}
	return present
}

// recorded says whether the CIB has a record of the recurring operation that an action cancels.
func (c *Controller) recorded(a *transition.Action) bool {
	for op := range c.record(a.Node).History(a.Resource.ID).Operations() {
		if op.Interval() > 0 && op.Interval() == a.Interval() {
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
		c.run.shutdowns = append(c.run.shutdowns, a)
	case transition.TaskClearFailCount:
		ch := ForgetFailures{Node: a.Node}
		if a.Resource != nil {
			ch.Resource = a.Resource.ID
		}
		c.proposeAction(a, ch)
	default:
		c.log(Warn, "skipping an unknown action in the transition", "action", describe(a), "task", a.Task)
		c.confirm(a.ID, transition.ActionFailed)
	}
}

// dismiss tells a node to leave, and returns false while that must wait. A plan does not know what its own probes will find, and
// a resource that they find on a node that has left could neither be stopped nor started elsewhere.
func (c *Controller) dismiss(a *transition.Action) (done bool) {
	probes := func(p transition.Pending) bool { return p.Action.Node == a.Node && isProbe(p.Action) }
	switch _, aborting := c.run.Aborting(); {
	case !c.run.Awaits(a.ID) || !c.takesOrders(a.Node, a):
	case slices.ContainsFunc(c.run.InFlight(), probes):
		return false
	case aborting || c.cause != "":
		c.confirm(a.ID, transition.ActionFailed) // the next plan decides
	default:
		c.member(a.Node).turn(isToldToLeave)
		o := c.order(a)
		o.Shutdown = true
		c.writeNodes() // expected=down before it goes
		c.send(o)
	}
	return true
}

// proposeAction carries out an action that only changes the CIB.
func (c *Controller) proposeAction(a *transition.Action, ch Change) {
	run := c.run
	c.propose(ch, func(ok bool) {
		switch {
		case c.run != run:
		case ok:
			c.confirm(a.ID, transition.Succeeded)
		default:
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
		c.cause = inWords(c.run.graph.Action(id)) + " did not succeed"
	}
	return inFlight
}

// order makes the order for an action.
func (c *Controller) order(a *transition.Action) Order {
	node := cmp.Or(a.Router, a.Node)
	o := Order{Node: node, Term: c.term, Transition: c.transition, Action: a.ID, Losses: c.member(node).losses, Op: a.Op(),
		Key: transition.Key{Action: a.ID, Transition: c.transition, TargetRC: a.TargetRC(), UUID: c.uuid}}
	if c.ownerGone(o.Op) {
		o.Op.Meta[metaOwnerGone] = "true"
	}
	return o
}

func (c *Controller) refused(e OrderRefused) {
	o, ok := c.sent(e.Transition, e.Action)
	if !ok {
		return
	}
	c.log(Warn, "a node refused an action", "node", o.Node, "action", o.Op.Resource+" "+string(o.Op.Action), "reason", e.Reason)
	c.run.refused = true
	c.missed(o)
	c.failUnbegun(o)
}

// withdrawn ends an order that the DC has taken back. The node is not to blame, so the next plan follows at once, and does not avoid it.
func (c *Controller) withdrawn(e OrderWithdrawn) {
	if o, ok := c.sent(e.Transition, e.Action); ok {
		c.failUnbegun(o)
	}
}

// sent finds an order, if it belongs to the running transition.
func (c *Controller) sent(number int, id transition.ActionID) (o Order, ok bool) {
	if c.run == nil || number != c.transition {
		return Order{}, false
	}
	o, ok = c.run.orders[id]
	return o, ok
}

// failUnbegun ends an order that its node has not begun. Its pending record is wrong then.
func (c *Controller) failUnbegun(o Order) {
	if o.Op.Action.MayActivate() {
		c.cancelPending(o)
	}
	c.confirm(o.Action, transition.ActionFailed)
}

func (c *Controller) cancelPending(o Order) {
	c.propose(CancelPending{Node: o.Node, Resource: o.Op.Instance, Operation: string(o.Op.Action), Interval: o.Op.Interval, Key: o.Key.String()}, nil)
}

// cancelled ends an order that the node's own policy has cancelled.
func (c *Controller) cancelled(id transition.ActionID, reason string) {
	if o, sent := c.run.orders[id]; sent && c.confirm(id, transition.ActionFailed) {
		c.log(Warn, "a node did not carry out an action", "node", o.Node, "action", o.Op.Resource+" "+string(o.Op.Action), "reason", reason)
		c.run.refused = true
		c.missed(o)
	}
}

// ownKey reads a transition key, and says whether it belongs to the newest transition of this term.
func (c *Controller) ownKey(text string) (k transition.Key, ours bool) {
	k, err := transition.ParseKey(text)
	return k, err == nil && k.UUID == c.uuid && k.Transition == c.transition
}

// inFlight returns the actions that are under way on a node; with tasks, only those.
func (c *Controller) inFlight(node string, tasks ...string) (actions []*transition.Action) {
	if c.run == nil {
		return nil
	}
	for _, p := range c.run.InFlight() {
		if a := p.Action; a.Node == node && (tasks == nil || slices.Contains(tasks, a.Task)) {
			actions = append(actions, a)
		}
	}
	return actions
}

// demotes says whether the transition demotes something, and promotes nothing.
func (r *run) demotes() bool {
	has := func(task resources.Action) bool {
		return slices.ContainsFunc(r.graph.Synapses, func(s transition.Synapse) bool { return s.Action.Task == string(task) })
	}
	return has(resources.ActionDemote) && !has(resources.ActionPromote)
}
