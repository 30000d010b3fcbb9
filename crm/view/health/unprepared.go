package health

import (
	"strings"

	"systole/crm/problem"
)

// unpreparedStandby finds a service of crm template service that has been applied on one machine only. To the forecast, its
// constraint looks deliberate.
func (c *cluster) unpreparedStandby() {
	prepared := map[string]int{}
	for _, n := range c.s.Nodes {
		for attribute := range n.Attributes {
			if name, isService := strings.CutPrefix(attribute, "service-"); isService {
				prepared[name]++
			}
		}
	}
	for name, machines := range prepared {
		if _, loaded := c.s.Resource(name + "-data"); loaded && machines == 1 {
			c.add(problem.Problem{Kind: problem.NotReady, Subject: "service-" + name, Severity: problem.Warning, Handling: problem.NeedsPerson,
				Summary: name + " has no standby", Cause: "Only one machine is prepared for it",
				Command: "crm template service --apply name=" + name, Remedy: "Run %s on the other machine."})
		}
	}
}

// halfGrownFarm finds a machine of lamp-pair that could take the site over, but could not share it with the farm.
func (c *cluster) halfGrownFarm() {
	if _, isFarm := c.s.Resource("share-ip"); !isFarm {
		return
	}
	for _, n := range c.s.Nodes {
		if n.Attributes["lamp-pair"] != "" && n.Attributes["lamp-share"] == "" {
			c.add(problem.Problem{Kind: problem.NotReady, Subject: "lamp-share:" + n.Name, Severity: problem.Warning, Handling: problem.NeedsPerson,
				Summary: n.Name + " is not prepared for the farm", Cause: "While it is active, no other machine can serve the site", Nodes: []string{n.Name},
				Command: "crm template lamp-pair --update", Remedy: "Run %s on " + n.Name + "."})
		}
	}
}
