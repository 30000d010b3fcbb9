package controller

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/options"
	"systole/crm/consensus/command"
	"systole/crm/control/interlock"
	"systole/crm/planning/transition"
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
	Running              // only in a Snapshot: a transition is being carried out, or is about to be planned
)

// String is the word used in logs and the API.
func (s State) String() string { return [...]string{"off", "waiting", "idle", "running"}[s] }

// holdOff is the pause before the next plan after an order or a proposal was refused. Without it, a refusal could cause
// a new plan every millisecond.
const holdOff = time.Second

// Controller is the DC's state machine. Make it with [New]; it does nothing before the event [Elected].
//
// Pass each event to [Controller.Step], and perform the effects in their order. Then ask [Controller.Wake] when the next [Tick]
// is due. It never blocks or reads a clock, and belongs to one goroutine.
type Controller struct {
	node           string // this node's name
	plan           Planner
	describeChange Describer

	state       State
	term        uint64   // the raft term in which this node is DC
	uuid        string   // identifies this term in transition keys
	apart       bool     // this node of a two-node cluster is cut off, and plans only for itself
	auxiliaries []string // the non-voting nodes of a two-node cluster
	cib         *cib.CIB // the newest CIB seen
	index       uint64   // its index in the raft log
	// nodes is what the DC has found out about each node in this term, by name.
	nodes map[string]*member

	transition    int       // number of the newest transition of this term
	completed     int       // number of the newest one that was not aborted
	runs          []*run    // the transitions that have not ended, oldest first
	trigger       string    // the event that triggered the current or last transition
	reason        string    // its root cause, as shown to users
	cause         string    // why a new plan is needed; "" if none is
	origins       origins   // the root causes that the cluster is responding to
	planNotBefore time.Time // the earliest time for the next plan
	urgent        bool      // a node is lost, so the next plan skips the settle time
	recheck       time.Time // when to plan again even if nothing changes

	waits             []interlock.Wait    // the actions that the newest plan has withheld
	slowInstanceAt    time.Time           // when a clone instance has been slow for so long that plans ignore it
	dependencies      *interlock.Ties     // the relations between resources, cached
	written           []Written           // results in the log that cib may not show yet
	inquiries         map[string]*inquiry // unanswered questions about unfinished operations, by node
	inquiryID         int
	pendingFences     []*pendingFence // fencings that are planned but not ordered yet
	heartbeatReportAt time.Time       // when to request the next heartbeat report for them

	proposals      map[int]proposal // CIB changes that have no answer yet, by ID
	proposalID     int
	joinDeadline   time.Time                // nodes never seen count as lost after this time
	fenceAttempts  map[string]*fenceRetries // consecutive failures to fence, by node
	misses         map[command.Ban]bool     // starts and probes that a node has not carried out
	streaks        map[restartKey]streak    // restarts in quick succession
	homes          map[string]string        // the node to which a resource should return after a short outage
	awaitingProbes bool                     // a node had no history at the election, and no transition has completed
	reprobed       map[string]bool          // migrations whose target was probed again, by transition key
	watchdogWaits  []*watchdogWait
	blocked        []string // the messages about blocked resources that were already reported
	faults         []string // the scheduler faults that were already reported
	quick          quickSet

	now     time.Time // the time of the current Step
	effects []Effect  // what the current Step will return
}

// proposal is a proposed change that has no answer yet.
type proposal struct {
	change Change
	done   func(ok bool) // called with the answer; may be nil
}

// New makes the controller of a node; it is Off until [Elected].
func New(node string, plan Planner, changes Describer) *Controller {
	return &Controller{node: node, plan: plan, describeChange: changes}
}

// Step handles one event, and returns the effects that the caller must perform, in order. now is the wall clock time for the
// configuration's rules. It needs a monotonic reading, as from [time.Now], because watchdog waits are measured with it.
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
		c.member(e.Node).apply(lapses)
	case NodeLost:
		c.nodeLost(e)
	case NodeSilenced:
		c.member(e.Node).apply(isSilenced)
	case NodeProven:
		c.nodeTimedOut(e.Node)
	case NodeLeft:
		c.nodeLeft(e.Node)
	case NodeRemoved:
		c.abandonActions(e.Node)
		delete(c.nodes, e.Node)
	case OrderRefused:
		c.handleRefused(e)
	case OrderWithdrawn:
		c.handleWithdrawn(e)
	case Written:
		c.noteWritten(e)
	case Answered:
		c.handleAnswer(e)
	case HeartbeatReport:
		c.handleHeartbeatReport(e)
	case LeaseWithheld:
		c.awaitWatchdog(e)
	case FenceDone:
		c.handleFenceDone(e)
	case Reconsider:
		c.requestPlanFor(origin{text: e.Cause})
	case Proposed:
		c.handleProposed(e)
	}
	c.finishWatchdogWaits()
	c.confirmWritten()
	c.writeNodes()
	c.writePresumedStops()
	c.advance()
	return c.effects
}

// Wake is the time at which the caller must call Step with a [Tick]; zero means never.
func (c *Controller) Wake() (at time.Time) {
	switch {
	case c.state == Off:
	case c.state == Waiting:
		if c.now.Before(c.joinDeadline) {
			at = c.joinDeadline
		}
	case c.cause != "":
		if due := c.planDue(); c.now.Before(due) {
			at = due
		}
	default:
		_, at = c.pendingReplan()
		at = earliest(earliest(at, c.slowInstanceAt), earliest(c.recheck, c.nextFenceAt()))
	}
	for _, r := range c.runs {
		deadline, _ := r.Deadline()
		at = earliest(at, earliest(deadline, c.nextJobAt(r)))
		for _, h := range r.held {
			at = earliest(at, h.until)
		}
		for _, p := range r.paused {
			at = earliest(at, p.until)
		}
	}
	if len(c.pendingFences) > 0 {
		at = earliest(at, c.heartbeatReportAt)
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

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// reached reports whether a time has come, where zero means never.
func (c *Controller) reached(at time.Time) bool { return !at.IsZero() && !c.now.Before(at) }

// elected resets all state for a new term, and records this node as the DC.
func (c *Controller) elected(e Elected) {
	if c.state != Off {
		c.deposed("another term began")
	}
	*c = Controller{
		node: c.node, plan: c.plan, describeChange: c.describeChange, effects: c.effects,
		state: Waiting, term: e.Term, uuid: e.UUID, apart: e.Apart, auxiliaries: e.Auxiliaries, cib: e.CIB, index: e.Index,
		nodes: map[string]*member{}, proposals: map[int]proposal{}, fenceAttempts: map[string]*fenceRetries{}, misses: map[command.Ban]bool{}, now: c.now,
		homes: map[string]string{}, reprobed: map[string]bool{}, inquiries: map[string]*inquiry{}, inquiryID: c.inquiryID,
		streaks: map[restartKey]streak{}, awaitingProbes: hasUnknownNode(e.CIB),
		cause:        c.node + " became the DC",
		joinDeadline: c.now.Add(options.Read(e.CIB.Configuration(), c.now).Span("dc-deadtime")),
	}
	c.inheritOrigins()
	c.propose(NewDC{Node: c.node, NodeID: command.NodeID(e.CIB, c.node)}, nil)
	c.logEvent(Info, "elected DC", "term", e.Term)
}

func (c *Controller) deposed(cause string) {
	for _, s := range c.watchdogWaits {
		c.effects = append(c.effects, WatchdogDone{Caller: s.Caller, Err: ErrDeposed})
	}
	c.log(Info, "no longer DC", "term", c.term, "cause", cause)
	*c = Controller{node: c.node, plan: c.plan, describeChange: c.describeChange, effects: c.effects, inquiryID: c.inquiryID}
}

// requestPlan notes that a new plan is needed; the first cause is kept. Running transitions are aborted, which means
// that they begin no new action.
func (c *Controller) requestPlan(cause string) {
	if cause == "" {
		return
	}
	c.cause = cmp.Or(c.cause, cause)
	for _, r := range c.runs {
		if !r.aborted() {
			r.Abort(transition.Abort{Priority: transition.Infinity, Cause: cause})
			c.log(r.level, "transition aborted", "transition", r.number, "cause", cause)
		}
	}
}

// maxPlansPerStep keeps plans that end at once, and request another, from occupying the DC for ever.
const maxPlansPerStep = 8

// advance does everything that is possible now: it sends the next actions, ends transitions, and makes plans.
func (c *Controller) advance() {
	if c.state == Waiting && len(c.waitingFor(c.now)) == 0 {
		c.state = Idle
	}
	c.driveRuns()
	for plans := 0; c.state != Waiting; plans++ {
		if plans == maxPlansPerStep {
			c.holdOff()
		}
		if c.cause == "" {
			c.requestPlan(c.timeForPlan())
		}
		if c.cause == "" || !c.mayPlan() {
			break
		}
		c.driveRuns() // first end the aborted actions that were never sent, such as paused restarts
		c.makePlan()
		c.driveRuns()
	}
	c.requestHeartbeatReport()
}

func (c *Controller) driveRuns() {
	for _, r := range c.runs {
		c.driveRun(r)
	}
	c.finishRuns()
}

// timeForPlan returns the cause of a plan that a timer has made due; "" if there is none.
func (c *Controller) timeForPlan() string {
	switch replanCause, at := c.pendingReplan(); {
	case c.reached(c.recheck):
		clear(c.fenceAttempts)
		clear(c.misses)
		return "a time-based rule, a failure-timeout or the periodic recheck was due"
	case c.takeDueAttempts():
		return fenceRetry
	case c.reached(at):
		return replanCause
	case c.reached(c.slowInstanceAt):
		return "an instance of a clone is slow"
	}
	return ""
}

// planDue is the earliest time for the next plan.
func (c *Controller) planDue() time.Time {
	if c.urgent {
		return c.planNotBefore
	}
	return latest(c.planNotBefore, c.settleDeadline())
}

// mayPlan reports whether to plan now. It is false while the CIB is known to be out of date, or the plan is not due.
func (c *Controller) mayPlan() bool {
	outdated := isPending[NodeState](c) || isPending[Pending](c) || isPending[CancelPending](c) || isPending[ForgetHistory](c)
	return !outdated && len(c.inquiries) == 0 && !c.hasUnleasedNode() && !c.now.Before(c.planDue())
}

// makePlan runs the scheduler. One run answers all changes since the last plan.
func (c *Controller) makePlan() {
	sent := c.sentMigrations()
	if c.forgetStaleMigrations(sent) {
		return
	}
	trigger := c.cause
	c.cause, c.planNotBefore, c.urgent = "", time.Time{}, false
	for _, r := range c.runs {
		r.superseded = true
	}
	pins := c.migrationPins(sent)
	p, input, err := c.planDuringActions(command.WithPins(c.withStablePlacement(c.withSuspectsFrozen()), pins))
	if err != nil {
		c.log(Warn, "the scheduler could not compute a transition", "cause", trigger, "err", err)
		c.recheck = c.now.Add(holdOff)
		return
	}
	if c.reprobeAbandoned(sent, p.Graph) {
		c.cause = trigger
		return
	}
	c.reportFaults(p.Faults, input)
	c.recheck = c.now.Add(c.options().Span("cluster-recheck-interval"))
	if p.RecheckBy.After(c.now) {
		c.recheck = earliest(c.recheck, p.RecheckBy)
	}
	if node, rsc := c.markLeftBehindAsLost(p.Graph); node != "" {
		c.log(Warn, "a node left the cluster with an unmanaged resource still running on it; treating the node as lost", "node", node, "rsc", rsc)
		c.requestPlanFor(origin{text: rsc + " runs on " + node + ", which has left the cluster", node: node})
		c.writeNodes()
		return
	}
	c.reportBlocked(p.Intents)
	if p.Graph.Empty() {
		c.complete()
		c.log(Debug, "nothing to do", "cause", trigger)
		return
	}
	c.transition++
	reason, nodes := c.explainPlan(trigger, p.Intents)
	c.trigger, c.reason = trigger, reason
	finishMigrations(p.Graph)
	r := c.beginRun(p.Graph, c.transition)
	r.level, r.mayRetry = c.logLevel(), p.MayRetry
	if len(pins) > 0 && !r.onlyMonitors() {
		r.replanCause = migrationEnded
	}
	r.unreported, r.causeNodes = p.Intents, nodes
	c.effects = append(c.effects, SaveInput{Transition: c.transition, CIB: input, Now: c.now})
	c.logEvent(r.level, "transition started", "transition", c.transition, "trigger", trigger, "actions", len(p.Graph.Synapses))
}

// propose adds a proposal to the effects of this Step. done, unless it is nil, is called with the answer.
func (c *Controller) propose(ch Change, done func(ok bool)) {
	c.proposalID++
	c.proposals[c.proposalID] = proposal{ch, done}
	c.effects = append(c.effects, Propose{ID: c.proposalID, Change: ch})
}

// pendingChanges returns the changes of one type that are proposed and have no answer yet, oldest first.
func pendingChanges[T Change](c *Controller) (changes []T) {
	for _, id := range slices.Sorted(maps.Keys(c.proposals)) {
		if ch, ok := c.proposals[id].change.(T); ok {
			changes = append(changes, ch)
		}
	}
	return changes
}

func isPending[T Change](c *Controller) bool { return len(pendingChanges[T](c)) > 0 }

func (c *Controller) handleProposed(e Proposed) {
	p, ok := c.proposals[e.ID]
	if !ok {
		return
	}
	delete(c.proposals, e.ID)
	if !e.OK {
		c.log(Warn, "a change to the CIB was refused; the controller will try again", "reason", e.Reason)
		c.holdOff()
	}
	if p.done != nil {
		p.done(e.OK)
	}
}

func (c *Controller) record(node string) command.NodeRecord { return command.RecordOf(c.cib, node) }

// fencingEnabled reports whether the cluster uses fencing. Then only fencing proves that a lost node runs nothing.
func (c *Controller) fencingEnabled() bool { return c.options().Fencing() }

func (c *Controller) options() options.Options { return options.Read(c.cib.Configuration(), c.now) }

func (c *Controller) log(level Level, message string, facts ...any) {
	c.effects = append(c.effects, LogLine{Level: level, Message: message, Facts: facts})
}

// logEvent is log for a decision that crm/service/events also reports to users.
func (c *Controller) logEvent(level Level, message string, facts ...any) {
	c.effects = append(c.effects, LogLine{Level: level, Reported: true, Message: message, Facts: facts})
}
