package template

import (
	"cmp"
	"fmt"
	"path"

	"systole/crm/control/risk"
	"systole/crm/service/inspect"
)

// This file has the advice about machines on which a site can run, but perhaps not as its owner expects.

// Warnings are what a person should know before the site is loaded.
func (s Site) Warnings(c Cluster) (warnings []string) {
	warn := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	address := s.values["address"]
	for _, node := range s.Nodes {
		m, _ := c.machine(node)
		nic := netOf(m, address).Device
		if nic == "" {
			nic = s.values["interface"]
			warn("%s is outside the subnets of %s on %s; check it for a typo, because clients reach it only if it is routed there", address, nic, node)
		}
		if file, ok := m.Networkd[nic]; ok {
			warn("systemd-networkd on %s removes the virtual IP whenever it reconfigures %s; to prevent that, set KeepConfiguration=static "+
				"under [Network] in /etc/systemd/network/%s.d/keep.conf, and run networkctl reload", node, nic, path.Base(file))
		}
	}
	if unit := s.SeparateDatabase(); unit != "" {
		warn("%s is a database, and each machine has its own data, so after a failover clients do not see what they wrote before; "+
			"crm health warns until you accept that, at the prompt or with: crm resource meta %sservice set %s true; "+
			"to fail over with the data, use crm template service", unit, s.values["prefix"], risk.AcceptSeparate)
	}
	chosen := s.values["tiebreaker"]
	if chosen != s.tiebreaker(c) {
		warn("tiebreaker=%s has no effect, because the cluster keeps its options; set the property two-node-tiebreaker yourself", chosen)
	}
	return append(warnings, s.serviceWarnings(c)...)
}

// SeparateDatabase is the site's unit if that is a database, whose data the site does not copy; otherwise "".
func (s Site) SeparateDatabase() string {
	if s.values["clone"] != "new" || !risk.IsDatabase(s.values["service"]) {
		return ""
	}
	return s.values["service"]
}

// AcceptingScript is [Site.Script] for a person who has accepted the [Site.SeparateDatabase].
func (s Site) AcceptingScript() string {
	return s.values.with("acceptance", " "+risk.AcceptSeparate+"=true").render(s.template.Name + ".crm")
}

// tiebreaker is the one that the cluster will have when the site is loaded, or "none".
func (s Site) tiebreaker(c Cluster) string {
	own, set := c.Options.Lookup("two-node-tiebreaker")
	if set || c.Runs {
		return cmp.Or(own, "none")
	}
	return s.values["tiebreaker"]
}

// moduleRemedy says where a machine gets a kernel module that it lacks.
func moduleRemedy(m inspect.Machine) string {
	if m.Distribution == "ubuntu" {
		return "run apt install linux-modules-extra-$(uname -r) there, and do the same for each new kernel"
	}
	return "install a kernel that has it (Debian's cloud kernels have fewer modules)"
}
