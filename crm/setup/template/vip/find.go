package vip

import (
	"fmt"
	"slices"

	"systole/agents/support/check"
	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
	"systole/resources/servers"
)

// This file detects the variables service, clone, port, check and follow. For a site that is already in the CIB, detection must
// not yield other values than the site was set up with.

const (
	httpPort    = 80
	httpsPort   = 443
	patroniPort = 8008
)

func (v *Values) Questions(template.Cluster) inspect.Questions {
	q := inspect.Questions{
		Units: slices.Concat(servers.Units(servers.Web), servers.Units(servers.DNS)),
		Ports: []uint16{httpPort, httpsPort, template.DNSPort},
		// The check is detected from their sites, and the first inspection comes before the unit is known.
		Services: template.Proxies(),
	}
	if v.Unit != "" {
		q.Services = template.Union(q.Services, []string{template.UnitName(v.Unit)})
	}
	return q
}

// finder has the Find functions of the variables.
type finder struct {
	*Values
	c template.Cluster
}

// unit returns the only web server that is running, or else the only one that is installed, or "".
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

// clone returns another site's clone that already runs the unit, so that a second virtual IP can share it.
func (f finder) clone() string {
	r := f.c.Units[template.UnitName(f.Unit)]
	if f.Name == "" || f.Runs != OnBoth || r.ID == f.Names().ID(catalog.Server) {
		return ""
	}
	return r.Clone
}

// missesPort reports whether a new site's unit is running without listening on a port. Without a unit, it reports
// whether nothing listens there on any machine.
func (f finder) missesPort(port uint16) bool {
	if f.Unit == "" {
		return !f.c.Any(func(m inspect.Machine) bool { return len(m.Ports[port]) > 0 })
	}
	name := template.UnitName(f.Unit)
	elsewhere := func(m inspect.Machine) bool { return m.Units[name].Active && !slices.Contains(m.Ports[port], name) }
	return f.mayDetectPort() && f.c.Any(elsewhere)
}

// mayDetectPort reports whether the port may be detected. It is false for an unnamed site that is already in the CIB, whose saved
// answers may be from a release without port=. A named site has always saved its port.
func (f finder) mayDetectPort() bool { return f.Name != "" || !f.c.Has(f.Names().ID(catalog.Server)) }

// servesDNS reports whether a new site's unit acts as a DNS server. A known DNS unit does not count if it is running while
// nothing but systemd-resolved listens on port 53, as with a dnsmasq that only serves DHCP.
func (f finder) servesDNS() bool {
	lacksPort := func(m inspect.Machine) bool {
		programs := template.Without(m.Ports[template.DNSPort], []string{"systemd-resolve"})
		return m.Units[template.UnitName(f.Unit)].Active && len(programs) == 0
	}
	return f.mayDetectPort() && template.IsDNSServer(f.Unit) && !f.c.Any(lacksPort)
}

// inferPort derives the client port from the check: PostgreSQL's for a Patroni check, the check's own port for a server
// without a unit, and otherwise [template.UsualPort].
func (f finder) inferPort(answers form.Answers) string {
	given := answers[template.CheckVariable]
	switch spec := template.Check(given).Spec(); {
	case spec.Port == 0: // the check has no port of its own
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
	if f.c.Has(f.Names().ID(catalog.VIP)) {
		return ""
	}
	return string(f.c.CheckOfUnknownPort(f.Unit, f.Port))
}

func (f finder) follow() string {
	if isPrimaryCheck(string(f.Check)) {
		return string(Primary)
	}
	return string(AnyServer)
}
