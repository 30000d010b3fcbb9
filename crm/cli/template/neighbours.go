package template

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/control/risk"
	"systole/resources/servers"
)

// This file checks that a new site fits with what the cluster has already: its options, its fencing and its other resources.

// options refuses a cluster that would keep other options than the site sets, because a failure would then not go as promised.
func (p *planner) options() {
	for _, pair := range slices.Concat(p.statements("property")...) {
		name, want, _ := strings.Cut(pair, "=")
		_, set := p.cluster.Options.Lookup(name)
		differs := !strings.EqualFold(p.cluster.Options.Text(name), want)
		switch name {
		case "stonith-enabled":
			differs = fmt.Sprint(p.cluster.Options.Fencing()) != want && p.FencingSetup(p.cluster) == nil
		case risk.Waiver:
			differs = !set
		case "two-node-takeover":
			onlySavesTime := p.values["fencing"] != "none" || p.isFurtherSite() && p.cluster.takesOverEverything()
			differs = differs && !onlySavesTime
		case "two-node-tiebreaker":
			continue
		}
		needed := want != "" && differs && (set || p.cluster.Runs)
		risksNoData := name == risk.Waiver || pair == "two-node-takeover=addresses"
		switch {
		case !needed:
		case !set && risksNoData && p.isFurtherSite():
			p.plan.Properties = append(p.plan.Properties, Step{What: "set " + pair + " for the whole cluster", Script: "crm configure property " + pair})
		default:
			p.refuse("the site needs the cluster property %s, but a template does not change the properties of a cluster that is in use; set it yourself: crm configure property %[1]s", pair)
		}
	}
}

// isFurtherSite says that the site is meant to run beside others.
func (p *planner) isFurtherSite() bool {
	return p.template.site != "" || slices.ContainsFunc(p.cluster.sites(), func(key string) bool { return key != p.template.key() })
}

func (p *planner) freeNames() {
	remedy := "rename the existing resource with crm configure rename"
	if p.template.repeats() {
		remedy = "choose another name with name=NAME"
	}
	for _, id := range p.Named("primitive", "group", "clone", "rsc_template") {
		if slices.Contains(p.cluster.Resources, id) {
			p.refuse("the site needs the resource name %s, which is already in use (perhaps by another template); %s", id, remedy)
		}
	}
}

// freeUnits refuses units that the cluster runs already, either as such or through the agents of lamp-pair.
func (p *planner) freeUnits(units []string) {
	for _, unit := range units {
		name := strings.TrimSuffix(unit, ".service")
		if r, managed := p.cluster.Units[name]; managed {
			p.refuse("the cluster already runs %s as the resource %s; delete that resource first, or choose another unit", unit, r.ID)
		}
		if p.template.Name != lampPair && slices.Contains(p.cluster.lampUnits(), name) {
			p.refuse("%s would clash with the server that lamp-pair runs in its place; choose another unit", unit)
		}
	}
}

func (c Cluster) lampUnits() []string {
	answers := c.about(lampPair).lastPrepared().Answers
	switch {
	case answers == "" || c.URL == "":
		return nil
	case strings.Contains(answers, "\nweb=nginx\n"):
		return slices.Concat(servers.Nginx.Units, servers.MySQL.Units)
	}
	return slices.Concat(servers.Apache.Units, servers.MySQL.Units)
}

func (p *planner) fencing() {
	switch way := p.values["fencing"]; {
	case p.values["after_crash"] == "takeover" && p.cluster.Voters > 2:
		p.refuse("after-crash=takeover works only with two voters; with a witness, specify after-crash=fence")
	case p.values["after_crash"] == "wait" && p.cluster.takesOverEverything():
		p.refuse("after-crash=wait contradicts the cluster's two-node-takeover=everything, which holds for all sites; specify after-crash=takeover, or change that property")
	case p.values["fencing_by"] == "setup": // which makes its own checks
	case way == "configured" && !p.cluster.Devices:
		p.refuse("fencing=configured, but the cluster has no fence device; configure one first, or specify bmc=ADDRESS,ADDRESS")
	case way != "configured" && p.cluster.Devices:
		p.refuse("fencing=%s, but the cluster has fence devices; specify fencing=configured, or delete the devices", way)
	case way == "watchdog" && p.cluster.Voters < 3:
		p.refuse("fencing=watchdog needs a third voter, because watchdog fencing works only while a majority of the voters is up; add one with crm cluster join --witness")
	}
}
