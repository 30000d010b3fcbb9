package health

import (
	"slices"
	"time"

	"systole/crm/api/problem"
	"systole/crm/consensus/command"
	"systole/crm/planning/status"
	"systole/resources"
)

// This file distinguishes the short interruption of a planned move from an outage.

// moveGracePeriod is how long a move may interrupt a service before that is critical after all.
const moveGracePeriod = time.Minute

// downgradeMoves turns the critical problems into warnings if every one of them is only a move in progress. It must run
// last, because the other steps skip the effects of critical problems.
func (c *finder) downgradeMoves() {
	moves := map[int]string{} // the new summary, by index in c.found
	for i, p := range c.found {
		if p.Severity != problem.Critical {
			continue
		}
		if c.cutOff || !p.ComingUp() {
			return
		}
		for _, name := range slices.Backward(p.Resources) { // all must be moving; backwards, so that the first gives the summary
			moves[i] = c.describeMove(name, p.Kind)
			if moves[i] == "" {
				return
			}
		}
	}
	if len(moves) == 0 || c.justFailed() {
		return
	}
	for i, summary := range moves {
		p := &c.found[i]
		markRecovering(p)
		p.Severity = problem.Warning
		p.Summary = summary
		p.Cause = sentence(namesWithVerb(c.captions(p.Resources), "is", "are") + " unavailable until the move has finished")
	}
}

// describeMove returns "www is moving from a to b" if one node has just stopped the resource and another will start it, else "".
func (c *finder) describeMove(name string, kind problem.Kind) string {
	sched := c.schedule()
	for _, r := range c.primitive(name).instances {
		from, to := c.releasedBy(r), sched.targets[r.Index]
		takesOver := kind == problem.Down || sched.plan.Placement.Role[r.Index] == status.RolePromoted
		switch {
		case !takesOver, to == status.NoNode:
		case from != status.NoNode && from != to:
			return c.index.NameOf(r.BaseID) + " is moving from " + c.s.NameOf(from) + " to " + c.s.NameOf(to)
		case c.justShutDown() != "": // a node that has left has no operation history, so from is unknown
			return c.index.NameOf(r.BaseID) + " is starting on " + c.s.NameOf(to) + " after the shutdown of " + c.justShutDown()
		}
	}
	return ""
}

// justShutDown lists the nodes that have shut down cleanly within moveGracePeriod; "" if none has.
func (c *finder) justShutDown() string {
	return listNames(c.nodeNames(func(n *status.Node) bool { return c.isRecent(c.history().Shutdowns[n.Name], moveGracePeriod) }))
}

// releasedBy returns the node that has just stopped or demoted a resource on the DC's order.
func (c *finder) releasedBy(r *status.Resource) status.NodeID {
	node, latest := status.NoNode, time.Time{}
	for i := range c.s.Nodes {
		last := c.lastOperation(r, c.s.Nodes[i].Index)
		releases := last.Action() == resources.ActionStop || last.Action() == resources.ActionDemote
		if releases && !last.StoppedByLease() && c.isRecent(last.Changed(), moveGracePeriod) && last.Changed().After(latest) {
			node, latest = c.s.Nodes[i].Index, last.Changed()
		}
	}
	return node
}

// justFailed reports whether a failure or a lost node may have forced the move. It looks back twice as far, as stops take time.
func (c *finder) justFailed() bool {
	for r := range command.RecordsIn(c.s.Source) {
		if c.isRecent(r.Fenced.At, 2*moveGracePeriod) || !r.Online && !r.Dismissed() {
			return true
		}
		for h := range r.Histories() {
			if c.isRecent(h.LastFailure().Changed(), 2*moveGracePeriod) {
				return true
			}
		}
	}
	return false
}
