package controller

import (
	"cmp"
	"slices"
	"strings"

	"systole/crm/planning/transition"
	"systole/resources"
)

// This file carries out a transition: it turns each action that is ready into an order for a node, a change of the CIB
// or a fencing. A start or a promotion is always recorded in the CIB as pending before it is ordered.

// driveRun fails the overdue actions of a transition, and starts every action that is ready. Actions that end at once
// make others ready, so it repeats until nothing more can start.
func (c *Controller) driveRun(r *run) {
	for _, a := range r.Expire(c.now) {
		c.log(Warn, "an action did not report a result in time", "action", describe(a), "transition", r.number)
		c.noteMissedOrder(r.orders[a.ID])
		c.requestPlan(actionText(a) + " did not report a result")
	}
	c.limitJobs(r)
	for started := true; started; {
		started = false
		var record []Order
		for a := range r.Ready(c.now) {
			started = true
			if o, pending := c.start(r, a); pending {
				record = append(record, o)
			}
		}
		if len(record) > 0 {
			c.sendRecorded(r, record)
		}
	}
	r.shutdowns = slices.DeleteFunc(r.shutdowns, func(a *transition.Action) bool { return c.orderShutdown(r, a) })
	r.held = slices.DeleteFunc(r.held, func(h heldAction) bool { return c.endHold(r, h) })
	r.paused = slices.DeleteFunc(r.paused, func(p pausedAction) bool { return c.endPause(r, p) })
	c.failNotDue(r)
}

// sendRecorded commits "pending" records for the orders, and then sends them. If a node is lost in between, its orders are not
// sent. Their records stay, as for orders that were lost in transit, or are cancelled if the node is already back.
func (c *Controller) sendRecorded(r *run, orders []Order) {
	c.propose(Pending{Orders: orders}, func(ok bool) {
		for _, o := range orders {
			m := c.member(o.Node)
			switch {
			case ok && m.state.isOnline() && m.losses != o.Losses:
				c.cancelPending(o)
			case !r.Awaits(o.Action):
			case ok:
				c.send(r, o)
			default:
				c.confirm(r, o.Action, transition.ActionFailed)
			}
		}
	})
}

// observingActions neither start nor stop anything.
var observingActions = []resources.Action{resources.ActionMonitor, resources.ActionCancel, resources.ActionNotify}

// start begins one action. If its order must first be recorded as pending, it returns the order and true.
func (c *Controller) start(r *run, a *transition.Action) (o Order, record bool) {
	// Report the decision only when it takes effect: a probe may still find a resource running, and abort the plan.
	if a.Kind != transition.KindPseudo && !a.IsProbe() {
		c.reportDecision(r.unreported, r.causeNodes)
		r.unreported = nil
	}
	onlyObserves := slices.Contains(observingActions, resources.Action(a.Task))
	switch {
	case a.Kind == transition.KindPseudo:
		c.confirm(r, a.ID, transition.Succeeded)
	case a.Kind == transition.KindCluster:
		c.startCluster(r, a)
	case a.Task == transition.TaskDelete:
		c.proposeAction(r, a, ForgetHistory{NodeID: a.NodeID, Node: a.Node, Resource: a.Resource.ID})
	case c.apart && a.Node != c.node && onlyObserves:
		c.confirm(r, a.ID, transition.Succeeded) // in a split pair, the peer must not hold up a restart here
	case a.Task == transition.TaskCancel && c.stateOf(a.Node).isSuspect():
		c.confirm(r, a.ID, transition.Succeeded) // the node is silent, so leave its monitors running
	case c.holdForLostNode(r, a), c.pauseRestart(r, a):
	case c.requireOnline(r, cmp.Or(a.Router, a.Node), a):
		if o = c.order(r, a); o.Op.Action.MayActivate() {
			return o, true
		}
		c.send(r, o)
		if a.Task == transition.TaskCancel && !c.hasMonitorRecord(a) {
			c.confirm(r, a.ID, transition.Succeeded) // the CIB has no record whose removal could confirm it
		}
	}
	return Order{}, false
}

// requireOnline reports whether a node is there to carry out an action. If it is not, the action fails.
func (c *Controller) requireOnline(r *run, node string, a *transition.Action) bool {
	present := c.stateOf(node).isOnline()
	if !present {
		c.holdOff()
		c.confirm(r, a.ID, transition.ActionFailed)
	}
	return present
}

// hasMonitorRecord reports whether the CIB has a record of the recurring operation that an action cancels.
func (c *Controller) hasMonitorRecord(a *transition.Action) bool {
	for op := range c.record(a.Node).History(a.Resource.ID).Operations() {
		if op.Interval() > 0 && op.Interval() == a.Interval() {
			return true
		}
	}
	return false
}

// startCluster begins an action that no agent carries out: a fencing, a shutdown, or clearing a fail count.
func (c *Controller) startCluster(r *run, a *transition.Action) {
	switch a.Task {
	case transition.TaskFence:
		c.startFencing(r, a)
	case transition.TaskShutdown:
		r.shutdowns = append(r.shutdowns, a)
	case transition.TaskClearFailCount:
		ch := ForgetFailures{Node: a.Node}
		if a.Resource != nil {
			ch.Resource = a.Resource.ID
			ch.Probe = !r.actsOn(ch.Resource, a.Node)
		}
		c.proposeAction(r, a, ch)
	default:
		c.log(Warn, "skipping an unknown action in the transition", "action", describe(a), "task", a.Task)
		c.confirm(r, a.ID, transition.ActionFailed)
	}
}

// actsOn reports whether the plan stops, starts or reloads a resource on a node. Its result then takes the place of a probe, which
// would hide from the scheduler that the resource still runs with its old parameters.
func (r *run) actsOn(resource, node string) bool {
	return slices.ContainsFunc(r.graph.Synapses, func(s transition.Synapse) bool {
		a := s.Action
		isChange := a.Task == string(resources.ActionStop) || a.Task == string(resources.ActionStart) || strings.HasPrefix(a.Task, "reload")
		return isChange && a.Node == node && a.Resource != nil && a.Resource.ID == resource
	})
}

// orderShutdown orders a node to leave. It returns false while that must wait for the node's probes: a resource that
// they find after the node has left could neither be stopped nor started elsewhere.
func (c *Controller) orderShutdown(r *run, a *transition.Action) (done bool) {
	probes := func(p transition.Pending) bool { return p.Action.Node == a.Node && p.Action.IsProbe() }
	switch {
	case !r.Awaits(a.ID) || !c.requireOnline(r, a.Node, a):
	case slices.ContainsFunc(r.InFlight(), probes):
		return false
	case r.aborted() || c.cause != "":
		c.confirm(r, a.ID, transition.ActionFailed) // the next plan decides
	default:
		c.member(a.Node).apply(isOrderedToLeave)
		o := c.order(r, a)
		o.Shutdown = true
		c.writeNodes() // record that the node is expected to go down before it does
		c.send(r, o)
	}
	return true
}

// proposeAction carries out an action that only changes the CIB.
func (c *Controller) proposeAction(r *run, a *transition.Action, ch Change) {
	c.propose(ch, func(ok bool) {
		if ok {
			c.confirm(r, a.ID, transition.Succeeded)
		} else {
			c.confirm(r, a.ID, transition.ActionFailed)
		}
	})
}

func (c *Controller) send(r *run, o Order) {
	r.orders[o.Action] = o
	r.keys[o.Key.String()] = o.Action
	c.effects = append(c.effects, o)
}

func (c *Controller) order(r *run, a *transition.Action) Order {
	node := cmp.Or(a.Router, a.Node)
	o := Order{Node: node, Term: c.term, Transition: r.number, Action: a.ID, Losses: c.member(node).losses, Op: a.Op(),
		Key: transition.Key{Action: a.ID, Transition: r.number, TargetRC: a.TargetRC(), UUID: c.uuid}}
	if c.ownerGone(o.Op) {
		o.Op.Meta[metaOwnerGone] = "true"
	}
	return o
}

func (c *Controller) handleRefused(e OrderRefused) {
	r, o, ok := c.findOrder(e.Transition, e.Action)
	if !ok {
		return
	}
	c.log(Warn, "a node refused an action", "node", o.Node, "action", o.Op.Resource+" "+string(o.Op.Action), "reason", e.Reason)
	c.holdOff()
	c.noteMissedOrder(o)
	c.failUnstarted(r, o)
}

// handleWithdrawn ends an order that the DC has taken back. The node is not to blame, so the next plan follows at once, and does not avoid it.
func (c *Controller) handleWithdrawn(e OrderWithdrawn) {
	if r, o, ok := c.findOrder(e.Transition, e.Action); ok {
		c.failUnstarted(r, o)
	}
}

func (c *Controller) findOrder(number int, id transition.ActionID) (r *run, o Order, ok bool) {
	if r = c.findRun(number); r != nil && r.Awaits(id) {
		o, ok = r.orders[id]
	}
	return r, o, ok
}

// failUnstarted fails an order that its node has not begun, and cancels its pending record.
func (c *Controller) failUnstarted(r *run, o Order) {
	if o.Op.Action.MayActivate() {
		c.cancelPending(o)
	}
	c.confirm(r, o.Action, transition.ActionFailed)
}

func (c *Controller) cancelPending(o Order) {
	c.propose(CancelPending{Node: o.Node, Resource: o.Op.Instance, Operation: string(o.Op.Action), Interval: o.Op.Interval, Key: o.Key.String()}, nil)
}

// handleCancelled ends an order that the node's own policy has cancelled.
func (c *Controller) handleCancelled(r *run, id transition.ActionID, reason string) {
	o, sent := r.orders[id]
	wasInFlight := c.confirm(r, id, transition.ActionFailed)
	if wasInFlight && sent {
		c.log(Warn, "a node did not carry out an action", "node", o.Node, "action", o.Op.Resource+" "+string(o.Op.Action), "reason", reason)
		c.holdOff()
		c.noteMissedOrder(o)
	}
}
