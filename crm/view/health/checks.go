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

func (c *cluster) checks() {
	for _, k := range c.placing {
		if !slices.ContainsFunc(c.service(k.Placed[0]).instances, c.wanted) {
			continue
		}
		if k.Primary {
			c.primaryCheck(k)
		} else {
			c.ordinaryCheck(k)
		}
	}
}

func (c *cluster) service(name string) *service {
	if i := slices.IndexFunc(c.services, func(v *service) bool { return v.name == name }); i >= 0 {
		return c.services[i]
	}
	return &service{name: name}
}

// judgedAsCheck says that what a service's monitors complain of is reported here.
func (c *cluster) judgedAsCheck(v *service) bool {
	return !c.cutOff && slices.ContainsFunc(c.placing, func(k catalog.Check) bool { return k.Resource.BaseID == v.name })
}

// primaryCheck finds nothing while exactly one node passes.
func (c *cluster) primaryCheck(k catalog.Check) {
	passing, failing := k.Nodes(resources.Passing), k.Nodes(resources.Failing)
	name := k.Placed[0]
	switch {
	case len(passing) > 1:
		c.add(problem.Problem{
			Kind: problem.Primaries, Subject: name, Severity: problem.Warning, Handling: problem.NeedsPerson,
			Resources: slices.Clone(k.Placed), Nodes: passing,
			Summary: c.index.Title(name) + " follows a primary, but its check passes on " + some(passing),
			Cause:   "The address stays where it is for as long as the check passes there",
			Remedy:  "Make sure that only one server is the primary, and that the check fails on the others.",
		})
	case passing == nil && failing != nil:
		handling := problem.NeedsPerson
		if c.justActed() { // a switchover has a moment without a primary, which should page nobody
			handling = problem.Recovering
		}
		c.add(problem.Problem{
			Kind: problem.NoPrimary, Subject: name, Severity: problem.Critical, Handling: handling,
			Resources: slices.Clone(k.Placed), Nodes: failing,
			Summary: c.index.Title(name) + " has no primary to follow: its check passes on no node",
			Cause: sentences("The check fails on "+some(failing), c.uncheckedPrimary(),
				"The cluster does not choose the primary"),
			Command: "journalctl -u systoled -g 'check result'",
			Remedy:  "If no election is under way, promote a server with its own tools; %s on a node shows its answers.",
		})
	}
}

// uncheckedPrimary keeps people from promoting a second server beside one that the cluster no longer asks.
func (c *cluster) uncheckedPrimary() string {
	var resting []string
	for _, id := range c.s.NodesByName {
		if n := &c.s.Nodes[id]; n.Online && n.Standby && !cib.True(n.Attributes["witness"]) {
			resting = append(resting, n.Name)
		}
	}
	if resting == nil {
		return ""
	}
	return subject(resting, "is", "are") + " in standby and not checked, so the primary may still run there"
}

func (c *cluster) ordinaryCheck(k catalog.Check) {
	faulty := k.Nodes(resources.Failing, resources.Silent)
	if faulty == nil {
		return
	}
	name := k.Placed[0]
	_, answers, _ := c.complaints(c.service(k.Resource.BaseID), func(command.Operation) bool { return true })
	p := problem.Problem{
		Kind: problem.NotReady, Subject: name, Severity: problem.Warning, Handling: problem.NeedsPerson,
		Resources: slices.Clone(k.Placed), Nodes: faulty, ActOn: only(faulty), Cause: sentences(answers...),
		Summary: "The server behind " + c.index.Title(name) + " fails its check on " + some(faulty),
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
		p.Summary = c.index.Title(name) + " is down: its server fails the check on " + some(faulty)
	}
	c.add(p)
}
