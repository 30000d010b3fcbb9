package controller

import (
	"slices"
	"time"

	"systole/crm/command"
	"systole/crm/lease"
	"systole/crm/transition"
	"systole/resources"
)

// This file tracks the cluster's nodes: it notes who is ready, lost or has left, and writes that into the CIB.

// member is what the DC has found out about one node in this term.
type member struct {
	found     found
	proven    bool // the node is lost or has left, and it is certain that nothing runs there
	silenced  bool // the node is lost, and the addresses that its kernel guard silences are silent
	silencing bool // the record of that is proposed and not yet committed
	proofBy   time.Time
	lostAt    time.Time
	// fenceCause is why the node is being fenced.
	fenceCause    string
	fencing       command.Fencing
	incarnation   uint64
	promise       lease.Record
	quorumWithout bool // quorum survives while it is away
	// fenced and leaving: the DC itself takes the node down, so its loss is expected.
	fenced, leaving bool
	claimed         bool // a plan wants to start elsewhere what still runs there; see behind.go
	load            Load
	loadAt          time.Time // when the node said so
	// ran is what a lost node may have been running; see owner.go.
	ran map[string]bool
}

type found uint8

const (
	unheard found = iota
	ready
	lost
	left
)

func (c *Controller) member(node string) *member {
	m := c.nodes[node]
	if m == nil {
		m = &member{}
		c.nodes[node] = m
	}
	return m
}

func (c *Controller) nodeReady(e NodeReady) {
	m := c.member(e.Node)
	was := m.found
	m.found, m.proven, m.incarnation = ready, false, e.Incarnation
	m.fenced, m.leaving, m.claimed, m.ran = false, false, false, nil
	m.promise, m.quorumWithout = e.Promise, e.QuorumWithout
	delete(c.fenceAttempts, e.Node)
	c.cancelOldRecords(e.Node)
	if was == lost {
		c.logEvent(Info, "node is back", "node", e.Node)
	}
}

// cancelOldRecords cancels what earlier DCs recorded as pending on a node. The node has
// acknowledged this term, so it refuses their orders from now on. An operation that was recorded
// but not ordered will never run. One that was ordered writes its result itself, or the probe that
// follows finds out what it did.
func (c *Controller) cancelOldRecords(node string) {
	for h := range c.record(node).Histories() {
		for op := range h.Operations() {
			if !op.Pending() {
				continue
			}
			if k, err := transition.ParseKey(op.Key()); err == nil && k.UUID == c.uuid {
				continue
			}
			if op.Action() == resources.ActionMigrateTo {
				c.reprobeTarget(h.Resource(), op.MigrationTarget())
			}
			c.cancelsPending++
			c.propose(CancelPending{Node: node, Resource: h.Resource(), Operation: string(op.Action()), Interval: op.Interval(), Key: op.Key()},
				proposal{done: func(bool) { c.cancelsPending-- }})
		}
	}
}

// nodeLost notes the loss and marks the node's actions as failed: their outcome is unknown.
func (c *Controller) nodeLost(e NodeLost) {
	node := e.Node
	m := c.member(node)
	m.found, m.silenced, m.proofBy, m.lostAt = lost, false, time.Time{}, c.now
	if e.Proof > 0 {
		m.proofBy = c.now.Add(e.Proof + time.Second - 1)
	}
	c.rememberOwned(node)
	c.logEvent(Warn, "node lost", "node", node)
	c.abandon(node)
	if !m.fenced && !m.leaving {
		c.want("node " + node + " lost")
	}
}

// nodeLeft notes that a node has stopped everything and left in good order.
func (c *Controller) nodeLeft(node string) {
	m := c.member(node)
	m.found, m.proven = left, true
	c.logEvent(Info, "node left", "node", node)
	c.abandon(node)
	if !m.leaving {
		c.want("node " + node + " left")
	}
}

// abandon ends the actions that are under way on a node that is no longer there. If the node was told
// to leave, that has succeeded. Everything else counts as failed, because its outcome is unknown.
func (c *Controller) abandon(node string) {
	if c.run == nil {
		return
	}
	for _, p := range c.run.InFlight() {
		switch a := p.Action; {
		case a.Node != node || a.Task == transition.TaskFence:
		case a.Task == transition.TaskShutdown:
			c.confirm(a.ID, transition.Succeeded)
		default:
			c.confirm(a.ID, transition.ActionFailed)
		}
	}
}

// desired is the state of a node that the CIB should show. It returns false if the DC knows nothing
// new about the node.
func (c *Controller) desired(name string) (NodeState, bool) {
	m := c.nodes[name]
	if m == nil {
		return NodeState{}, false
	}
	s := NodeState{command.NodeUpdate{Node: name, NodeID: command.NodeID(c.cib, name), Fenced: m.fencing}}
	cur := c.record(name)
	switch {
	case m.found == ready:
		s.Online, s.Expected = true, !m.leaving
		s.Incarnation, s.Promise = m.incarnation, m.promise
		s.Promise.Restart = c.restartGrant(cur, m)
		// After a reboot nothing of what ran before is running. A node that was counted as
		// lost may have stopped things by itself. Both are probed again.
		s.Clear = cur.Incarnation != 0 && boot(cur.Incarnation) != boot(m.incarnation)
		s.Restarted = cur.Incarnation != 0 && cur.Incarnation != m.incarnation
		s.Forget = !s.Clear && (!cur.Online || cur.Unproven) && cur.HasHistory()
	case behind(cur, m) && !m.fenced:
		s.Behind = true
		if m.claimed || cur.Expected && cur.Behind {
			s.Expected, s.Unproven = true, !c.fencing()
		}
	case m.found == left || m.found == lost && m.proven && (m.fenced || !c.fencing()):
		s.Clear = true
	case m.found == lost && cur.Dismissed():
		s.Clear = true // it was told to leave after everything had stopped there
	case m.found == lost:
		s.Expected, s.Unproven = true, !c.fencing()
		if s.Unproven {
			s.ProofBy = m.proofBy
		}
	default:
		return NodeState{}, false
	}
	return s, true
}

// restartGrant is the restart grant to commit for a node. A node gets the grant that it asks for only if no
// other node is away for a restart, the cluster keeps its quorum without it, and it is not the DC, which
// must hand over first. Otherwise it keeps what it has, goes on serving and asks again.
func (c *Controller) restartGrant(cur command.NodeRecord, m *member) time.Duration {
	asked, granted := m.promise.Restart, cur.Promise.Restart
	if asked == 0 || asked == granted || m.quorumWithout && cur.Name != c.node && !c.othersAway(cur.Name) {
		return asked
	}
	return granted
}

// othersAway says whether a node other than this one has a restart grant, or is about to.
func (c *Controller) othersAway(node string) bool {
	for _, p := range c.proposals {
		if p.state != nil && p.state.Node != node && p.state.Promise.Restart > 0 {
			return true
		}
	}
	for r := range command.Records(c.cib) {
		if r.Name != node && r.Promise.Restart > 0 && !r.Gone() {
			return true
		}
	}
	return false
}

// boot is the boot of the machine that an incarnation belongs to. Within one boot, a later run of the daemon takes over the
// running resources of the earlier one (crm/node: incarnation).
func boot(incarnation uint64) uint64 { return incarnation >> RestartBits }

// RestartBits is how many of the lowest bits of an incarnation count the daemon's restarts within one boot.
// The higher bits name the boot.
const RestartBits = 16

// writeNodes proposes the node states that the CIB does not show yet, each once.
func (c *Controller) writeNodes() {
	for _, name := range command.NodeNames(c.cib) {
		s, ok := c.desired(name)
		if !ok || c.record(name).Shows(s.NodeUpdate) || c.proposing(s) {
			continue
		}
		if s.Clear || s.Forget {
			c.reprobeTargets(name)
		}
		c.propose(s, proposal{state: &s})
	}
}

// proposing says whether this state is the last one proposed for the node, and not yet answered.
func (c *Controller) proposing(s NodeState) bool {
	newest := 0
	for id, p := range c.proposals {
		if p.state != nil && p.state.Node == s.Node && id > newest {
			newest = id
		}
	}
	return newest > 0 && *c.proposals[newest].state == s
}

// unwritten says whether a node state is proposed and not yet in the CIB. A plan
// made now would have to be made again at once.
func (c *Controller) unwritten() bool {
	for _, p := range c.proposals {
		if p.state != nil {
			return true
		}
	}
	return false
}

// waitingFor lists what a new DC must wait for before its first plan: nodes that may act and have
// neither acknowledged the term nor been recorded as lost (D4 in crm/lease/DESIGN.md).
//
// The DC also waits for its own first beat. Where fencing is used it waits some time for
// nodes that were never seen, because the plan would fence them.
func (c *Controller) waitingFor(now time.Time) []string {
	var out []string
	shoots := c.fencing()
	for _, name := range command.NodeNames(c.cib) {
		m := c.nodes[name]
		unseen := m == nil || m.found == unheard
		switch s, known := c.desired(name); {
		case unseen && name == c.node:
			out = append(out, name+": waits for the lease of this node itself")
		case unseen && shoots && !c.record(name).Seen && now.Before(c.grace):
			out = append(out, name+": has not joined yet, and may still be starting")
		case known && !c.record(name).Shows(s.NodeUpdate):
			out = append(out, name+": its new state is being written to the CIB")
		case unseen && !c.record(name).Gone():
			out = append(out, name+": has not answered in this term")
		}
	}
	if c.cancelsPending > 0 {
		out = append(out, "the orders of the earlier DC are being cancelled")
	}
	slices.Sort(out)
	return out
}

// unprovenSoon lists lost nodes of which it will soon be certain that they run nothing. Then their resources start elsewhere,
// so until then the cluster is not settled, although there is nothing to do.
func (c *Controller) unprovenSoon() []string {
	var out []string
	for name, m := range c.nodes {
		if m.found == lost && !m.proven && !m.proofBy.IsZero() && !c.fencing() {
			out = append(out, name+": is lost, and may still run something")
		}
	}
	slices.Sort(out)
	return out
}
