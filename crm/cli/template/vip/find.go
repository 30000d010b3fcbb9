package vip

import (
	"fmt"
	"slices"

	"systole/crm/cli/template"
	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/resources/servers"
)

// This file finds the server, and how to check it. For a loaded site no check is found, so that its answers stay.

const (
	httpPort  = 80
	httpsPort = 443
)

// Questions implements [template.Values].
func (v *Values) Questions(template.Cluster) inspect.Questions {
	return inspect.Questions{Units: servers.Units(servers.Web), Ports: []uint16{httpPort, httpsPort}}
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

// avoids says that the server of a new site is running, but not on a port.
func (f finder) avoids(port uint16) bool {
	name := template.UnitName(f.Unit)
	elsewhere := func(m inspect.Machine) bool { return m.Units[name].Active && !slices.Contains(m.Ports[port], name) }
	loaded := f.Name == "" && f.c.Has(f.Names().ID(catalog.Server)) // a site with a name has always saved its port
	return !loaded && f.c.Any(elsewhere)
}

func (f finder) port() string {
	if f.avoids(httpPort) && !f.avoids(httpsPort) {
		return fmt.Sprint(httpsPort)
	}
	return ""
}

func (f finder) check() string {
	if f.Port == httpPort && f.avoids(httpPort) {
		return string(template.NoCheck)
	}
	return ""
}
