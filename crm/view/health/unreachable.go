package health

import (
	"slices"
	"time"

	"systole/crm/command"
	"systole/crm/control/catalog"
	"systole/crm/problem"
	"systole/resources"
)

// This file finds the nodes that cannot reach a server which they need, such as a farm's database.

// reconnectDelay is how long such nodes may take to report that the server is back.
const reconnectDelay = 3 * time.Second

// findUnreachableServers reports each node once, although several of its resources may notice.
func (c *finder) findUnreachableServers() {
	if c.shareIsMoving() {
		return
	}
	var reported []string
	for _, v := range c.primitives {
		nodes, reasons, _ := c.monitorWarnings(v, withImpact(resources.ImpactCutOff))
		if !slices.ContainsFunc(nodes, func(n string) bool { return !slices.Contains(reported, n) }) {
			continue
		}
		reported = append(reported, nodes...)
		c.add(problem.Problem{
			Kind: problem.Degraded, Subject: v.name, Severity: problem.Warning, Handling: problem.NeedsPerson,
			Resources: []string{v.name}, Nodes: nodes,
			Summary: namesWithVerb(nodes, "is", "are") + " cut off from a server", Cause: sentences(reasons...),
			Remedy: "Check the network and the firewalls on the way to that port. Nothing needs a restart afterwards.",
		})
	}
}

// shareIsMoving says that a farm's machines have nothing to reach, which is not the fault of their network.
func (c *finder) shareIsMoving() bool {
	share, isFarm := c.s.Resource(catalog.Lamp.ID(catalog.ShareIP))
	if !isFarm || c.cutOff {
		return isFarm
	}
	if !c.serving(share) {
		return true
	}
	last := command.ReadRecord(c.s.Nodes[share.Active[0]].State).History(share.HistoryName()).Last()
	return last.Action() == resources.ActionStart && c.Now.Sub(last.Changed()).Abs() < reconnectDelay
}
