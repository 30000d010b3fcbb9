package health

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/control/catalog"
	"systole/crm/problem"
	"systole/crm/status"
	"systole/crm/view/display"
)

// This file says what works, which is the first thing that somebody wants to know.

// Calm is the headline of a cluster that has no problems: "No problems; all services run on a".
func Calm(s *status.Status) string {
	return "No problems" + newCluster(Facts{Status: s}).allRun()
}

// reassure adds to the headline of a lost node or a failure that the services run, if they do.
func (c *cluster) reassure() {
	if slices.ContainsFunc(c.found, func(p problem.Problem) bool { return p.Severity == problem.Critical }) {
		return
	}
	result := c.allRun()
	for i, p := range c.found {
		if p.Kind == problem.PairWaits || p.Kind == problem.NodeOffline || p.Kind == problem.Failed {
			c.found[i].Summary += result
		}
	}
}

// allRun is the clause "; all services run on a", or "" if that cannot be said. The nodes of clones count only if there is nothing else.
func (c *cluster) allRun() string {
	var active, cloned []string
	what := "all services"
	farm, isFarm := catalog.FarmOf(c.s)
	for _, v := range c.services {
		r := v.instances[0]
		nodes := slices.DeleteFunc(c.places(v), func(node string) bool { return !c.servesOn(v, node) })
		switch {
		case r.FenceDevice, farm.IsSpare(r):
		case len(nodes) == 0 && disabled(r):
			what = "all enabled services"
		case len(nodes) == 0, r.Maintenance: // nobody watches it in maintenance
			return ""
		case len(v.instances) > 1 && !c.replicated(v):
			cloned = append(cloned, nodes...)
		default:
			active = append(active, nodes...)
		}
	}
	if active == nil && cloned == nil {
		return ""
	}
	if isFarm && farm.Active != "" { // "on b" would deny the work of the other machines
		return "; " + what + " run, with the database on " + farm.Active
	}
	return "; " + what + " run" + whereabouts(distinct(active), distinct(cloned))
}

// whereabouts never says "on a and b" of services that run once, because that reads like a split brain.
func whereabouts(active, cloned []string) string {
	switch {
	case len(active) == 1:
		return " on " + active[0]
	case len(active) == 2:
		return ", some on " + active[0] + " and some on " + active[1]
	case len(active) > 2:
		return ", spread over " + some(active)
	case len(cloned) == 1:
		return " on " + cloned[0]
	}
	return ", with instances on " + some(cloned)
}

func distinct(nodes []string) []string {
	return slices.Compact(slices.SortedFunc(slices.Values(nodes), status.CompareNames))
}

// mostLabels keeps [Services] on one line.
const mostLabels = 4

// Services says where the virtual IPs and the units run, as far as a node can tell: "192.0.2.10 on a; nginx on a and b".
func Services(s *status.Status, node string, problems []problem.Problem) string {
	c := newCluster(Facts{Status: s, Node: node})
	c.cutOff = c.cutOff || slices.ContainsFunc(problems, func(p problem.Problem) bool { return p.Kind == problem.PairWaits })
	var all []string
	for _, v := range c.services {
		label := display.Label(c.ev, v.instances[0])
		switch nodes := c.places(v); {
		case label == "":
		case nodes != nil:
			all = append(all, label+" on "+some(nodes))
		case c.cutOff:
			all = append(all, label+" not on "+node)
		case disabled(v.instances[0]):
			all = append(all, label+" disabled")
		default:
			all = append(all, label+" unavailable")
		}
	}
	if len(all) > mostLabels+1 {
		all = append(all[:mostLabels], fmt.Sprintf("and %d more", len(all)-mostLabels))
	}
	return strings.Join(all, "; ")
}
