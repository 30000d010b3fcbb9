package health

import (
	"slices"

	"systole/crm/command"
	"systole/crm/problem"
	"systole/resources"
)

// findBusy finds the servers that do not answer their checks, and that the cluster leaves running.
func (c *finder) findBusy() {
	for _, v := range c.primitives {
		nodes, reasons, _ := c.monitorWarnings(v, busyAs(resources.BusySlow, resources.BusyStalled))
		if nodes == nil {
			continue
		}
		p := problem.Problem{Kind: problem.Busy, Subject: v.name, Severity: problem.Warning, Handling: problem.Retrying, Resources: []string{v.name},
			Summary: c.titleOf(v) + " is busy on " + listNames(nodes), Nodes: nodes, Cause: sentences(reasons...),
			ActOn: soleName(nodes), Command: "crm history events --resource " + v.name,
			Remedy: "A restart or a move would cut off its clients. If this happens often, raise the server's limit or reduce its load; %s shows when it was busy."}
		if stalled, _, _ := c.monitorWarnings(v, busyAs(resources.BusyStalled)); stalled != nil {
			p.Severity = problem.Critical
			p.Handling = problem.NeedsPerson
			p.Summary = c.titleOf(v) + " is busy and serves nobody on " + listNames(stalled)
			p.Remedy = "Find out what holds up the server, such as a locked table or slow storage; %s shows when it began."
		}
		c.add(p)
	}
}

func busyAs(degrees ...resources.Busy) func(command.Operation) bool {
	return func(op command.Operation) bool { return slices.Contains(degrees, op.Busy()) }
}
