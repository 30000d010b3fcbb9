package service

import (
	"slices"

	"systole/crm/setup/template"
)

// This file gives the standby the service's configuration. That stays on each machine's own disk, where the standby can test it.
// It is copied only when the standby or a file is new to the service, because a later difference may be the owner's next change.

// copyConfiguration returns the step that copies all files that are compared for the service. Its resources must exist by then.
func (p planner) copyConfiguration(from, to string) template.Step {
	what := "replace the configuration of " + commaList(p.v.Units) + " on " + to + " with that of " + from +
		", including its certificates; the old files are kept in /var/lib/systole/replaced"
	return template.CopyStep(what, from, to, "--resource "+p.Names().Group())
}

// planConfiguration plans the copy for a machine that the cluster does not use for the service yet.
func (p planner) planConfiguration() {
	for _, node := range p.Nodes.List() {
		peer := p.PeerOf(node)
		isNew := !p.Loaded && peer == p.Creator || p.Loaded && p.Admits(peer) && !p.Admits(node)
		switch step := p.copyConfiguration(peer, node); {
		case !isNew, p.v.Units == nil, p.Cluster.Machine(node).Error != "":
		case !p.Loaded && slices.Contains(p.Handover.Awaits, node): // its own job comes before the resources exist
			p.Handover.After = append(p.Handover.After, step)
		default:
			p.AddBeforeAdmission(node, step)
		}
	}
}

// configurationSteps plans the copy for an update that adds units or files, or takes a configuration out of dirs=.
func (p planner) configurationSteps(u template.Update, newUnits, dropped []string) []template.Step {
	here := p.Cluster.Here
	peer := p.PeerOf(here)
	addsFiles := len(template.Without(u.To.SameFiles, u.From.SameFiles)) > 0
	returnsConfiguration := slices.ContainsFunc(dropped, func(dir string) bool { return within(dir, "/etc") })
	isNeeded := len(newUnits) > 0 || addsFiles || returnsConfiguration
	if !isNeeded || p.v.Units == nil || p.Cluster.Machine(peer).Error != "" { // health reports what an absent machine lacks
		return nil
	}
	return []template.Step{p.copyConfiguration(here, peer)}
}
