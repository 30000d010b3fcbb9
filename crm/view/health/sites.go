package health

import (
	"slices"

	"systole/crm/control/catalog"
	"systole/crm/problem"
	"systole/crm/status"
	"systole/crm/view/sitebackup"
)

// This file reports problems of services that "crm template" has set up. A node is "prepared" for a service once the template has
// been applied on it. Most remedies are to run the template on another node.

func (c *finder) findTemplateProblems() {
	for _, v := range c.index.Services {
		if v.Outdated() {
			c.add(c.onActiveNode(outdatedSite(v)))
		}
		if v.LacksStandby() && c.isOnline(v.Prepared()[0]) { // the forecast does not report this: it takes the ban as intended
			c.add(unpreparedStandby(v, soleName(c.unprepared(v))))
		}
		for _, node := range v.CannotShare() {
			c.add(unpreparedFarmNode(v, node))
		}
	}
}

// onActiveNode sets the node on which to act to the one that runs the web site's database.
func (c *finder) onActiveNode(p problem.Problem) problem.Problem {
	p.ActOn = soleName(c.servingNodes(c.primitive(catalog.Lamp.ID(catalog.Database))))
	return p
}

func outdatedSite(v catalog.Service) problem.Problem {
	return problem.Problem{
		Kind: problem.Outdated, Subject: v.Site.Group(), Severity: problem.Warning, Handling: problem.NeedsPerson,
		Summary: "The web site needs a security update",
		Cause: "Its web server has the configuration of an earlier release, " +
			"which lets visitors download PHP source, editor backups and dumps",
		Command: v.Site.Command("--update"),
		Remedy:  "Upgrade both machines. Then run %s on the active machine, and on the other.",
	}
}

func (c *finder) isOnline(node string) bool {
	n, known := c.s.Node(node)
	return known && n.Online
}

// unprepared returns the online nodes on which the template of a service has not been applied.
func (c *finder) unprepared(v catalog.Service) []string {
	return c.nodeNames(func(n *status.Node) bool { return n.Online && !isWitness(n) && !slices.Contains(v.Prepared(), n.Name) })
}

// lacksPreparedNode rewrites an outage and returns true if the only machine on which the service's template was applied
// is offline. The template refuses to run without that machine.
func (c *finder) lacksPreparedNode(p *problem.Problem, r *status.Resource) bool {
	v, _ := c.index.Of(r.BaseID)
	if !v.LacksStandby() || c.isOnline(v.Prepared()[0]) {
		return false
	}
	lost := v.Prepared()[0]
	p.Summary = v.Name + " is down: it was set up only on " + lost + ", which is offline"
	p.Cause = "The template was never applied on another machine."
	p.Nodes, p.ActOn, p.Command = []string{lost}, lost, ""
	p.Remedy = "Bring " + lost + " back."
	if other := soleName(c.unprepared(v)); other != "" {
		p.ActOn, p.Command = other, "crm node attribute "+other+" set "+string(v.Site.Attribute())+" prepared"
		p.Remedy += " If you cannot, and " + other + " has the same software and can reach the storage, run %s to start " + v.Name +
			` there. Once both machines are up, run "` + v.Site.Command("--apply") + `" on ` + other + "."
	}
	return true
}

// describePreparedOnlyOn describes which services of some primitives were set up only on a lost node; "" if none was.
func (c *finder) describePreparedOnlyOn(lost string, primitives []string) string {
	names := slices.DeleteFunc(c.index.NamesOf(primitives), func(name string) bool {
		v, _ := c.index.Find(name)
		return !v.LacksStandby() || v.Prepared()[0] != lost
	})
	if len(names) == 0 {
		return ""
	}
	return namesWithVerb(names, "was", "were") + " set up only on " + lost + ", and will not start elsewhere even after a confirmation, so bring " + lost + " back if you can"
}

func unpreparedStandby(v catalog.Service, node string) problem.Problem {
	return problem.Problem{
		Kind: problem.NotReady, Subject: v.Site.Key(), Severity: problem.Warning, Handling: problem.NeedsPerson,
		Summary: v.Name + " has no standby",
		Cause:   "Only one machine is prepared for it",
		Command: v.Site.Command("--apply"), ActOn: node,
		Remedy: "Run %s on the other machine.",
	}
}

func unpreparedFarmNode(v catalog.Service, node string) problem.Problem {
	return problem.Problem{
		Kind: problem.NotReady, Subject: string(catalog.ShareRole) + ":" + node,
		Severity: problem.Warning, Handling: problem.NeedsPerson, Nodes: []string{node}, ActOn: node,
		Summary: node + " is not prepared for the farm",
		Cause:   "While it is active, no other machine can serve the site",
		Command: v.Site.Command("--update"),
		Remedy:  "Run %s on " + node + ".",
	}
}

// findFailedBackup reports a scheduled backup of the web site that has failed or is overdue.
func (c *finder) findFailedBackup() {
	s := sitebackup.Read(c.s.Source)
	p := problem.Problem{Kind: problem.Backup, Subject: catalog.Lamp.Group(), Severity: problem.Warning,
		Handling: problem.NeedsPerson, Command: catalog.BackupCommand}
	last := "The last good backup is from " + s.Saved.String()
	switch {
	case s.HasFailed():
		p.Summary = "The site's backup has failed"
		p.Cause = sentences("It failed at "+s.Failed.String(), last)
		p.Remedy = "Fix the cause. The backup is tried again every hour; to try it at once, run %s on the active machine."
	case s.Overdue(c.Now):
		p.Summary = "The site's backup is overdue"
		p.Cause = last
		p.Remedy = "On the active machine, check that " + catalog.BackupTimer + " is running, and run %s."
	default:
		return
	}
	c.add(c.onActiveNode(p))
}
