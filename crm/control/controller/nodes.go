package controller

import (
	"cmp"
	"slices"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/planning/transition"
)

// This file tracks which nodes are ready, lost or have left, and keeps their records in the CIB in step with that.

// member is what the DC has found out about one node in this term.
type member struct {
	state memberState

	// What the node last reported about itself; see [NodeReady].
	incarnation   uint64
	promise       lease.Record
	quorumWithout bool
	condition     lease.Condition
	load          Load
	loadAt        time.Time // when the node reported load

	losses    int         // how often it has become suspect or lost
	lostAt    time.Time   // when that last happened
	suspect   bool        // the last loss began with [NodeSuspect], and nothing has followed yet
	lossCause string      // the symptom of the last loss, for users
	proofBy   time.Time   // when that loss will be proven; zero if waiting does not prove it
	proof     cachedProof // caches proofFor
	// ranBeforeLoss is what a lost node may have been running; see owner.go.
	ranBeforeLoss map[string]bool

	fenceCause string // why the node is being fenced
	lastFenced command.Fencing
}

// apply is the only way to change a member's state.
func (m *member) apply(e memberEvent) { m.state = m.state.after(e) }

func (m *member) countLoss(now time.Time) {
	m.losses++
	m.lostAt = now
}

// stateOf is the state of a node, without making it a member.
func (c *Controller) stateOf(node string) memberState {
	if m := c.nodes[node]; m != nil {
		return m.state
	}
	return unheard
}

func (c *Controller) member(node string) *member {
	m := c.nodes[node]
	if m == nil {
		m = &member{}
		c.nodes[node] = m
	}
	return m
}

// nodeReady handles a node that joins or returns. It has the node probed wherever the CIB may be out of date.
func (c *Controller) nodeReady(e NodeReady) {
	m := c.member(e.Node)
	if m.state.mayStillRun() || m.state == proven || m.state == fenced || m.state == excused {
		c.logEvent(Info, "node is back", "node", e.Node)
	}
	c.noteReboot(e)
	returns := m.state.isSuspect()
	rebooted := m.state.isOnline() && Boot(m.incarnation) != Boot(e.Incarnation)
	if rebooted { // so fast that it never counted as lost, and its old actions are still awaited
		c.abandonActions(e.Node)
	}
	if m.incarnation == 0 {
		c.reprobeAfterRestart(e)
	}
	m.apply(joins)
	m.suspect = false
	m.incarnation, m.promise, m.quorumWithout, m.ranBeforeLoss = e.Incarnation, e.Promise, e.QuorumWithout, nil
	delete(c.fenceAttempts, e.Node)
	c.forgetMisses(e.Node)
	c.cancelPendingFence(e.Node)
	c.inquire(e.Node, returns || rebooted)
	c.reprobePresumedStops(e.Node)
	if returns {
		c.delayFailback(e.Node)
		c.requestPlan("node " + e.Node + " answers")
	}
}

// nodeLost notes the loss and marks the node's actions as failed: their outcome is unknown.
func (c *Controller) nodeLost(e NodeLost) {
	m := c.member(e.Node)
	m.apply(isLost)
	if !m.suspect {
		m.countLoss(c.now)
	}
	m.suspect = false
	m.lossCause = cmp.Or(e.Fault, "it stopped answering at "+m.lostAt.UTC().Format(time.TimeOnly)+" UTC")
	m.proofBy = time.Time{}
	if e.Proof > 0 {
		m.proofBy = c.now.Add(e.Proof + time.Second - 1)
	}
	c.rememberOwned(e.Node)
	facts := []any{"node", e.Node}
	if e.Fault != "" {
		facts = append(facts, "cause", e.Fault)
	}
	c.logEvent(Warn, "node lost", facts...)
	c.abandonActions(e.Node)
	if c.wasLost(e.Node) {
		c.requestPlanFor(loss(e.Node))
		c.urgent = true
	} else if !m.state.isExpectedDown() {
		c.requestPlan("node " + e.Node + " does not answer")
	}
}

// nodeLeft notes that a node has stopped everything and left in good order.
func (c *Controller) nodeLeft(node string) {
	m := c.member(node)
	m.apply(leaves)
	c.logEvent(Info, "node left", "node", node)
	c.cancelPendingFence(node)
	c.abandonActions(node)
	if !m.state.isExpectedDown() {
		c.requestPlanFor(origin{text: "node " + node + " left", node: node})
	}
}

// abandonActions ends the actions in flight on a node that is gone. An ordered shutdown has succeeded. Everything else
// except a fencing counts as failed, because its outcome is unknown.
func (c *Controller) abandonActions(node string) {
	c.effects = append(c.effects, Recall{Node: node})
	delete(c.inquiries, node)
	for _, a := range c.inFlight(node) {
		switch a.Task {
		case transition.TaskFence:
		case transition.TaskShutdown:
			c.confirm(a.run, a.ID, transition.Succeeded)
		default:
			c.confirm(a.run, a.ID, transition.ActionFailed)
		}
	}
}

// desiredState returns the state that the CIB should show for a node; false if the DC has no verdict on it now.
func (c *Controller) desiredState(name string) (NodeState, bool) {
	m := c.nodes[name]
	if c.stateOf(name) == unheard || m.state.isSuspect() {
		return NodeState{}, false
	}
	s := NodeState{command.NodeUpdate{Node: name, NodeID: command.NodeID(c.cib, name), Fenced: m.lastFenced}}
	cur := c.record(name)
	// orderly means that the node shut down cleanly, after its managed resources had stopped, under this DC or an earlier one.
	orderly := m.state == dismissed || m.state == left || m.state == claimed || cur.Dismissed()
	switch {
	case m.state.isOnline():
		s.Online, s.Expected = true, m.state == ready
		s.Incarnation, s.Promise = m.incarnation, m.promise
		s.Promise.Restart = c.restartGrant(cur, m)
		// After a reboot nothing of what ran before is running. A node that was counted as
		// lost may have stopped things by itself. Both are probed again.
		s.Clear = cur.Incarnation != 0 && Boot(cur.Incarnation) != Boot(m.incarnation)
		s.Restarted = cur.Incarnation != 0 && cur.Incarnation != m.incarnation
		s.Forget = !s.Clear && (!cur.Online || cur.Unproven) && cur.HasHistory()
	case m.state == fenced, m.state == excused:
		s.Clear = true
	case (orderly || cur.Behind) && len(cur.MayRun()) > 0: // it left unmanaged resources running
		s.Behind = true
		if m.state == claimed || cur.Expected && cur.Behind {
			s.Expected, s.Unproven = true, !c.fencingEnabled()
		}
	case !orderly && c.proofFor(name) == NoProof: // record the loss first; excuseIfHarmless then excuses the node
		s.Expected = true
	case orderly, m.state == proven && !cur.Online && c.proofFor(name) == ByTimeout: // the loss is committed first, for [Intact]
		s.Clear = true
	default:
		s.Expected, s.Unproven = true, !c.fencingEnabled()
		if c.proofFor(name) == ByTimeout {
			s.ProofBy = m.proofBy
		}
	}
	return s, true
}

// restartGrant returns the restart grant to commit for a node: a longer lease, under which its daemon can restart while its
// resources run. It is granted only if no other node is restarting, quorum survives without the node, and the node is not the DC.
// Otherwise the node keeps its current grant, and asks again.
func (c *Controller) restartGrant(cur command.NodeRecord, m *member) time.Duration {
	asked, granted := m.promise.Restart, cur.Promise.Restart
	if asked == 0 || asked == granted || m.quorumWithout && cur.Name != c.node && !c.otherNodeRestarting(cur.Name) {
		return asked
	}
	return granted
}

// otherNodeRestarting reports whether a node other than this one has a restart grant, or is about to.
func (c *Controller) otherNodeRestarting(node string) bool {
	for _, s := range pendingChanges[NodeState](c) {
		if s.Node != node && s.Promise.Restart > 0 {
			return true
		}
	}
	for r := range command.Records(c.cib) {
		if r.Name != node && r.Restarting() {
			return true
		}
	}
	return false
}

// Boot returns the number of the machine's boot that an incarnation (one run of the daemon) belongs to. Within one
// boot, a later run takes over the running resources of the earlier one.
func Boot(incarnation uint64) uint64 { return incarnation >> RestartBits }

// RestartBits is how many of the lowest bits of an incarnation count the daemon's restarts within one boot.
// The higher bits name the boot.
const RestartBits = 16

// writeNodes proposes the node states that the CIB does not show yet, each once.
func (c *Controller) writeNodes() {
	for _, name := range command.NodeNames(c.cib) {
		c.excuseIfHarmless(name)
		s, ok := c.desiredState(name)
		if !ok || c.record(name).Shows(s.NodeUpdate) || c.proposing(s) {
			continue
		}
		if s.Clear || s.Forget {
			c.reprobeTargets(name)
		}
		c.propose(s, nil)
	}
}

// proposing reports whether this state is the last one proposed for the node, and not yet answered.
func (c *Controller) proposing(s NodeState) bool {
	for _, last := range slices.Backward(pendingChanges[NodeState](c)) {
		if last.Node == s.Node {
			return last == s
		}
	}
	return false
}

// waitingFor lists what a new DC must wait for before its first plan: nodes that may act and have
// neither acknowledged the term nor been recorded as lost (D4 in crm/consensus/lease/DESIGN.md).
//
// The DC also waits for its own first beat. Where fencing is used it waits some time for
// nodes that were never seen, because the plan would fence them.
func (c *Controller) waitingFor(now time.Time) []string {
	var out []string
	fences := c.fencingEnabled()
	for _, name := range command.NodeNames(c.cib) {
		unseen := c.stateOf(name) == unheard
		wouldBeFenced := fences && !c.record(name).Seen && !c.idleWitness(name)
		switch s, known := c.desiredState(name); {
		case c.apart && slices.Contains(c.auxiliaries, name):
		case unseen && name == c.node:
			out = append(out, name+": this node is the DC, but has no lease (permission to run resources) yet")
		case unseen && wouldBeFenced && now.Before(c.joinDeadline):
			out = append(out, name+": has not joined yet, and may still be starting")
		case known && !c.record(name).Shows(s.NodeUpdate):
			out = append(out, name+": its new state is being written to the CIB")
		case unseen && !c.record(name).Gone():
			out = append(out, name+": has not answered since this DC was elected")
		}
	}
	if len(pendingChanges[CancelPending](c)) > 0 {
		out = append(out, "the previous DC's pending actions are being cancelled")
	}
	slices.Sort(out)
	return out
}

// awaitedSilentNodes describes the silent nodes that the DC is waiting for, until they return or their loss is proven by a
// timeout. Until then the cluster is not settled, although there is nothing to do.
func (c *Controller) awaitedSilentNodes() []string {
	var out []string
	for name, m := range c.nodes {
		if m.state.mayStillRun() && !m.proofBy.IsZero() && c.proofFor(name) == ByTimeout {
			out = append(out, name+": lost, and may still be running resources")
		}
		if m.state.isSuspect() {
			out = append(out, name+": not responding, but may return within ride-out")
		}
	}
	slices.Sort(out)
	return out
}
