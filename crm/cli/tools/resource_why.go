package tools

import (
	"slices"
	"strconv"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/planning/status"
	"systole/crm/view/display"
)

// why implements crm_resource --why: it prints whether resources run, and which settings keep them from running.
func (a *resourceCall) why(p *program) error {
	_, s, err := p.state()
	if err != nil {
		return err
	}
	if a.resource == "" {
		for _, id := range s.Listing {
			a.whyOne(p, s, &s.Resources[id], s.Resources[id].ID)
		}
		if p.XML != nil {
			p.XML.Content = []*cib.Element{cib.New("reason").WithChildren(p.XML.Content...)}
		}
		return nil
	}
	r, err := lookupResource(s, a.resource)
	if err != nil {
		return err
	}
	a.whyOne(p, s, r, a.resource)
	return nil
}

func (a *resourceCall) whyOne(p *program, s *status.Status, r *status.Resource, id string) {
	active := false
	for _, pl := range places(s, r) {
		active = active || a.node == "" || pl.node == a.node
	}
	verb, where := "is running", ""
	if !active {
		verb = "is not running"
	}
	if a.node != "" {
		where = " on host " + a.node
	}
	p.Printf("Resource %s %s%s\n", id, verb, where)
	check := cib.New("check", "id", id)
	for _, b := range a.blockers(s, r) {
		check = check.With(b.attr, b.value)
		p.Printf("%s %s\n", id, b.words)
	}
	running := strconv.FormatBool(active)
	switch {
	case p.XML == nil:
	case a.resource == "":
		p.XML.Within("resources", cib.New("resource", "id", id, "running", running).Append(check))
	case a.node == "":
		p.XML.Add(cib.New("reason", "running", running).Append(check))
	case active:
		p.XML.Add(cib.New("reason", "running_on", a.node).Append(check))
	default:
		p.XML.Add(cib.New("reason").Append(check))
	}
}

// blocker is a setting that keeps a resource from running. attr and value are for the XML output, and words for the text output.
type blocker struct{ attr, value, words string }

func (a *resourceCall) blockers(s *status.Status, r *status.Resource) (found []blocker) {
	switch role := effective.TargetRole(r.Meta); {
	case role == status.RoleStopped:
		found = append(found, blocker{"remain_stopped", "true", "is configured to stay stopped (target-role)"})
	case role == status.RoleUnpromoted && r.Promotable:
		found = append(found, blocker{"promotable", "false", "is configured not to be promoted (target-role)"})
	}
	if !r.Managed {
		found = append(found, blocker{"unmanaged", "true", "is not managed by the cluster (is-managed)"})
	}
	if r.Locked != status.NoNode {
		node := s.Nodes[r.Locked].Name
		found = append(found, blocker{"locked-to", node, "is waiting for " + node + " to come back (shutdown-lock)"})
	}
	healthy := func(n status.Node) bool { return (a.node == "" || n.Name == a.node) && !display.Unhealthy(s, &n) }
	if len(s.Nodes) > 0 && !slices.ContainsFunc(s.Nodes, healthy) && !cib.True(r.Meta["allow-unhealthy-nodes"]) {
		found = append(found, blocker{"unhealthy", "true", "does not run on unhealthy nodes (node-health-strategy)"})
	}
	return found
}
