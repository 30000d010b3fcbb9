package template

import (
	"net/netip"
	"slices"
	"strings"

	"systole/crm/service/inspect"
)

// This file chooses how the template vip checks its server. For a loaded site nothing is found, so that its answers stay the same.

const (
	httpPort  = 80
	httpsPort = 443
)

func checkVariable(find func(Cluster, values) string) Variable {
	return Variable{Name: "check", Default: "auto", kind: serverCheck, asked: never, find: find, follows: "port",
		Meaning: "a page that must return status 200; \"tcp\" tests only the connection, and \"alive\" that the server is not hung; " +
			"\"auto\" is alive for nginx, HAProxy and Apache, and none for other units"}
}

func vipValues(v values) values {
	v = v.with("acceptance", "") // see [Site.AcceptingScript]
	return v.with("checked", checkOf(v["check"], v["service"]))
}

// checkOf returns the check that "auto" stands for.
func checkOf(check, unit string) string {
	switch {
	case check != "auto":
		return check
	case slices.Contains(usualServices, strings.TrimSuffix(unit, ".service")):
		return "alive"
	}
	return "none"
}

func vipNeeds(v values) needs {
	if v["clone"] != "new" {
		return needs{}
	}
	return needs{units: []string{v["service"]}, disabled: []string{v["service"]}}
}

// findClone lets a further address use the unit that another site already runs on both machines.
func findClone(c Cluster, v values) string {
	r := c.Units[strings.TrimSuffix(v["service"], ".service")]
	if v["name"] == "none" || v["runs"] != "both" || r.ID == v["name"]+"-service" {
		return ""
	}
	return r.Clone
}

// avoids says that the server of a new site is running, but not on a port.
func (c Cluster) avoids(v values, port uint16) bool {
	name := strings.TrimSuffix(v["service"], ".service")
	elsewhere := func(m inspect.Machine) bool { return m.Units[name].Active && !slices.Contains(m.Ports[port], name) }
	loaded := v["name"] == "none" && slices.Contains(c.Resources, "service") // a site with a name has always saved its port
	return !loaded && slices.ContainsFunc(c.Machines, elsewhere)
}

func findServerPort(c Cluster, v values) string {
	if c.avoids(v, httpPort) && !c.avoids(v, httpsPort) {
		return "443"
	}
	return ""
}

func findServerCheck(c Cluster, v values) string {
	if v["port"] == "80" && c.avoids(v, httpPort) {
		return "none"
	}
	return ""
}

// Server returns where [Site.Afterwards] claims that a unit answers, and with which check. The address is not valid if it claims no such thing.
func (s Site) Server() (at netip.AddrPort, check string) {
	check = s.values["checked"]
	if check == "none" && s.template.Name == serviceName && s.values["port"] != "none" {
		check = "tcp"
	}
	if check != "" && check != "none" {
		at, _ = netip.ParseAddrPort(host(s.values["address"]) + ":" + s.values["port"])
	}
	return at, check
}

// Assumed returns statements for the resources that the script refers to, and that the cluster has already.
func (s Site) Assumed() string {
	clone := s.values["clone"]
	if clone == "" || clone == "new" {
		return ""
	}
	return "primitive " + clone + "-unit systemd:" + s.values["service"] + " " + s.values.render("unit") + "\nclone " + clone + " " + clone + "-unit\n"
}
