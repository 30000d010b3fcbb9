package health

import (
	"slices"

	"systole/crm/command"
	"systole/crm/problem"
	"systole/crm/status"
	"systole/resources"
)

// This file has the warnings of agents that weigh more than "degraded", and those that weigh less.

func withImpact(impacts ...resources.Impact) func(command.Operation) bool {
	return func(op command.Operation) bool { return op.Busy() == "" && slices.Contains(impacts, op.Impact()) }
}

func endsByItself(op command.Operation) bool { return op.Advice() == resources.AdviceWait }

// servesNobody says whether the promoted instance of a service reports an outage, or all that run. While one of them
// serves, it is only degraded.
func (c *finder) servesNobody(v *primitive) bool {
	nodes, _, _ := c.monitorWarnings(v, withImpact(resources.ImpactOutage))
	return nodes != nil && !slices.ContainsFunc(v.instances, func(r *status.Resource) bool {
		hasClients := c.serving(r) && (!c.replicated(v) || r.Role == status.RolePromoted)
		return hasClients && !slices.Contains(nodes, c.s.NameOf(r.Active[0]))
	})
}

// findServingErrors finds the services that run, and give every client an error.
func (c *finder) findServingErrors() {
	for _, v := range c.primitives {
		if !c.servesNobody(v) || c.hasCriticalProblem(v.name) {
			continue
		}
		nodes, reasons, _ := c.monitorWarnings(v, withImpact(resources.ImpactOutage))
		p := problem.Problem{Kind: problem.Down, Subject: v.name, Severity: problem.Critical, Handling: problem.NeedsPerson, Resources: []string{v.name},
			Summary: c.titleOf(v) + " is down for every visitor", Nodes: nodes, Cause: sentences(reasons...),
			ActOn: soleName(nodes), Command: "crm history events --resource " + v.name,
			Remedy: "The cluster does not restart or move it for this. Fix the cause on " + listNames(nodes) + "; %s shows when it began."}
		if waiting, _, _ := c.monitorWarnings(v, endsByItself); len(waiting) == len(nodes) {
			p.Handling, p.Command, p.Remedy = problem.Recovering, "", ""
		}
		c.add(p)
	}
}

// findAdvisories reports a cause once, although a file system and the database on it both notice that it fills.
func (c *finder) findAdvisories() {
	var reported []string
	for _, v := range c.primitives {
		nodes, reasons, _ := c.monitorWarnings(v, withImpact(resources.ImpactAdvisory))
		cause := sentences(reasons...)
		if nodes == nil || slices.Contains(reported, cause) {
			continue
		}
		reported = append(reported, cause)
		p := problem.Problem{Kind: problem.Advisory, Subject: v.name, Severity: problem.Warning, Handling: problem.NeedsPerson, Resources: []string{v.name},
			Summary: c.titleOf(v) + " has a warning on " + listNames(nodes), Nodes: nodes, Cause: cause, ActOn: soleName(nodes)}
		if full := c.fullDisk(v); full != "" {
			p.Summary = full
			p.Cause = sentences(cause, "Users get errors whenever "+c.index.NameOf(v.name)+" has to write there")
			p.Command, p.Remedy = "df -h", `%s shows the free space, and "df -i" the free inodes.`
		}
		c.add(p)
	}
}

// fullDisk returns the summary for a service that cannot write; "" for any other.
func (c *finder) fullDisk(v *primitive) string {
	nodes, _, _ := c.monitorWarnings(v, func(op command.Operation) bool { return op.Advice() == resources.AdviceFreeSpace })
	if nodes == nil {
		return ""
	}
	return "The disk of " + c.index.NameOf(v.name) + " is full on " + listNames(nodes)
}
