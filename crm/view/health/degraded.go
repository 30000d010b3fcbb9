package health

import (
	"cmp"
	"slices"

	"systole/crm/api/problem"
	"systole/crm/consensus/command"
	"systole/crm/planning/status"
	"systole/resources"
)

// This file finds the resources that run, but for which a failover may not work.

// findDegraded reports the resources whose monitor answers "degraded", and promotable clones whose replica has yet to start.
func (c *finder) findDegraded() {
	for _, prim := range c.primitives {
		if c.servesNobody(prim) || c.isServerCheck(prim) {
			continue
		}
		nodes, reasons, needsPerson := c.monitorWarnings(prim, withImpact("", resources.ImpactOutage))
		starting, awaited := c.missingReplicas(prim)
		if nodes == nil && starting == nil {
			continue
		}
		p := problem.Problem{Kind: problem.Degraded, Subject: prim.name, Severity: problem.Warning, Handling: problem.Retrying, Resources: []string{prim.name},
			Summary: cmp.Or(c.fullDisk(prim), c.titleOf(prim)+" is degraded on "+listNames(nodes)), Nodes: nodes,
			Command: "crm history events --resource " + prim.name, Remedy: "If this warning does not clear by itself, fix the cause; %s shows what led to it."}
		// A primary that runs alone is degraded because it has no replica. The cases below say why the replica is missing.
		alone := c.isPromotable(prim) && len(c.servingNodes(prim)) == 1
		failed, hasFailed := c.foundProblem(problem.Failed, prim.name)
		failed.Nodes = slices.DeleteFunc(slices.Clone(failed.Nodes), func(n string) bool { return slices.Contains(nodes, n) })
		offline, isOffline := c.foundProblem(problem.NodeOffline, awaited...)
		inStandby := c.stoppedByStandby(prim)
		why := ""
		switch {
		case starting != nil && (nodes == nil || alone):
			p.Summary = c.titleOf(prim) + " has not started on " + listNames(starting) + " yet"
			p.Nodes = append(nodes, starting...)
			p.Handling, p.Command, p.Remedy = problem.Recovering, "", ""
		case alone && hasFailed && len(failed.Nodes) > 0:
			why = "There is no replica, because " + prim.name + " has failed on " + listNames(failed.Nodes)
			p.Handling = failed.Handling
			p.Fix, p.ActOn = cleanupFix(prim.name), soleName(failed.Nodes)
			p.Remedy = "Fix the cause on " + listNames(failed.Nodes) + ", then run %s."
			c.adviseRebuild(&p, c.bans(c.failuresOf(prim.name)))
		case alone && isOffline:
			why = "There is no replica, because " + namesWithVerb(awaited, "is", "are") + " offline"
			p.Handling, p.Command, p.Remedy = offline.Handling, "", "Bring "+listNames(awaited)+" back."
		case needsPerson:
			p.Handling = problem.NeedsPerson
			p.ActOn, p.Remedy = soleName(nodes), "%s shows what led to it."
		case alone && inStandby != nil:
			why = "There is no replica, because " + namesWithVerb(inStandby, "is", "are") + " in standby"
			p.Handling = problem.Deliberate
			p.Command = "crm node online " + inStandby[0]
			p.Remedy = "Run %s to bring the replica back."
		}
		p.Cause = sentences(slices.Concat([]string{why}, reasons, []string{"A failover may not work now"})...)
		c.add(p)
	}
}

// stoppedByStandby returns the nodes in standby on which a primitive was stopped.
func (c *finder) stoppedByStandby(prim *primitive) (nodes []string) {
	for i := range c.s.Nodes {
		node := &c.s.Nodes[i]
		if !node.Standby || node.Pending {
			continue
		}
		for op := range command.ReadRecord(node.State).History(prim.name).Operations() {
			if op.Action() == resources.ActionStop {
				nodes = append(nodes, node.Name)
				break
			}
		}
	}
	return nodes
}

// monitorWarnings collects the "degraded" results of prim's monitors for which matches is true. It returns their nodes, their
// reasons (such as "On a: ..."), and whether one of them needs a person because waiting will not help.
func (c *finder) monitorWarnings(prim *primitive, matches func(command.Operation) bool) (nodes, reasons []string, needsPerson bool) {
	nodesByReason := map[string][]string{}
	for _, r := range prim.instances {
		if !c.isServing(r) {
			continue
		}
		node := &c.s.Nodes[r.Active[0]]
		for op := range command.ReadRecord(node.State).History(r.HistoryName()).Monitors() {
			if op.Degraded() && matches(op) && !slices.Contains(nodes, node.Name) {
				reason := cmp.Or(op.Reason(), "its agent gave no reason")
				if nodesByReason[reason] == nil {
					reasons = append(reasons, reason)
				}
				needsPerson = needsPerson || op.NeedsPerson() || op.Impact() == resources.ImpactOutage
				nodesByReason[reason] = append(nodesByReason[reason], node.Name)
				nodes = append(nodes, node.Name)
			}
		}
	}
	for i, reason := range reasons {
		reasons[i] = "On " + listNames(nodesByReason[reason]) + ": " + reason
	}
	return nodes, reasons, needsPerson
}

// isPromotable reports whether a primitive is in a promotable clone.
func (c *finder) isPromotable(prim *primitive) bool {
	return c.s.Resources[c.s.Top(prim.instances[0].Index)].Promotable
}

// missingReplicas returns the nodes on which stopped instances of a promotable clone are about to start, and the
// offline nodes that the other instances wait for. It returns nothing for a primitive with a critical problem.
func (c *finder) missingReplicas(prim *primitive) (starting, awaited []string) {
	if c.cutOff || !c.isPromotable(prim) || c.hasCriticalProblem(prim.name) {
		return nil, nil
	}
	for _, r := range prim.instances {
		if !c.shouldRun(r) || c.isServing(r) || r.Failed {
			continue
		}
		if sched := c.schedule(); sched.targets[r.Index] != status.NoNode {
			starting = append(starting, c.s.NameOf(sched.targets[r.Index]))
		} else if awaited == nil {
			awaited = sched.Awaits(r.Index)
		}
	}
	return sortedNodes(starting), awaited
}

// foundProblem returns the first problem of a kind that was found about one of the subjects.
func (c *finder) foundProblem(kind problem.Kind, subjects ...string) (problem.Problem, bool) {
	for _, p := range c.found {
		if p.Kind == kind && slices.Contains(subjects, p.Subject) {
			return p, true
		}
	}
	return problem.Problem{}, false
}
