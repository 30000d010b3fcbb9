package lvs

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"systole/crm/cib"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
	"systole/resources/plaintext"
)

// This file plans --update for lvs-pair. It can change servers, check and scheduler. All are in the parameter services,
// which the directors reload while they keep forwarding.

// IsActive implements [template.Updater]. Either director may change the configuration.
func (v *Values) IsActive(inspect.Machine) bool { return true }

// UpdatedAnswers implements [template.Updater].
func (v *Values) UpdatedAnswers(t *template.Template, c template.Cluster, changes form.Answers) (form.Answers, error) {
	answers := t.LatestAnswers(c)
	maps.Copy(answers, changes)
	return answers, nil
}

// carryServices implements [template.Template.CarryOver]. It copies only the parameter services from the changed configuration
// into the running one, because a change to other lines might restart the virtual IP.
func carryServices(running, changed string) string {
	services := func(configuration string) string {
		_, rest, _ := strings.Cut(configuration, `params services="`)
		value, _, _ := strings.Cut(rest, "\" \\\n")
		return value
	}
	return strings.Replace(running, services(running), services(changed), 1)
}

// PlanUpdate implements [template.Updater].
func (v *Values) PlanUpdate(p *template.Planner, u template.Update, plan *template.UpdatePlan) {
	if len(u.Given) == 0 {
		return
	}
	// The three-way merge would skip the whole parameter if the owner has edited it, so Revise replaces the merge.
	plan.Wanted = plan.Base
	plan.Revise = func(e *cib.Element) (*cib.Element, error) {
		return v.editServicesParam(e, u.Given, p.Cluster.DirectorStates)
	}
	plan.Effect = "The directors reload it and keep forwarding."
	plan.Warnings = v.Warnings(p.Cluster)

	from, plainUpdate := u.From.Values.(*Values), v.Names().Command("--update")
	switch {
	case !slices.Equal(from.Protocols(), v.Protocols()):
		p.Refuse("check: this check would change whether the directors balance UDP; use crm configure edit %s", directorID)
	case len(v.Protocols()) > 1 && !strings.Contains(plan.Base, "virtual udp"):
		p.Refuse("this site does not balance UDP yet; run %s without variables first", plainUpdate)
	case u.To.Rendered.Configuration != u.To.Configuration: // this release also changes lines besides services
		plan.Warnings = append(plan.Warnings, "what this release does differently is left out, because it may "+
			"restart the address; once both machines are updated, "+plainUpdate+" brings it in")
	}
	if v.Scheduler != from.Scheduler {
		for _, node := range v.Nodes.List() {
			if !p.Cluster.Machine(node).Modules[v.schedulerModule()] {
				p.Refuse("the kernel on %s has no module %s; choose another scheduler", node, v.schedulerModule())
			}
		}
	}
	var added []string
	for _, server := range v.Servers {
		if slices.Contains(from.Servers, server) {
			continue
		}
		added = append(added, server.String())
		if v.Forward == Direct && template.NetOf(p.Cluster.Machine(p.Cluster.Here), server).Device == "" {
			p.Refuse("servers: direct routing cannot reach %s; give it an address in a network of the directors", server)
		}
	}
	if added != nil {
		plan.Afterwards = u.To.Afterwards
		if v.Forward == NAT { // the directors' firewall rules name each real server
			plan.Afterwards += u.To.FirewallAdvice(p.Cluster)
		}
		// The instructions for the real servers follow the first line.
		_, preparation, _ := strings.Cut(strings.TrimSpace(plan.Afterwards), "\n")
		plan.Warnings = append(plan.Warnings, fmt.Sprintf("prepare %s first: a server gets connections as soon as it "+
			"passes its check, and an unprepared one loses them\n%s", plaintext.And(added), preparation))
	}
}
