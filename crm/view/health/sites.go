package health

import (
	"systole/crm/control/catalog"
	"systole/crm/problem"
)

// This file finds the services whose template has to be run again.

func (c *cluster) sites() {
	for _, v := range c.index.Services {
		if v.Outdated() {
			c.add(outdatedSite(v))
		}
		if v.LacksStandby() { // to the forecast, its constraint looks deliberate
			c.add(unpreparedStandby(v))
		}
		for _, node := range v.CannotShare() {
			c.add(halfGrownFarm(v, node))
		}
	}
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

func unpreparedStandby(v catalog.Service) problem.Problem {
	return problem.Problem{
		Kind: problem.NotReady, Subject: v.Site.Key(), Severity: problem.Warning, Handling: problem.NeedsPerson,
		Summary: v.Name + " has no standby",
		Cause:   "Only one machine is prepared for it",
		Command: v.Site.Command("--apply"),
		Remedy:  "Run %s on the other machine.",
	}
}

func halfGrownFarm(v catalog.Service, node string) problem.Problem {
	return problem.Problem{
		Kind: problem.NotReady, Subject: string(catalog.ShareRole) + ":" + node,
		Severity: problem.Warning, Handling: problem.NeedsPerson, Nodes: []string{node},
		Summary: node + " is not prepared for the farm",
		Cause:   "While it is active, no other machine can serve the site",
		Command: v.Site.Command("--update"),
		Remedy:  "Run %s on " + node + ".",
	}
}
