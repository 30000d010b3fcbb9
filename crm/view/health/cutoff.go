package health

import (
	"fmt"
	"slices"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/control/division"
	"systole/crm/control/pair"
	"systole/crm/control/planner"
	"systole/crm/planning/simulate"
	"systole/crm/planning/status"
)

// This file finds the problems of a node that is cut off: it has no quorum, or has lost its peer in a two-node cluster (a pair).
// Ride-out is the grace period after a loss of contact, during which nobody is fenced.

// findWhileCutOff judges only the local resources, and then reports why the node is cut off.
func (c *finder) findWhileCutOff() {
	c.findBlocked()
	c.findRestartLoops()
	c.findLocalOutages()
	c.addDependents()
	for i := range c.found {
		c.found[i].SeenBy = c.Node // makes this node send the alert
	}
	switch {
	case c.waitsForPeer():
		c.addPairWaits()
	case c.PairWithoutDC != nil:
		c.addPairWithoutDC()
	default:
		c.addNoQuorum()
	}
}

// findLocalOutages reports the resources that are down here because they have failed, not because the node is cut off.
func (c *finder) findLocalOutages() {
	for _, prim := range c.unservedPrimitives() {
		failed := c.failuresOf(prim.name)
		bans := c.bans(failed)
		failing := bans != nil || c.unrecovered(failed)
		if !failing || c.hasCriticalProblem(prim.name) || prim.instances[0].FenceDevice {
			continue
		}
		p := problem.Problem{Kind: problem.Down, Subject: prim.name, Severity: problem.Critical, Handling: problem.NeedsPerson,
			Resources: []string{prim.name}, Nodes: c.nodesOf(failed), Cause: c.describeAll(failed), Fix: cleanupFix(prim.name), Remedy: fixAndClean}
		p.Summary = c.titleOf(prim) + " is down on " + listNames(p.Nodes) + ": " + whatFailed(failed[0])
		switch {
		case !c.waitsForPeer(): // nothing is tried without quorum
		case bans != nil:
			c.addRetryAdvice(&p, bans)
		default:
			markRecovering(&p)
		}
		c.add(p)
	}
}

// addDependents adds each stopped resource to the outage of a resource that it depends on.
func (c *finder) addDependents() {
	if len(c.found) == 0 {
		return
	}
	dependents := division.Read(c.ev.View).Dependents
	missing := c.unservedPrimitives()
	for i, p := range c.found {
		affected := dependents.From(division.IDs{p.Subject: true})
		for _, prim := range missing {
			if affected[prim.name] && !c.hasCriticalProblem(prim.name) {
				c.addAffected(i, prim.name)
			}
		}
	}
	c.nameDependents()
}

const rideOutCause = "If contact returns within ride-out, nobody is fenced and no database stops"

// addNoQuorum reports that this node has no quorum, and which resources it still runs.
func (c *finder) addNoQuorum() {
	p := problem.Problem{Kind: problem.NoQuorum, SeenBy: c.Node, Severity: problem.Critical, Handling: problem.NeedsPerson,
		Summary: "The cluster has no quorum", Nodes: c.Silent, Command: "crm cluster status",
		Remedy: "Bring back a majority of the nodes, or repair the network between them. If the nodes are permanently lost, %s shows what to do."}
	if c.Starting || c.RidingOut {
		p.Handling, p.Remedy = problem.Recovering, "Wait a few seconds, then check again with %s."
	}
	if slices.Contains(c.Auxiliaries, c.Node) && p.Handling == problem.NeedsPerson {
		p.Command, p.Remedy = "crm health", c.Node+" has no vote, and waits for the machines with data. Run %s on those."
	}
	if c.Node == "" { // the CIB comes from a file
		c.add(p)
		return
	}
	why := "Quorum is lost: the nodes that are in contact with a DC do not form a majority"
	if c.Silent != nil {
		why = "Quorum is lost: there is no majority, because " + namesWithVerb(c.Silent, "does", "do") + " not answer"
	}
	var runs []string
	for _, prim := range c.primitives {
		if slices.Contains(c.servingNodes(prim), c.Node) {
			runs = append(runs, prim.name)
		} else if slices.ContainsFunc(prim.instances, c.shouldRun) {
			p.Resources = append(p.Resources, prim.name)
		}
	}
	here := c.Node + " has stopped everything, and will not start anything"
	if runs != nil {
		here = c.Node + " is still running " + listNames(c.index.NamesOf(runs)) + ", but will not start anything"
	}
	p.Summary, p.Nodes = "Node "+c.Node+" has no quorum", append([]string{c.Node}, c.Silent...)
	p.Cause = sentences(why, here, "Resources on other nodes are shown in their last known state")
	if runs == nil && p.Resources != nil {
		p.Summary += "; no services run on it"
	}
	if c.Starting {
		p.Cause = "The daemon has only just started, and is still establishing quorum"
	}
	if c.RidingOut {
		p.Severity = problem.Warning
		p.Cause = rideOutCause
	}
	c.add(p)
}

// addPairWaits reports that this machine of a pair has lost its peer, and which resources may be down because of that.
func (c *finder) addPairWaits() {
	r := c.Pair
	p := problem.Problem{Kind: problem.PairWaits, Subject: r.Peer, SeenBy: r.Node, Severity: problem.Warning, Handling: problem.NeedsPerson,
		Summary: r.Peer + " is not responding", Cause: r.Sentence(), Nodes: []string{r.Node, r.Peer}, Fix: confirmFix(r.Peer)}
	if r.Facts.Contact == pair.InTouch || r.PeerAnswers {
		p.Summary = r.Peer + " responds, but the pair is still apart"
		p.Fix = problem.Fix{}
	}
	for _, prim := range c.primitives {
		needed := slices.ContainsFunc(prim.instances, c.shouldRun) && !prim.instances[0].FenceDevice
		served := c.servesOn(prim, r.Node) || c.reportedServing(prim) || c.keptByPeer(prim)
		if needed && !served && !c.hasCriticalProblem(prim.name) {
			p.Resources = append(p.Resources, prim.name)
		}
	}
	if p.Resources != nil {
		p.Severity = problem.Critical
		p.Summary = listNames(c.index.NamesOf(p.Resources)) + " may be down: " + p.Summary
	}
	if silent := slices.DeleteFunc(slices.Clone(c.Silent), func(n string) bool { return n == r.Peer }); len(silent) > 0 {
		p.Cause = sentences(p.Cause, namesWithVerb(silent, "is", "are")+" not responding either")
	}
	switch {
	case r.FenceError != "": // fencing the peer has failed
		p.Handling, p.Remedy = problem.Retrying, c.passwordAdvice(r.FenceError)
	case c.Starting, r.ResolvesByItself(): // the wait will end without a person
		p.Handling = problem.Recovering
	case r.State == pair.Provisional && p.Resources == nil: // all runs here, without proof that the peer is off
		p.Handling = problem.Retrying
	case r.State == pair.Provisional && c.takingOver():
		p.Handling = problem.Recovering
	}
	if r.TakesIn > 0 && p.Resources != nil {
		p.Summary += fmt.Sprintf("; takeover in %v", r.TakesIn)
	}
	switch {
	case r.Facts.RidingOut:
		markRecovering(&p)
		p.Severity = problem.Warning
		p.Cause = rideOutCause
	case r.Replaced(): // the peer has taken over from this node
		p.Summary = fmt.Sprintf("Node %s runs nothing, because %s has continued without it", r.Node, r.Peer)
		p.Fix = problem.Fix{}
	}
	c.add(p)
}

// keptByPeer reports whether the peer's heartbeats show that it still runs a service, although the pair is apart.
func (c *finder) keptByPeer(prim *primitive) bool {
	_, answered := c.Serving[c.Pair.Peer] // a direct answer from the peer is better evidence
	return !answered && c.Pair.PeerKeepsServices() && c.lastRanOn(prim, func(node string) bool { return node == c.Pair.Peer })
}

// takingOver reports whether this node is still taking over its peer's resources. It simulates whether any actions remain.
func (c *finder) takingOver() bool {
	doc, err := cib.FromRoot(c.s.Source)
	if err != nil || c.Scope == nil {
		return false
	}
	doc, _ = command.Apply(doc, c.Scope.Take(doc, c.Now)) // it is refused if nothing is left to take
	round := planner.Run(c.Scope.Input(doc, c.Now).Root(), c.Now)
	return slices.ContainsFunc(round.Steps, func(s simulate.Step) bool { return s.Action.Node == c.Node })
}

// servesOn reports whether a node provides a resource: it runs an instance, which is promoted if the clone is promotable.
func (c *finder) servesOn(prim *primitive, node string) bool {
	return slices.ContainsFunc(prim.instances, func(r *status.Resource) bool {
		return c.isServing(r) && c.s.NameOf(r.Active[0]) == node && (r.Role == status.RolePromoted || !c.s.Resources[c.s.Top(r.Index)].Promotable)
	})
}
