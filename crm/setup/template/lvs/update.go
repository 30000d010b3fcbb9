package lvs

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
	"systole/resources/plaintext"
)

// This file plans the update and the removal of a site. Most values are in the parameter services, which the directors
// reload while they keep forwarding.

// IsActive implements [template.Updater]. The site has no storage.
func (v *Values) IsActive(inspect.Machine) bool { return true }

// UpdatedAnswers implements [template.Updater].
func (v *Values) UpdatedAnswers(t *template.Template, c template.Cluster, changes form.Answers) (form.Answers, error) {
	answers := t.LatestAnswers(c)
	maps.Copy(answers, changes)
	return answers, nil
}

// servicesIn returns the parameter services in a rendered configuration.
func servicesIn(configuration string) string {
	_, rest, _ := strings.Cut(configuration, `params services="`)
	value, _, _ := strings.Cut(rest, "\" \\\n")
	return value
}

// serviceChanges says which parts of the parameter services get the site's values.
type serviceChanges struct {
	servers, check, scheduler bool
	// formerAddresses are those at which the virtual services may still be.
	formerAddresses []netip.Addr
	// serversAreLost is true if the site is being rebuilt, so that all real servers may be replaced at once.
	serversAreLost bool
}

func (v *Values) changesSince(earlier ...template.Site) (c serviceChanges, differs bool) {
	for _, site := range earlier {
		was := site.Values.(*Values)
		c.servers = c.servers || !slices.Equal(was.Servers, v.Servers)
		c.check = c.check || was.Check != v.Check
		c.scheduler = c.scheduler || was.Scheduler != v.Scheduler
		if was.Address != v.Address {
			c.formerAddresses = append(c.formerAddresses, was.Address)
		}
	}
	return c, c.servers || c.check || c.scheduler || c.formerAddresses != nil
}

// editStatements makes an edit write changes into the cluster's own text. A merge would skip the whole parameter if
// the owner has edited it.
func (v *Values) editStatements(e *template.Edit, changes serviceChanges, c template.Cluster) {
	for i, text := range e.Texts {
		e.Texts[i] = strings.Replace(text, servicesIn(text), servicesIn(e.Texts[0]), 1)
	}
	e.Revise = func(configuration *cib.Element) (*cib.Element, error) {
		return v.editServicesParam(configuration, changes, c.DirectorStates)
	}
}

// PlanRebuild implements [template.Rebuilder].
func (v *Values) PlanRebuild(before template.Site, c template.Cluster, e *template.Edit) {
	if changes, differs := v.changesSince(before); differs {
		changes.serversAreLost = true
		v.editStatements(e, changes, c)
	}
}

// PlanUpdate implements [template.Updater].
func (v *Values) PlanUpdate(p *template.Planner, u template.Update, plan *template.UpdatePlan) {
	changes, differs := v.changesSince(u.From, u.Stored)
	if !u.Active || !differs {
		return
	}
	from := u.Stored.Values.(*Values)
	switch {
	case !slices.Equal(from.Protocols(), v.Protocols()):
		p.Refuse("check: this check would change whether the directors balance UDP; use crm configure edit %s", v.directorID())
	case len(v.Protocols()) > 1 && !strings.Contains(plan.Texts[0], "virtual udp"):
		p.Refuse("this site does not balance UDP yet; run %s without variables first", v.Names().Command("--apply"))
	}
	v.editStatements(&plan.Edit, changes, p.Cluster)
	plan.Warnings = v.Warnings(p.Cluster)
	for _, node := range v.Nodes.List() {
		if m := p.Cluster.Machine(node); v.Scheduler != from.Scheduler && m.Error == "" && !m.Modules[v.schedulerModule()] {
			p.Refuse("the kernel on %s has no module %s; choose another scheduler", node, v.schedulerModule())
		}
	}
	if slices.EqualFunc(v.addressesIn(u.From), v.addressesIn(u.To), slices.Equal) {
		plan.Effect = "The directors reload it and keep forwarding."
	}
	v.planUnpreparedServers(p, u, plan)
}

// addressesIn returns the statements of a site's addresses, which restart if they change.
func (v *Values) addressesIn(s template.Site) [][]string {
	return slices.DeleteFunc(s.Statements("primitive"), func(args []string) bool { return args[0] == v.directorID() })
}

// planUnpreparedServers checks the real servers that are new, or that must accept a new address, and says how to
// prepare them.
func (v *Values) planUnpreparedServers(p *template.Planner, u template.Update, plan *template.UpdatePlan) {
	from := u.Stored.Values.(*Values)
	var unprepared []string
	for _, server := range v.Servers {
		knowsAddress := v.Address == from.Address || v.Forward == NAT
		if slices.Contains(from.Servers, server) && knowsAddress {
			continue
		}
		unprepared = append(unprepared, server.String())
		if v.Forward == Direct && template.NetOf(p.Cluster.Machine(p.Cluster.Here), server).Device == "" {
			p.Refuse("servers: direct routing cannot reach %s; give it an address in a network of the directors", server)
		}
	}
	if unprepared == nil {
		return
	}
	plan.Afterwards = u.To.Afterwards
	instructions := u.To.Afterwards
	if v.Forward == NAT { // the directors' firewall rules name each real server
		instructions += u.To.FirewallAdvice(p.Cluster)
	}
	_, preparation, _ := strings.Cut(strings.TrimSpace(instructions), "\n") // those for the servers follow the first line
	plan.Warnings = append(plan.Warnings, fmt.Sprintf("prepare %s first: a server gets connections as soon as it "+
		"passes its check, and an unprepared one loses them\n%s", plaintext.And(unprepared), preparation))
}

// PlanRemoval implements [template.Values].
func (v *Values) PlanRemoval(p *template.Planner, _ template.RemovalMode) template.Removal {
	return template.Removal{Work: template.Work{Before: p.DeleteResources(), After: p.Forget()}}
}
