package health

import (
	"slices"
	"strings"

	"systole/crm/api/problem"
	"systole/crm/control/catalog"
	"systole/crm/planning/status"
)

// This file describes which services run where, for headlines and mails.

// HealthyHeadline returns the headline of a cluster that has no problems: "No problems; all services run on a".
func HealthyHeadline(s *status.Status) string {
	return "No problems" + newFinder(Facts{Status: s}).allRunClause()
}

// appendAllRun appends "; all services run on a" to the warnings about a lost node or a failure, if that is true.
func (c *finder) appendAllRun() {
	if slices.ContainsFunc(c.found, func(p problem.Problem) bool { return p.Severity == problem.Critical }) {
		return
	}
	result := c.allRunClause()
	for i, p := range c.found {
		if p.Kind == problem.PairWaits || p.Kind == problem.NodeOffline || p.Kind == problem.Failed {
			c.found[i].Summary += result
		}
	}
}

// allRunClause returns the clause "; all services run on a", or "" if that is not certain. It names the nodes of plain clones
// only if no other resource runs.
func (c *finder) allRunClause() string {
	var active, cloned []string
	what := "all services"
	farm, isFarm := catalog.FarmOf(c.s)
	for _, v := range c.primitives {
		r := v.instances[0]
		nodes := slices.DeleteFunc(c.servingNodes(v), func(node string) bool { return !c.servesOn(v, node) })
		switch {
		case r.FenceDevice, farm.IsSpare(r): // not a service that users depend on
		case len(nodes) == 0 && disabled(r):
			what = "all enabled services"
		case len(nodes) == 0, r.Maintenance: // nothing monitors a resource in maintenance
			return ""
		case len(v.instances) > 1 && !c.isPromotable(v):
			cloned = append(cloned, nodes...)
		default:
			active = append(active, nodes...)
		}
	}
	if active == nil && cloned == nil || slices.ContainsFunc(active, c.lacksInstance) {
		return ""
	}
	if isFarm && farm.Active != "" { // "on b" would hide that the other machines serve too
		return "; " + what + " run, with the database on " + farm.Active
	}
	return "; " + what + " run" + describeNodes(sortedNodes(active), sortedNodes(cloned))
}

// lacksInstance reports whether an instance of a clone has failed on a node, and does not run there again.
func (c *finder) lacksInstance(node string) bool {
	return slices.ContainsFunc(c.s.Failures, func(f status.Failure) bool {
		r := &c.s.Resources[f.Res]
		return c.s.NameOf(f.Node) == node && c.s.Resources[c.s.Top(f.Res)].Clone != nil && !r.FailureIgnored && !c.runsAgain(f)
	})
}

// describeNodes says where services run: active has the nodes of ordinary resources, and cloned those of clones. For ordinary
// resources it avoids "on a and b", which would read like a split brain.
func describeNodes(active, cloned []string) string {
	switch {
	case len(active) == 1:
		return " on " + active[0]
	case len(active) == 2:
		return ", some on " + active[0] + " and some on " + active[1]
	case len(active) > 2:
		return ", spread over " + listNames(active)
	case len(cloned) == 1:
		return " on " + cloned[0]
	}
	return ", with instances on " + listNames(cloned)
}

func sortedNodes(nodes []string) []string {
	return slices.Compact(slices.SortedFunc(slices.Values(nodes), status.CompareNames))
}

// maxCaptions is the most services that [Services] lists with their addresses and units.
const maxCaptions = 3

// Services describes where the services run, as far as a node knows: "mail (192.0.2.25, postfix) on a; dns unavailable".
func Services(s *status.Status, node string, problems []problem.Problem) string {
	c := newFinder(Facts{Status: s, Node: node})
	c.cutOff = c.cutOff || slices.ContainsFunc(problems, func(p problem.Problem) bool { return p.Kind == problem.PairWaits })
	farm, _ := catalog.FarmOf(s)
	members := map[string][]*primitive{}
	for _, v := range c.primitives {
		if r := v.instances[0]; !r.FenceDevice && !r.Supplements() && !farm.IsSpare(r) {
			name := c.index.NameOf(v.name)
			members[name] = append(members[name], v)
		}
	}
	var states, clauses []string
	names := map[string][]string{} // services by state, such as "on a"
	for _, v := range c.index.Services {
		if members[v.Name] == nil {
			continue
		}
		state, name := c.stateOf(members[v.Name]), v.Name
		if len(c.index.Services) <= maxCaptions {
			name = v.Caption(c.ev)
		}
		if names[state] == nil {
			states = append(states, state)
		}
		names[state] = append(names[state], name)
	}
	for _, state := range states {
		clauses = append(clauses, listNames(names[state])+" "+state)
	}
	return strings.Join(clauses, "; ")
}

// stateOf returns "on a" for a service's primitives, or why they do not run. Clones count only if nothing else runs.
func (c *finder) stateOf(members []*primitive) string {
	var active, cloned []string
	remark := ""
	for _, v := range members {
		nodes := slices.DeleteFunc(c.servingNodes(v), func(node string) bool { return !c.servesOn(v, node) })
		switch {
		case len(nodes) > 0 && len(v.instances) > 1:
			cloned = append(cloned, nodes...)
		case len(nodes) > 0:
			active = append(active, nodes...)
		case c.cutOff:
			return "may be down (not running on " + c.Node + ")"
		case disabled(v.instances[0]):
			remark = " (partly disabled)"
		default:
			return "unavailable"
		}
	}
	switch {
	case active != nil:
		return "on " + listNames(sortedNodes(active)) + remark
	case remark != "":
		return "disabled"
	}
	return "on " + listNames(sortedNodes(cloned))
}
