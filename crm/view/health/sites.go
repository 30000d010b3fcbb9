package health

import (
	"slices"

	"systole/crm/api/problem"
	"systole/crm/control/catalog"
	"systole/crm/planning/status"
	"systole/crm/view/sitebackup"
)

// This file reports problems of services that "crm template" has set up. A node is "prepared" for a service once the template has
// been applied on it. Most remedies are to run the template on another node.

func (c *finder) findTemplateProblems() {
	for _, service := range c.index.Services {
		if service.Outdated() {
			c.add(c.onActiveNode(outdatedSite(service)))
		}
		if service.LacksStandby() && c.isOnline(service.Prepared()[0]) { // the forecast does not report this: it takes the ban as intended
			c.add(unpreparedStandby(service, soleName(c.unprepared(service))))
		}
		for _, node := range service.CannotShare() {
			c.add(unpreparedFarmNode(service, node))
		}
	}
}

// onActiveNode sets the node on which to act to the one that runs the web site's database.
func (c *finder) onActiveNode(p problem.Problem) problem.Problem {
	p.ActOn = soleName(c.servingNodes(c.primitive(catalog.Lamp.ID(catalog.Database))))
	return p
}

func outdatedSite(service catalog.Service) problem.Problem {
	return problem.Problem{
		Kind: problem.Outdated, Subject: service.Site.Group(), Severity: problem.Warning, Handling: problem.NeedsPerson,
		Summary: "The web site needs a security update",
		Cause: "Its web server has the configuration of an earlier release, " +
			"which lets visitors download PHP source, editor backups and dumps",
		Command: service.Site.Command("--update"),
		Remedy:  "Upgrade both machines. Then run %s.",
	}
}

func (c *finder) isOnline(node string) bool {
	n, known := c.s.Node(node)
	return known && n.Online
}

// unprepared returns the online nodes on which the template of a service has not been applied.
func (c *finder) unprepared(service catalog.Service) []string {
	return c.nodeNames(func(n *status.Node) bool {
		return n.Online && !isWitness(n) && !slices.Contains(service.Prepared(), n.Name)
	})
}

// explainMissingPreparedNode rewrites an outage and returns true if the only machine on which the service's template was applied
// is offline, or if there is none.
func (c *finder) explainMissingPreparedNode(p *problem.Problem, r *status.Resource) bool {
	service, _ := c.index.Of(r.BaseID)
	if service.Site != (catalog.Site{}) && service.LacksMachines() {
		p.Summary = service.Name + " is down: no machine is prepared for it"
		p.Cause = "Its machines are new, as after a restore."
		p.Command, p.Remedy = service.Site.Command("--apply"), "Join all of its machines, and run %s."
		return true
	}
	if !service.LacksStandby() || c.isOnline(service.Prepared()[0]) {
		return false
	}
	lost := service.Prepared()[0]
	p.Summary = service.Name + " is down: it was set up only on " + lost + ", which is offline"
	p.Cause = "The template was never applied on another machine."
	p.Nodes, p.ActOn, p.Command = []string{lost}, lost, ""
	p.Remedy = "Bring " + lost + " back."
	if other := soleName(c.unprepared(service)); other != "" {
		p.ActOn, p.Command = other, "crm node attribute "+other+" set "+string(service.Site.Attribute())+" prepared"
		p.Remedy += " If you cannot, and " + other + " has the same software and can reach the storage, run %s to start " + service.Name +
			` there. Once both machines are up, run "` + service.Site.Command("--apply") + `" on ` + other + "."
	}
	return true
}

// describePreparedOnlyOn describes which services of some primitives were set up only on a lost node; "" if none was.
func (c *finder) describePreparedOnlyOn(lost string, primitives []string) string {
	names := slices.DeleteFunc(c.index.NamesOf(primitives), func(name string) bool {
		service, _ := c.index.Find(name)
		return !service.LacksStandby() || service.Prepared()[0] != lost
	})
	if len(names) == 0 {
		return ""
	}
	return namesWithVerb(names, "was", "were") + " set up only on " + lost + ", and will not start elsewhere even after a confirmation, so bring " + lost + " back if you can"
}

func unpreparedStandby(service catalog.Service, node string) problem.Problem {
	return problem.Problem{
		Kind: problem.NotReady, Subject: service.Site.Key(), Severity: problem.Warning, Handling: problem.NeedsPerson,
		Summary: service.Name + " has no standby",
		Cause:   "Only one machine is prepared for it",
		Command: service.Site.Command("--apply"), ActOn: node,
		Remedy: "Run %s.",
	}
}

func unpreparedFarmNode(service catalog.Service, node string) problem.Problem {
	return problem.Problem{
		Kind: problem.NotReady, Subject: string(catalog.ShareRole) + ":" + node,
		Severity: problem.Warning, Handling: problem.NeedsPerson, Nodes: []string{node}, ActOn: node,
		Summary: node + " is not prepared for the farm",
		Cause:   "While it is active, no other machine can serve the site",
		Command: service.Site.Command("--update"),
		Remedy:  "Run %s on " + node + ".",
	}
}

// findFailedBackup reports a scheduled backup of the web site that has failed or is overdue.
func (c *finder) findFailedBackup() {
	s := sitebackup.Read(c.s.Source)
	p := c.onActiveNode(problem.Problem{Kind: problem.Backup, Subject: catalog.Lamp.Group(), Severity: problem.Warning,
		Handling: problem.NeedsPerson, Command: catalog.BackupCommand})
	if c.cutOff && p.ActOn != c.Node { // only the active machine still learns of the backups
		return
	}
	last := "The last good backup is from " + s.Saved.String()
	if !s.HasSaved() {
		last = "No backup has been made yet"
	}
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
	c.add(p)
}
