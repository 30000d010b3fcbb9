package health

import (
	"slices"
	"time"

	"systole/crm/api/problem"
	"systole/crm/consensus/command"
	"systole/crm/control/catalog"
	"systole/crm/planning/status"
	"systole/resources"
)

// This file turns the warnings of monitors into the problems that "crm health" lists. A warning is no failure, so the
// cluster restarts nothing for it. The file covers a server that returns only errors, an advisory such as a disk that
// fills, a busy server, and one that a node cannot reach. Plain "degraded" warnings are in degraded.go.
//
// In a problem's Remedy, [finder.add] replaces %s with the problem's Command.

// withImpact returns a filter for [finder.monitorWarnings] that matches results with one of these impacts,
// except busy ones.
func withImpact(impacts ...resources.Impact) func(command.Operation) bool {
	return func(op command.Operation) bool { return op.Busy() == "" && slices.Contains(impacts, op.Impact()) }
}

// servesNobody reports whether every instance that has clients reports an outage. In a promotable clone only the
// promoted instance has clients.
func (c *finder) servesNobody(prim *primitive) bool {
	nodes, _, _ := c.monitorWarnings(prim, withImpact(resources.ImpactOutage))
	stillServes := func(r *status.Resource) bool {
		hasClients := c.isServing(r) && (!c.isPromotable(prim) || r.Role == status.RolePromoted)
		return hasClients && !slices.Contains(nodes, c.s.NameOf(r.Active[0]))
	}
	return nodes != nil && !slices.ContainsFunc(prim.instances, stillServes)
}

// findServingErrors reports the resources that run, but give every client an error.
func (c *finder) findServingErrors() {
	for _, prim := range c.primitives {
		if !c.servesNobody(prim) || c.hasCriticalProblem(prim.name) {
			continue
		}
		nodes, reasons, _ := c.monitorWarnings(prim, withImpact(resources.ImpactOutage))
		p := problem.Problem{
			Kind: problem.Down, Subject: prim.name, Severity: problem.Critical, Handling: problem.NeedsPerson,
			Resources: []string{prim.name}, Nodes: nodes, ActOn: soleName(nodes),
			Summary: c.titleOf(prim) + " is down for every visitor", Cause: sentences(reasons...),
			Command: "crm history events --resource " + prim.name,
			Remedy: "The cluster does not restart or move it for this. Fix the cause on " + listNames(nodes) +
				"; %s shows when it began.",
		}
		endsByItself := func(op command.Operation) bool { return op.Advice() == resources.AdviceWait }
		if waiting, _, _ := c.monitorWarnings(prim, endsByItself); len(waiting) == len(nodes) {
			p.Handling, p.Command, p.Remedy = problem.Recovering, "", ""
		}
		c.add(p)
	}
}

// findAdvisories reports advisory warnings, each cause once: a file system and its database both notice a full disk.
func (c *finder) findAdvisories() {
	var reported []string
	for _, prim := range c.primitives {
		nodes, reasons, _ := c.monitorWarnings(prim, withImpact(resources.ImpactAdvisory))
		cause := sentences(reasons...)
		if nodes == nil || slices.Contains(reported, cause) {
			continue
		}
		reported = append(reported, cause)
		p := problem.Problem{
			Kind: problem.Advisory, Subject: prim.name, Severity: problem.Warning, Handling: problem.NeedsPerson,
			Resources: []string{prim.name}, Nodes: nodes, ActOn: soleName(nodes),
			Summary: c.titleOf(prim) + " has a warning on " + listNames(nodes), Cause: cause,
		}
		if full := c.fullDisk(prim); full != "" {
			p.Severity, p.Summary = problem.Critical, full
			p.Cause = sentences(cause, "Users get errors whenever "+c.index.NameOf(prim.name)+" has to write there")
			p.Command, p.Remedy = "df -h", `%s shows the free space, and "df -i" the free inodes.`
		}
		c.add(p)
	}
}

// fullDisk returns the summary for a service that cannot write; "" for any other.
func (c *finder) fullDisk(prim *primitive) string {
	needsSpace := func(op command.Operation) bool { return op.Advice() == resources.AdviceFreeSpace }
	nodes, _, _ := c.monitorWarnings(prim, needsSpace)
	if nodes == nil {
		return ""
	}
	return "The disk of " + c.index.NameOf(prim.name) + " is full on " + listNames(nodes)
}

// findBusy reports the servers that are too busy to answer their monitors. The cluster leaves those running.
func (c *finder) findBusy() {
	for _, prim := range c.primitives {
		nodes, reasons, _ := c.monitorWarnings(prim, busyAs(resources.BusySlow, resources.BusyStalled))
		if nodes == nil {
			continue
		}
		p := problem.Problem{
			Kind: problem.Busy, Subject: prim.name, Severity: problem.Warning, Handling: problem.Retrying,
			Resources: []string{prim.name}, Nodes: nodes, ActOn: soleName(nodes),
			Summary: c.titleOf(prim) + " is busy on " + listNames(nodes), Cause: sentences(reasons...),
			Command: "crm history events --resource " + prim.name,
			Remedy: "A restart or a move would cut off its clients. " +
				"If this happens often, raise the server's limit or reduce its load; %s shows when it was busy.",
		}
		if stalled, _, _ := c.monitorWarnings(prim, busyAs(resources.BusyStalled)); stalled != nil {
			p.Severity = problem.Critical
			p.Handling = problem.NeedsPerson
			p.Summary = c.titleOf(prim) + " is busy and serves nobody on " + listNames(stalled)
			p.Remedy = "Find out what holds up the server, such as a locked table or slow storage; " +
				"%s shows when it began."
		}
		c.add(p)
	}
}

func busyAs(degrees ...resources.Busy) func(command.Operation) bool {
	return func(op command.Operation) bool { return slices.Contains(degrees, op.Busy()) }
}

// reconnectDelay is how long nodes may take to notice that a server which they need is back.
const reconnectDelay = 3 * time.Second

// findUnreachableServers reports the nodes that cannot reach a server they need, such as a web farm's database;
// each node once.
func (c *finder) findUnreachableServers() {
	if c.shareIsMoving() {
		return
	}
	var reported []string
	isNew := func(node string) bool { return !slices.Contains(reported, node) }
	for _, prim := range c.primitives {
		nodes, reasons, _ := c.monitorWarnings(prim, withImpact(resources.ImpactCutOff))
		if hasNewNode := slices.ContainsFunc(nodes, isNew); !hasNewNode {
			continue
		}
		reported = append(reported, nodes...)
		c.add(problem.Problem{
			Kind: problem.Degraded, Subject: prim.name, Severity: problem.Warning, Handling: problem.NeedsPerson,
			Resources: []string{prim.name}, Nodes: nodes,
			Summary: namesWithVerb(nodes, "is", "are") + " cut off from a server", Cause: sentences(reasons...),
			Remedy: "Check the network and the firewalls on the way to that port. Nothing needs a restart afterwards.",
		})
	}
}

// shareIsMoving reports whether a web farm's file share is down or has just started. The network is then not to blame.
func (c *finder) shareIsMoving() bool {
	share, isFarm := c.s.Resource(catalog.Lamp.ID(catalog.ShareIP))
	if !isFarm {
		return false
	}
	if c.cutOff { // this node has lost the cluster, so it cannot know, and assumes that the share is moving
		return true
	}
	if !c.isServing(share) {
		return true
	}
	last := c.lastOperation(share, share.Active[0])
	return last.Action() == resources.ActionStart && c.Now.Sub(last.Changed()).Abs() < reconnectDelay
}
