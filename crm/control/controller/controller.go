package controller

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/options"
	"systole/crm/problem"
	"systole/crm/transition"
)

// This file has the controller's states, and Step, through which everything else is called. It must never wait, or call
// anything with side effects: it returns effects, and the driver (crm/node) carries them out.

// Plan is what the scheduler decided for one CIB at one moment.
type Plan struct {
	Graph *transition.Graph
	// RecheckBy is when the same CIB may lead to another plan; zero means never.
	RecheckBy time.Time
	// Intents say what is planned, for people.
	Intents []transition.Intent
	// Faults are sentences about what the scheduler did wrong; the graph is still safe.
	Faults []string
	// MayRetry says that a stop in this plan may allow the next one to retry a failed resource.
	MayRetry bool
}

// Planner makes a plan; in the daemon it is [Scheduler].
type Planner func(c *cib.CIB, now time.Time) (Plan, error)

// Describer says in a few words who has changed what in the configuration; in the daemon it is crm/service/events.Cause.
type Describer func(before, after *cib.CIB) string

// State is what the controller is doing.
type State uint8

// The states.
const (
	Off     State = iota // this node is not DC
	Waiting              // a new DC that does not know yet what every node is doing; in a Snapshot also one that waits for a proof
	Idle                 // nothing to do
	Running              // a transition is being carried out
)

// String is the word used in logs and the API.
func (s State) String() string { return [...]string{"off", "waiting", "idle", "running"}[s] }

// holdOff is the pause before the next plan after an order or a proposal was refused. Without it
// a refusal could cause a new plan every millisecond. One second is still "at once" for people.
const holdOff = time.Second

// Controller is the DC's state machine. The zero value is not usable; see [New].
type Controller struct {
	node    string
	plan    Planner
	changes Describer

	state State
	term  uint64
	uuid  string
	apart bool
	cib   *cib.CIB
	index uint64
	// nodes is what the DC has found out about each node in this term, by name.
	nodes map[string]*member

	transition int // number of the newest graph of this term
	run        *run
	trigger    string // the cause for which the running or last transition was planned
	reason     string // what that goes back to, for people; see origin.go
	// cause is why a new plan is needed; "" when none is.
	cause    string
	origins  origins
	notUntil time.Time // no plan before this time, unless a new fact comes
	recheck  time.Time

	proposals  map[int]proposal
	proposalID int
	grace      time.Time // nodes never seen count as lost after this time
	// fenceAttempts are the failed attempts in a row to fence a node, by its name.
	fenceAttempts map[string]*attempts
	misses        map[command.Ban]bool // starts and probes that a node has not carried out; see missed.go
	homes         map[string]string    // by quick resource; see homes.go
	watchdogWaits []*watchdogWait
	blocked       []string // what tellBlocked has reported already
	faults        []string // and tellFaults
	quick         quickSet

	now     time.Time // of the Step under way
	effects []Effect  // of the Step under way
}

// proposal is a proposed change that has no answer yet.
type proposal struct {
	change Change
	done   func(ok bool) // called with the answer; may be nil
}

// New makes the controller of a node; it is Off until [Elected].
func New(node string, plan Planner, changes Describer) *Controller {
	return &Controller{node: node, plan: plan, changes: changes}
}

// Step takes one event and returns what the caller must do, in this order. Now is
// the wall clock time; the rules of the configuration are evaluated with it. It must have a monotonic reading,
// as [time.Now] gives, because the wait for a watchdog is measured with it.
func (c *Controller) Step(e Event, now time.Time) []Effect {
	c.effects, c.now = nil, now
	if el, ok := e.(Elected); ok {
		c.elected(el)
	}
	if c.state == Off {
		if w, ok := e.(LeaseWithheld); ok {
			return []Effect{WatchdogDone{Caller: w.Caller, Err: ErrDeposed}}
		}
		return nil
	}
	switch e := e.(type) {
	case Deposed:
		c.deposed(e.Cause)
		return c.effects
	case CIBChanged:
		c.cibChanged(e)
	case NodeReady:
		c.nodeReady(e)
	case NodeRecord:
		m := c.member(e.Node)
		m.promise, m.quorumWithout = e.Promise, e.QuorumWithout
	case NodeLoad:
		m := c.member(e.Node)
		m.load, m.loadAt = e.Load, c.now
	case NodeCondition:
		c.nodeCondition(e)
	case NodeSuspect:
		c.nodeSuspect(e.Node)
	case NodeLapsed:
		c.member(e.Node).turn(lapses)
	case NodeLost:
		c.nodeLost(e)
	case NodeSilenced:
		c.member(e.Node).turn(isSilenced)
	case NodeProven:
		c.member(e.Node).turn(isProven)
	case NodeLeft:
		c.nodeLeft(e.Node)
	case NodeRemoved:
		c.abandon(e.Node)
		delete(c.nodes, e.Node)
	case OrderRefused:
		c.refused(e)
	case OrderWithdrawn:
		c.withdrawn(e)
	case Written:
		if c.run != nil {
			c.run.written = append(c.run.written, e)
		}
	case Hearing:
		c.heard(e)
	case LeaseWithheld:
		c.awaitWatchdog(e)
	case FenceDone:
		c.fenced(e)
	case Reconsider:
		c.because(origin{text: e.Cause})
	case Proposed:
		c.proposed(e)
	}
	c.watchWatchdogs()
	c.confirmWritten()
	c.writeNodes()
	c.writeSilence()
	c.advance()
	return c.effects
}

// Wake is the time at which the caller must call Step with a [Tick]; zero means never.
func (c *Controller) Wake() (at time.Time) {
	switch {
	case c.state == Off:
	case c.state == Waiting:
		if c.now.Before(c.grace) {
			at = c.grace
		}
	case c.run != nil:
		at, _ = c.run.Deadline()
		at = earliest(earliest(at, c.nextJobAt()), c.leaveDevicesAt())
		for _, h := range c.run.held {
			at = earliest(at, h.until)
		}
		if len(c.run.suspects) > 0 {
			at = earliest(at, c.run.surveyAt)
		}
	case c.cause != "":
		at = c.notUntil
	default:
		at = earliest(c.recheck, c.fenceAgain())
	}
	for _, s := range c.watchdogWaits {
		at = earliest(at, s.until)
	}
	return at
}

// earliest is the earlier of two times, where zero means never.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

func (c *Controller) elected(e Elected) {
	if c.state != Off {
		c.deposed("another term began")
	}
	*c = Controller{
		node: c.node, plan: c.plan, changes: c.changes, effects: c.effects,
		state: Waiting, term: e.Term, uuid: e.UUID, apart: e.Apart, cib: e.CIB, index: e.Index,
		nodes: map[string]*member{}, proposals: map[int]proposal{}, fenceAttempts: map[string]*attempts{}, misses: map[command.Ban]bool{}, now: c.now,
		homes: map[string]string{},
		cause: c.node + " became the DC",
		grace: c.now.Add(options.Read(e.CIB.Configuration(), c.now).Span("dc-deadtime")),
	}
	c.inheritOrigins()
	c.propose(NewDC{Node: c.node, NodeID: command.NodeID(e.CIB, c.node)}, nil)
	c.logEvent(Info, "elected DC", "term", e.Term)
}

func (c *Controller) deposed(cause string) {
	if c.run != nil {
		c.run.Terminate(cause)
	}
	for _, s := range c.watchdogWaits {
		c.effects = append(c.effects, WatchdogDone{Caller: s.Caller, Err: ErrDeposed})
	}
	c.log(Info, "no longer DC", "term", c.term, "cause", cause)
	*c = Controller{node: c.node, plan: c.plan, changes: c.changes, effects: c.effects}
}

// want notes that a new plan is needed, and why. If there is a cause already, that one is kept.
// A running transition is aborted: it begins no new action.
func (c *Controller) want(cause string) {
	if cause == "" {
		return
	}
	c.cause = cmp.Or(c.cause, cause)
	if c.run != nil {
		if _, already := c.run.Aborting(); !already {
			c.run.Abort(transition.Abort{Priority: transition.Infinity, Cause: cause})
			c.log(Info, "transition aborted", "transition", c.transition, "cause", cause)
		}
	}
}

// advance does everything that is possible now: it sends the next actions of the transition, ends it, or makes a plan.
func (c *Controller) advance() {
	for {
		switch {
		case c.state == Waiting:
			if len(c.waitingFor(c.now)) > 0 {
				return
			}
			c.state = Idle
		case c.run != nil:
			c.walk()
			if at := c.leaveDevicesAt(); !at.IsZero() && !c.now.Before(at) {
				c.run.Terminate("a fence device is slow to answer")
			}
			if c.run.State() == transition.Active {
				return
			}
			c.finish()
		case c.cause == "" && !c.recheck.IsZero() && !c.now.Before(c.recheck):
			c.cause = "a time-based rule, a failure-timeout or the periodic recheck was due"
			clear(c.fenceAttempts)
			clear(c.misses)
		case c.cause == "" && c.fenceDue():
			c.cause = fenceRetry
		case c.cause == "" || c.now.Before(c.notUntil) || len(underWay[NodeState](c)) > 0 || c.leaseInDoubt():
			return // a plan made while news of a node is not in the CIB would have to be made again at once
		default:
			c.makePlan()
			if c.run == nil {
				return
			}
		}
	}
}

// makePlan runs the scheduler. One run answers all changes since the last plan.
func (c *Controller) makePlan() {
	trigger := c.cause
	c.cause, c.notUntil = "", time.Time{}
	p, input, err := c.planAroundMisses()
	if err != nil {
		c.log(Warn, "the scheduler could not compute a transition", "cause", trigger, "err", err)
		c.recheck = c.now.Add(holdOff)
		return
	}
	c.tellFaults(p.Faults, input)
	c.recheck = c.now.Add(c.options().Span("cluster-recheck-interval"))
	if p.RecheckBy.After(c.now) && p.RecheckBy.Before(c.recheck) {
		c.recheck = p.RecheckBy
	}
	if node, rsc := c.claim(p.Graph); node != "" {
		c.log(Warn, "a node left the cluster with an unmanaged resource still running on it; treating the node as lost", "node", node, "rsc", rsc)
		c.because(origin{text: rsc + " runs on " + node + ", which has left the cluster", node: node})
		c.writeNodes()
		return
	}
	c.tellBlocked(p.Intents)
	if p.Graph.Empty() {
		c.forgetOwned()
		c.origins = origins{}
		c.log(Debug, "nothing to do", "cause", trigger)
		return
	}
	c.transition++
	reason, nodes := c.why(trigger, p.Intents)
	c.trigger, c.reason = trigger, reason
	c.state = Running
	c.run = &run{Run: transition.NewRun(p.Graph), graph: p.Graph, basis: basis{cib: c.cib, at: c.now}, orders: map[transition.ActionID]Order{}}
	c.effects = append(c.effects, SaveInput{Transition: c.transition, CIB: input, Now: c.now})
	c.logEvent(c.logLevel(), "transition started", "transition", c.transition, "trigger", trigger,
		"actions", len(p.Graph.Synapses))
	c.run.mayRetry = p.MayRetry
	c.run.untold, c.run.named = p.Intents, nodes
}

// finish ends a transition that is over and asks for a new plan unless it completed.
func (c *Controller) finish() {
	state, counts := c.run.State(), c.run.Counts()
	level := c.logLevel()
	switch state {
	case transition.Complete: // the plan expected these results; only a new fact needs another plan
		c.forgetOwned()
		if c.run.demotes() { // a failure has kept this plan from promoting the instance, and the next may
			c.cause = cmp.Or(c.cause, "an instance was demoted")
		}
		if c.run.mayRetry {
			c.cause = cmp.Or(c.cause, "a failed resource may be retried")
		}
		c.origins.completed(c.cause != "" || c.run.basis.changed != "")
	case transition.Stalled:
		level = Warn
		c.cause, c.origins = "", origins{} // the same plan would stall again; wait for a new fact or the recheck
	default:
		if c.cause == "" && !c.run.fenceFailed {
			c.cause = cmp.Or(c.run.basis.changed, "transition "+state.String())
		}
	}
	c.logEvent(level, "transition ended", "transition", c.transition, "state", state.String(),
		"confirmed", counts.Confirmed, "failed", counts.Failed, "skipped", counts.Waiting)
	c.cause = cmp.Or(c.cause, c.run.basis.changed)
	failsAgain := counts.Failed > 0 && c.cause == c.trigger && c.run.onlyMonitors()
	if c.run.refused || failsAgain {
		c.notUntil = c.now.Add(holdOff)
	}
	c.run, c.state = nil, Idle
}

// propose adds a proposal to the effects of this Step. done, unless it is nil, is called with the answer.
func (c *Controller) propose(ch Change, done func(ok bool)) {
	c.proposalID++
	c.proposals[c.proposalID] = proposal{ch, done}
	c.effects = append(c.effects, Propose{ID: c.proposalID, Change: ch})
}

// underWay returns the changes of one type that are proposed and have no answer yet, oldest first.
func underWay[T Change](c *Controller) (changes []T) {
	for _, id := range slices.Sorted(maps.Keys(c.proposals)) {
		if ch, ok := c.proposals[id].change.(T); ok {
			changes = append(changes, ch)
		}
	}
	return changes
}

func (c *Controller) proposed(e Proposed) {
	p, ok := c.proposals[e.ID]
	if !ok {
		return
	}
	delete(c.proposals, e.ID)
	if !e.OK {
		c.log(Warn, "a change to the CIB was refused; the controller will try again", "reason", e.Reason)
		c.notUntil = c.now.Add(holdOff)
	}
	if p.done != nil {
		p.done(e.OK)
	}
}

// record is what the CIB says about a node.
func (c *Controller) record(node string) command.NodeRecord { return command.RecordOf(c.cib, node) }

// fencing says whether the cluster uses fencing. Then only fencing proves that a lost node runs nothing.
func (c *Controller) fencing() bool { return c.options().Fencing() }

func (c *Controller) options() options.Options { return options.Read(c.cib.Configuration(), c.now) }

// log has the driver write a line to the log.
func (c *Controller) log(level Level, message string, facts ...any) {
	c.effects = append(c.effects, Decided{Level: level, Message: message, Facts: facts})
}

// logEvent logs what crm/service/events also reports to people as an event.
func (c *Controller) logEvent(level Level, message string, facts ...any) {
	c.effects = append(c.effects, Decided{Level: level, Told: true, Message: message, Facts: facts})
}

// Snapshot describes the controller to people and to those who wait.
type Snapshot struct {
	State      State
	Term       uint64
	Index      uint64 // of the newest CIB considered
	Transition int
	Trigger    string
	Waiting    []string // what a waiting DC waits for, by node, with the reason
	Graph      *transition.Graph
	InFlight   []transition.Pending        // in the order in which they were started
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

// Settled says whether nothing is left to do for any CIB up to Index.
func (s Snapshot) Settled() bool { return s.State == Idle }

// Snapshot is the present state.
func (c *Controller) Snapshot() Snapshot {
	s := Snapshot{State: c.state, Term: c.term, Index: c.index, Transition: c.transition, Trigger: c.reason, Fencings: c.failedFencings()}
	s.Suspects = c.suspectNodes()
	switch {
	case c.state == Waiting:
		s.Waiting = c.waitingFor(time.Time{})
	case c.run != nil:
		s.Graph, s.InFlight = c.run.graph, c.run.InFlight()
	case c.cause != "" || len(c.proposals) > 0:
		s.State = Running // a plan is about to be made
	default:
		if s.Waiting = c.unprovenSoon(); s.Waiting != nil {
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
