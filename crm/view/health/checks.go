package health

import (
	"slices"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/crm/control/catalog"
	"systole/crm/problem"
	"systole/resources"
)

// This file judges the checks of servers that the cluster does not run. It comes before the outages, because it knows
// better why an address is down.

func (c *finder) findFailedServerChecks() {
	for _, k := range c.serverChecks {
		if !slices.ContainsFunc(c.primitive(k.Placed[0]).instances, c.shouldRun) {
			continue
		}
		if k.Primary {
			c.judgePrimaryCheck(k)
		} else {
			c.judgeOrdinaryCheck(k)
		}
	}
}

func (c *finder) primitive(name string) *primitive {
	if i := slices.IndexFunc(c.primitives, func(v *primitive) bool { return v.name == name }); i >= 0 {
		return c.primitives[i]
	}
	return &primitive{name: name}
}

// isServerCheck says that what a service's monitors complain of is reported here.
func (c *finder) isServerCheck(v *primitive) bool {
	return !c.cutOff && slices.ContainsFunc(c.serverChecks, func(k catalog.Check) bool { return k.Resource.BaseID == v.name })
}

// judgePrimaryCheck finds nothing while exactly one node passes.
func (c *finder) judgePrimaryCheck(k catalog.Check) {
	passing, failing := k.Nodes(resources.Passing), k.Nodes(resources.Failing)
	name := k.Placed[0]
	switch {
	case len(passing) > 1:
		c.add(problem.Problem{
			Kind: problem.Primaries, Subject: name, Severity: problem.Warning, Handling: problem.NeedsPerson,
			Resources: slices.Clone(k.Placed), Nodes: passing,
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
			Resources: slices.Clone(k.Placed), Nodes: failing,
			Summary: c.index.Title(name) + " has no primary to follow: its check passes on no node",
			Cause: sentences("The check fails on "+listNames(failing), c.uncheckedPrimary(),
				"The cluster does not choose the primary"),
			Command: "journalctl -u systoled -g 'check result'",
			Remedy:  "If no election is under way, promote a server with its own tools; %s on a node shows its answers.",
		})
	}
}

// uncheckedPrimary keeps people from promoting a second server beside one that the cluster no longer asks.
func (c *finder) uncheckedPrimary() string {
	var inStandby []string
	for _, id := range c.s.NodesByName {
		if n := &c.s.Nodes[id]; n.Online && n.Standby && !cib.True(n.Attributes["witness"]) {
			inStandby = append(inStandby, n.Name)
		}
	}
	if inStandby == nil {
		return ""
	}
	return namesWithVerb(inStandby, "is", "are") + " in standby and not checked, so the primary may still run there"
}

func (c *finder) judgeOrdinaryCheck(k catalog.Check) {
	faulty := k.Nodes(resources.Failing, resources.Silent)
	if faulty == nil {
		return
	}
	name := k.Placed[0]
	_, answers, _ := c.monitorWarnings(c.primitive(k.Resource.BaseID), func(command.Operation) bool { return true })
	p := problem.Problem{
		Kind: problem.NotReady, Subject: name, Severity: problem.Warning, Handling: problem.NeedsPerson,
		Resources: slices.Clone(k.Placed), Nodes: faulty, ActOn: soleName(faulty), Cause: sentences(answers...),
		Summary: "The server behind " + c.index.Title(name) + " fails its check on " + listNames(faulty),
		Remedy:  "Repair or start the server there; the cluster only checks it.",
	}
	switch {
	case k.Nodes(resources.Passing) != nil:
	case k.Nodes(resources.Silent) != nil:
		p.Kind, p.Severity = problem.Busy, problem.Critical
		p.Summary = "The server behind " + c.index.Title(name) + " answers its check on no node"
		p.Cause = sentences(p.Cause, "A silent server may only be busy, so it keeps the address")
	default:
		p.Kind, p.Severity = problem.Down, problem.Critical
		p.Summary = c.index.Title(name) + " is down: its server fails the check on " + listNames(faulty)
	}
	c.add(p)
}
