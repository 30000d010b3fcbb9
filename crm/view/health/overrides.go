package health

import (
	"slices"

	"systole/crm/api/problem"
	"systole/crm/config/model"
)

// This file reports temporary settings that an administrator may forget to undo: maintenance, moves and bans.

func (c *finder) findManualOverrides() {
	global := problem.Problem{Kind: problem.Maintenance, Severity: problem.Warning, Handling: problem.Deliberate, Remedy: "Run %s to resume normal operation."}
	switch {
	case c.s.Options.Maintenance:
		global.Summary, global.Cause = "The cluster is in maintenance", "The cluster does not monitor or recover any resources"
		global.Fix = problem.Fix{Action: problem.EndMaintenance}
		c.add(global)
	case c.s.Options.StopAll:
		global.Summary, global.Cause = "All resources are stopped", "The property stop-all-resources is set"
		global.Command = "crm configure property stop-all-resources=false"
		c.add(global)
	}
	var moved []string
	for _, k := range c.s.Config.Constraints {
		l, isLocation := k.(*model.Location)
		if isLocation && model.IsReleaseBan(l.Source) {
			c.addReleaseBan(l)
			continue
		}
		// Report only constraints made by a move or ban command. One with a lifetime has no Node, and expires by itself.
		if !isLocation || l.Node == "" || !model.ByHand(l.Source) || slices.Contains(moved, l.Resource) {
			continue
		}
		moved = append(moved, l.Resource)
		p := problem.Problem{Kind: problem.Moved, Subject: l.Resource, Severity: problem.Warning, Handling: problem.Deliberate, Nodes: []string{l.Node},
			Summary: "The move of " + c.index.Title(l.Resource) + " has not been cleared", Cause: "The constraint " + l.ID + " moves the resource back to the chosen node whenever that node returns",
			Fix: problem.Fix{Action: problem.Clear, Target: l.Resource}, Remedy: "Run %s to let the cluster choose the node again."}
		if l.Score == "-INFINITY" {
			p.Summary = "The ban on " + c.index.Title(l.Resource) + " has not been cleared"
			p.Cause = "The constraint " + l.ID + " keeps the resource from failing over to the banned node"
		}
		p.Resources = c.primitivesIn(l.Resource)
		c.add(p)
	}
}

// addReleaseBan reports a ban that the daemon has made, unless another server of the same group has one from that node.
func (c *finder) addReleaseBan(l *model.Location) {
	p := problem.Problem{
		Kind: problem.Moved, Subject: l.Resource + "/" + l.Node, Severity: problem.Warning, Handling: problem.NeedsPerson,
		Nodes: []string{l.Node}, Resources: c.primitivesIn(l.Resource), Command: "crm health --check",
		Summary: c.index.Title(l.Resource) + " cannot fail over to " + l.Node + ", which has an older release",
		Cause:   "A newer release has been started on the data, and may have converted it",
		Remedy: "Install the same release on " + l.Node + " and run %s, which lifts the ban. " +
			`If the older release can still read the data, run "crm resource clear ` + l.Resource + " " + l.Node + `" instead.`,
	}
	if difference := l.Source.Get("description"); difference != "" {
		p.Cause += ": " + difference
	}
	if !slices.ContainsFunc(c.found, func(q problem.Problem) bool { return q.ID() == p.ID() }) {
		c.add(p)
	}
}

func (c *finder) primitivesIn(resource string) (ids []string) {
	if r, ok := c.s.Resource(resource); ok {
		for _, leaf := range c.leaves(r) {
			if !slices.Contains(ids, leaf.BaseID) {
				ids = append(ids, leaf.BaseID)
			}
		}
	}
	return ids
}
