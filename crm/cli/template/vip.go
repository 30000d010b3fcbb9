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

// vipValues adds the check that "auto" stands for.
func vipValues(v values) values {
	v = v.with("acceptance", "") // see [Site.AcceptingScript]
	switch {
	case v["check"] != "auto":
		return v.with("checked", v["check"])
	case slices.Contains(usualServices, strings.TrimSuffix(v["service"], ".service")):
		return v.with("checked", "alive")
	}
	return v.with("checked", "none")
}

// avoids says that the server of a new site is running, but not on a port.
func (c Cluster) avoids(v values, port uint16) bool {
	name := strings.TrimSuffix(v["service"], ".service")
	elsewhere := func(m inspect.Machine) bool { return m.Units[name].Active && !slices.Contains(m.Ports[port], name) }
	return !slices.Contains(c.Resources, "service") && slices.ContainsFunc(c.Machines, elsewhere)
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
	if check != "" && check != "none" {
		at, _ = netip.ParseAddrPort(host(s.values["address"]) + ":" + s.values["port"])
	}
	return at, check
}
