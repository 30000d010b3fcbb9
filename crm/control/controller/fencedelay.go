package controller

import (
	"cmp"
	"slices"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/planning/transition"
)

// This file decides when a planned fencing may begin. Missing heartbeats may be the DC's own fault: it was paused, a
// firewall drops its datagrams, or a switch lost those of several nodes. Such a DC must not fence one healthy node
// after the other, so it first checks again. A single node that is lost while the DC works well is fenced at once.

// firstBeatTimeout is how long a joining node may take to send a heartbeat: it must first fetch and store the log.
const firstBeatTimeout = 5 * time.Second

// fenceStage is what a planned fencing waits for.
type fenceStage uint8

const (
	awaitingReport   fenceStage = iota // the first heartbeat report, [HeartbeatReport]
	awaitingMajority                   // heartbeats from a majority of the voters
	awaitingTarget                     // an answer from the target, for a limited time
	readyToFence                       // nothing: the fencing begins
)

// pendingFence is a fencing that the transition has reached and the DC has not ordered yet.
type pendingFence struct {
	Fence
	run   *run
	stage fenceStage
	since time.Time // when the transition reached it
	until time.Time // when the stage awaitingTarget ends
}

// startFencing begins the action that fences or unfences a node.
func (c *Controller) startFencing(r *run, a *transition.Action) {
	if c.apart || !c.attemptDue(a.Node) {
		r.notDue = append(r.notDue, a.ID)
		return
	}
	if earlier := c.fenceAttempts[a.Node]; earlier != nil {
		earlier.due = false
	}
	m := c.member(a.Node)
	m.fenceCause = c.fenceCause(a.Node)
	f := Fence{Target: a.Node, Action: cmp.Or(a.Meta("stonith_action"), "reboot"), Transition: r.number, ID: a.ID,
		Timeout: a.Timeout(), Delay: a.FencingDelay(), Reason: m.fenceCause}
	if a.Unfences() {
		c.effects = append(c.effects, f)
		return
	}
	f.ForSilence = !c.record(a.Node).Online
	c.pendingFences = append(c.pendingFences, &pendingFence{Fence: f, run: r, since: c.now})
	c.heartbeatReportAt = c.now
	if m.state.isOnline() {
		c.cancelPendingFence(a.Node) // it is back, and the CIB does not show that yet
	}
}

// requestHeartbeatReport asks the driver whose heartbeats arrive, if a pending fencing waits for that.
func (c *Controller) requestHeartbeatReport() {
	c.pendingFences = slices.DeleteFunc(c.pendingFences, func(p *pendingFence) bool { return !p.run.Awaits(p.ID) })
	if len(c.pendingFences) == 0 || c.now.Before(c.heartbeatReportAt) {
		return
	}
	var ask []string
	for _, p := range c.pendingFences {
		if p.stage == awaitingTarget {
			ask = append(ask, p.Target)
		}
	}
	c.effects = append(c.effects, RequestHeartbeatReport{Ask: ask})
	c.heartbeatReportAt = c.now.Add(holdOff) // the answer sets the real time
}

// handleHeartbeatReport advances each pending fencing, and orders those that need not wait any longer.
func (c *Controller) handleHeartbeatReport(h HeartbeatReport) {
	c.heartbeatReportAt = c.now.Add(h.Beat)
	c.pendingFences = slices.DeleteFunc(c.pendingFences, func(p *pendingFence) bool {
		if !p.run.Awaits(p.ID) {
			return true
		}
		was := p.stage
		p.stage = c.nextFenceStage(p, h)
		switch {
		case p.stage == readyToFence:
			c.effects = append(c.effects, p.Fence)
		case p.stage == awaitingTarget && was != awaitingTarget:
			c.heartbeatReportAt = c.now
		case p.stage == awaitingTarget && c.now.Before(p.until):
			c.heartbeatReportAt = earliest(c.heartbeatReportAt, p.until)
		}
		return p.stage == readyToFence
	})
}

// nextFenceStage returns what a pending fencing waits for next.
func (c *Controller) nextFenceStage(p *pendingFence, h HeartbeatReport) fenceStage {
	switch {
	case c.joinsWithStalledDisk(p, h):
		p.until = c.now.Add(firstBeatTimeout)
	case p.stage == awaitingTarget && c.now.Before(p.until):
		return awaitingTarget
	case p.stage == awaitingTarget && p.ForSilence && h.hears(p.Target) && c.now.Before(p.until.Add(firstBeatTimeout)):
		return awaitingTarget // it answers, but the fencing is cancelled only when it is ready
	case h.minority(c.node):
		if p.stage != awaitingMajority {
			c.log(Warn, "fencing is postponed: a majority of the voters are alive, but their heartbeats are not reaching this node (the DC). Check whether a firewall is blocking UDP to this node, and whether this node is overloaded", "target", p.Target)
		}
		return awaitingMajority
	case p.stage == awaitingTarget:
		return readyToFence
	case !c.record(p.Target).Seen: // its daemon may be starting
		p.until = c.now.Add(firstBeatTimeout)
	case p.stage == awaitingMajority: // the first beats of the others may be on their way
		p.until = c.now.Add(h.DetectWithin)
	case !p.ForSilence || !c.silenceIsAmbiguous(p.Target, h):
		return readyToFence
	default:
		c.log(Info, "checking the nodes once more before fencing, because several stopped responding at the same time, or because this DC was itself stalled", "target", p.Target)
		p.until = c.now.Add(h.DetectWithin)
	}
	return awaitingTarget
}

// joinsWithStalledDisk reports whether a new node answers, and may still take time to store the log.
func (c *Controller) joinsWithStalledDisk(p *pendingFence, h HeartbeatReport) bool {
	stalls := h.hears(p.Target) && slices.Contains(h.Stalled, p.Target)
	return stalls && !c.record(p.Target).Seen && c.now.Sub(p.since) < lease.DiskStallTimeout
}

// cancelPendingFence cancels a fencing that was planned because the node was lost, unless it has been ordered.
func (c *Controller) cancelPendingFence(node string) {
	for _, p := range c.pendingFences {
		if p.Target == node && p.ForSilence && p.run.Awaits(p.ID) {
			c.cancelFence(p.run, node, p.ID)
		}
	}
}

// cancelFence ends the action that was to fence a node. That does not count as a failed attempt.
func (c *Controller) cancelFence(r *run, node string, id transition.ActionID) {
	c.logEvent(Info, "not fenced: the node is responding", "target", node)
	if c.member(node).losses > 0 { // a node that was never lost is just joining, and users heard of no fencing
		c.report(command.Told{Kind: "fencing", Nodes: []string{node}, Text: "Node " + node + " is responding again, so it will not be fenced"})
	}
	c.requestPlan("node " + node + " answers")
	c.confirm(r, id, transition.ActionFailed)
}

// silenceIsAmbiguous reports whether a node's silence may have another cause than the node: this DC has stalled since
// the node's last heartbeat, or other nodes fell silent at the same moment.
func (c *Controller) silenceIsAmbiguous(target string, h HeartbeatReport) bool {
	silence := h.silence(target)
	if h.SinceStall <= silence {
		return true
	}
	return slices.ContainsFunc(command.NodeNames(c.cib), func(other string) bool {
		if other == target || other == c.node || c.record(other).Gone() {
			return false
		}
		silentAsLong := !h.hears(other) && (h.silence(other)-silence).Abs() < h.DetectWithin/2
		return c.lostWithin(h.DetectWithin/2, target, other) || silentAsLong
	})
}

// lostWithin reports whether two nodes were lost within some time of each other, even if one of them is back by now.
func (c *Controller) lostWithin(d time.Duration, one, other string) bool {
	a, b := c.nodes[one], c.nodes[other]
	return a != nil && b != nil && a.losses > 0 && b.losses > 0 && a.lostAt.Sub(b.lostAt).Abs() < d
}

// minority reports whether the DC hears less than a majority of the voters. It could not be DC unless a majority were alive, so
// the fault is then in its own reception.
func (h HeartbeatReport) minority(dc string) bool {
	return !h.Voters.Met(func(voter string) bool { return voter == dc || h.hears(voter) })
}

// hears reports whether a node was heard within half of the failure timeout, detect-within. If all datagrams stop at once, the
// other nodes then already count as silent when the first one times out. A healthy node would have to lose four heartbeats.
func (h HeartbeatReport) hears(node string) bool {
	age, heard := h.Ages[node]
	return heard && age < h.DetectWithin/2
}

// silence is how long a node has not been heard. For one that was not heard in this term it counts from the election.
func (h HeartbeatReport) silence(node string) time.Duration {
	if age, heard := h.Ages[node]; heard {
		return age
	}
	return h.SinceElection
}
