package vip

import (
	"fmt"
	"maps"
	"slices"

	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
	"systole/resources/plaintext"
)

// This file plans the update and the removal of a site.

// IsActive implements [template.Updater]. The site has no storage.
func (v *Values) IsActive(inspect.Machine) bool { return true }

// UpdatedAnswers implements [template.Updater].
func (v *Values) UpdatedAnswers(t *template.Template, c template.Cluster, changes form.Answers) (form.Answers, error) {
	answers := t.LatestAnswers(c)
	if s, err := t.Latest(c); err == nil && s.Values.(*Values).FollowsPrimary() {
		// follow=primary may have been an unsaved default of the old check. Keep it even if the check changes.
		answers[followVariable] = string(Primary)
	}
	maps.Copy(answers, changes)
	return answers, nil
}

// PlanUpdate implements [template.Updater].
func (v *Values) PlanUpdate(p *template.Planner, u template.Update, plan *template.UpdatePlan) {
	if u.PeerUpdated {
		return
	}
	from := u.Stored.Values.(*Values)
	added := template.Without(v.Nodes.List(), from.Nodes.List())
	for _, node := range added {
		v.checkNewMachine(p, p.Cluster.Machine(node))
	}
	if v.Claim != from.Claim {
		v.Claim.check(p)
		plan.Warnings = append(plan.Warnings, v.Claim.warnings(v.Names().ID(catalog.VIP))...)
		for _, node := range template.Without(v.Nodes.List(), added) {
			p.CheckPrograms(p.Cluster.Machine(node), p.Needs)
		}
	}
	if v.Clone != "" && len(added) > 0 {
		plan.Warnings = append(plan.Warnings, fmt.Sprintf(
			"%s belongs to another site; the address can go to %s only if that site has them too",
			v.Clone, plaintext.And(added)))
	}
	if gone := template.Without(from.Nodes.List(), v.Nodes.List()); len(gone) > 0 && v.Unit != "" && v.Clone == "" {
		plan.Warnings = append(plan.Warnings,
			fmt.Sprintf("%s will be stopped on %s, and stays disabled there", v.Unit, plaintext.And(gone)))
	}
	losesPlace := func(was, is string) bool { return was != is && p.Cluster.IsMember(was) }
	isReordered := losesPlace(from.Nodes.First, v.Nodes.First) || losesPlace(from.Nodes.Second, v.Nodes.Second)
	if v.Fencing.Way == template.ByIPMI && isReordered {
		p.Refuse("nodes: the BMCs belong to %s and %s, so list these first", from.Nodes.First, from.Nodes.Second)
	}
	if v.Fencing.Fences() && len(added) > 0 {
		plan.Warnings = append(plan.Warnings,
			"make sure that "+plaintext.And(added)+" can be fenced too; see crm cluster fencing setup")
	}
}

// checkNewMachine refuses a new machine that could not serve, or that would disturb the site.
func (v *Values) checkNewMachine(p *template.Planner, m inspect.Machine) {
	switch {
	case !p.Cluster.IsMember(m.Node): // the plan for all machines refuses that
		return
	case m.Error != "":
		p.Refuse("%s cannot be checked: %s", m.Node, m.Error)
		return
	}
	p.CheckSoftware(m, p.Needs)
	p.CheckNetworks(m)
	if v.Runs == Once && m.Units[v.Unit].Active {
		p.Refuse("%s is running on %s, but may run on only one machine; stop it there", v.Unit, m.Node)
	}
}

// PlanRemoval implements [template.Values]. It gives the unit back to systemd.
func (v *Values) PlanRemoval(p *template.Planner, _ template.RemovalMode) (r template.Removal) {
	here := p.Cluster.Here
	r.Before = p.DeleteResources()
	ownsUnit := v.Unit != "" && v.Clone == "" && slices.Contains(v.Nodes.List(), here)
	if ownsUnit && (v.Runs == OnBoth || here == p.Creator) {
		const enable = "systemctl --quiet enable --now %s || SYSTEMCTL_SKIP_SYSV=1 systemctl --quiet enable --now %[1]s"
		r.After = []template.Step{{What: "enable and start " + v.Unit, Script: fmt.Sprintf(enable, v.Unit)}}
		r.Outcome = fmt.Sprintf("%s runs on %s without the address %s.\n", v.Unit, here, v.Address)
	}
	r.After = append(r.After, p.Forget()...)
	return r
}
