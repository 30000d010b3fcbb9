package vip

import (
	"fmt"
	"slices"

	"systole/agents/check"
	"systole/crm/cli/template"
	"systole/crm/cli/template/form"
	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/resources/servers"
)

// This file finds the server, and how to check it. For a loaded site no check is found, so that its answers stay.

const (
	httpPort  = 80
	httpsPort = 443
	// patroniPort is the usual one of Patroni's API.
	patroniPort = 8008
)

// Questions implements [template.Values].
func (v *Values) Questions(template.Cluster) inspect.Questions {
	return inspect.Questions{
		Units: slices.Concat(servers.Units(servers.Web), servers.Units(servers.DNS)),
		Ports: []uint16{httpPort, httpsPort, template.DNSPort},
	}
}

// finder has the Find functions of the variables.
type finder struct {
	*Values
	c template.Cluster
}

// unit takes the one that runs, or else the one that is installed.
func (f finder) unit() string {
	runs := func(name string) bool {
		return f.c.Any(func(m inspect.Machine) bool { return m.Units[name].Active })
	}
	isInstalled := func(name string) bool {
		return f.c.Any(func(m inspect.Machine) bool { _, has := m.Units[name]; return has })
	}
	if name := template.Single(servers.Units(servers.Web), runs); name != "" {
		return name
	}
	return template.Single(servers.Units(servers.Web), isInstalled)
}

// clone lets a further address use the unit that another site already runs on both machines.
func (f finder) clone() string {
	r := f.c.Units[template.UnitName(f.Unit)]
	if f.Name == "" || f.Runs != OnBoth || r.ID == f.Names().ID(catalog.Server) {
		return ""
	}
	return r.Clone
}

// missesPort says that the server of a new site is running, but not on a port.
func (f finder) missesPort(port uint16) bool {
	if f.Unit == "" {
		return !f.c.Any(func(m inspect.Machine) bool { return len(m.Ports[port]) > 0 })
	}
	name := template.UnitName(f.Unit)
	elsewhere := func(m inspect.Machine) bool { return m.Units[name].Active && !slices.Contains(m.Ports[port], name) }
	return f.isNew() && f.c.Any(elsewhere)
}

// isNew is also true of a site with a name, which has always saved its port.
func (f finder) isNew() bool { return f.Name != "" || !f.c.Has(f.Names().ID(catalog.Server)) }

// servesDNS is false for a server that runs without its port, as dnsmasq does if it only serves DHCP.
func (f finder) servesDNS() bool {
	lacksPort := func(m inspect.Machine) bool {
		programs := template.Without(m.Ports[template.DNSPort], []string{"systemd-resolve"})
		return m.Units[template.UnitName(f.Unit)].Active && len(programs) == 0
	}
	return f.isNew() && template.IsDNSServer(f.Unit) && !f.c.Any(lacksPort)
}

// inferPort knows that the clients of Patroni connect to PostgreSQL. Of a server without a unit, nothing is known but
// the port of its check.
func (f finder) inferPort(answers form.Answers) string {
	given := answers[template.CheckVariable]
	switch spec := template.Check(given).Spec(); {
	case spec.Port == 0:
	case isPrimaryCheck(given):
		return fmt.Sprint(check.PgSQL.WellKnownPort())
	case f.Unit == "" && spec.AsksTarget():
		return fmt.Sprint(spec.Port)
	}
	return template.UsualPort(answers)
}

func (f finder) port() string {
	if f.servesDNS() {
		return fmt.Sprint(template.DNSPort)
	}
	if f.missesPort(httpPort) && !f.missesPort(httpsPort) {
		return fmt.Sprint(httpsPort)
	}
	return ""
}

func (f finder) check() string {
	if f.Port == template.DNSPort && f.servesDNS() {
		return string(template.AliveCheck)
	}
	if f.Port == httpPort && f.missesPort(httpPort) {
		return string(template.NoCheck)
	}
	return ""
}

func (f finder) follow() string {
	if isPrimaryCheck(string(f.Check)) {
		return string(Primary)
	}
	return string(AnyServer)
}
