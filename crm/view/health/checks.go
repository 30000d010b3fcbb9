package health

import (
	"slices"

	"systole/crm/api/problem"
	"systole/crm/consensus/command"
	"systole/crm/control/catalog"
	"systole/crm/planning/status"
	"systole/resources"
)

// This file reports failed health checks of servers that the cluster does not manage, but whose state decides where a virtual IP
// runs. For example, an address may follow the primary of an externally managed database.

// findFailedServerChecks must run before findOutages, because it gives the better reason why an address is down.
func (c *finder) findFailedServerChecks() {
	for _, check := range c.serverChecks {
		if !slices.ContainsFunc(c.primitive(check.Constrained[0]).instances, c.shouldRun) {
			continue
		}
		if check.Primary {
			c.judgePrimaryCheck(check)
		} else {
			c.judgeOrdinaryCheck(check)
		}
	}
}

// isServerCheck reports whether a primitive is such a check. Its monitor's warnings are then reported only by this file.
func (c *finder) isServerCheck(v *primitive) bool {
	return !c.cutOff && slices.ContainsFunc(c.serverChecks, func(check catalog.Check) bool { return check.Resource.BaseID == v.name })
}

// judgePrimaryCheck reports a check that should pass on exactly one node, the primary, but passes on several or on none.
func (c *finder) judgePrimaryCheck(check catalog.Check) {
	passing, failing := check.Nodes(resources.Passing), check.Nodes(resources.Failing)
	name := check.Constrained[0] // the address that follows the check
	switch {
	case len(passing) > 1:
		c.add(problem.Problem{
			Kind: problem.Primaries, Subject: name, Severity: problem.Warning, Handling: problem.NeedsPerson,
			Resources: slices.Clone(check.Constrained), Nodes: passing,
			Summary: c.index.Title(name) + " follows a primary, but its check passes on " + listNames(passing),
			Cause:   "The address stays where it is for as long as the check passes there",
			Remedy:  "Make sure that only one server is the primary, and that the check fails on the others.",
		})
	case passing == nil && failing != nil:
		handling := problem.NeedsPerson
		if c.hasRecentOperation() { // a switchover has a moment without a primary, which should page nobody
			handling = problem.Recovering
		}
		c.add(problem.Problem{
			Kind: problem.NoPrimary, Subject: name, Severity: problem.Critical, Handling: handling,
			Resources: slices.Clone(check.Constrained), Nodes: failing,
			Summary: c.index.Title(name) + " has no primary to follow: its check passes on no node",
			Cause: sentences("The check fails on "+listNames(failing), c.uncheckedPrimary(),
				"The cluster does not choose the primary"),
			Command: "journalctl -u systoled -g 'check result'",
			Remedy:  "If no election is under way, promote a server with its own tools; %s on a node shows its answers.",
		})
	}
}

// uncheckedPrimary warns that the primary may still run on a node in standby, so that nobody promotes a second one.
func (c *finder) uncheckedPrimary() string {
	inStandby := c.nodeNames(func(n *status.Node) bool { return n.Online && n.Standby && !isWitness(n) })
	if inStandby == nil {
		return ""
	}
	return namesWithVerb(inStandby, "is", "are") + " in standby and not checked, so the primary may still run there"
}

// judgeOrdinaryCheck reports the nodes on which a check fails. That is critical if it passes nowhere.
func (c *finder) judgeOrdinaryCheck(check catalog.Check) {
	faulty := check.Nodes(resources.Failing, resources.Silent)
	if faulty == nil {
		return
	}
	name := check.Constrained[0]
	_, answers, _ := c.monitorWarnings(c.primitive(check.Resource.BaseID), func(command.Operation) bool { return true })
	p := problem.Problem{
		Kind: problem.NotReady, Subject: name, Severity: problem.Warning, Handling: problem.NeedsPerson,
		Resources: slices.Clone(check.Constrained), Nodes: faulty, ActOn: soleName(faulty), Cause: sentences(answers...),
		Summary: "The server behind " + c.index.Title(name) + " fails its check on " + listNames(faulty),
		Remedy:  "Repair or start the server there; the cluster only checks it.",
	}
	switch {
	case check.Nodes(resources.Passing) != nil: // it passes on another node, so this stays a warning
	case check.Nodes(resources.Silent) != nil: // the check gets no answer, as opposed to a negative one
		p.Kind, p.Severity = problem.Busy, problem.Critical
		p.Summary = "The server behind " + c.index.Title(name) + " answers its check on no node"
		p.Cause = sentences(p.Cause, "A silent server may only be busy, so it keeps the address")
	default:
		p.Kind, p.Severity = problem.Down, problem.Critical
		p.Summary = c.index.Title(name) + " is down: its server fails the check on " + listNames(faulty)
	}
	c.add(p)
}
