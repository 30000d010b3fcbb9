package keepalived

import (
	"cmp"
	"fmt"
	"strings"

	"systole/crm/setup/importer"
)

// This file handles the virtual devices that keepalived creates for use_vmac and use_ipvlan. They will no longer exist,
// so the result must never name one: the instance's interface takes its place.

// bases maps the name of each virtual device to its underlying interface. If the file gives no name, keepalived makes one from
// the router ID: vrrp.51, or vrrp1.51 if that is taken.
func (s *site) bases() map[string]string {
	prefix := "vrrp"
	if line := section(s.statements).blocks("global_defs").last("vmac_prefix"); line != nil {
		prefix = line.arg(0)
	}
	bases := map[string]string{}
	for _, i := range s.instances {
		if i.vmac == (setting{}) {
			continue
		}
		name := i.vmac.text
		if name == "" || strings.Contains(name, ":") || isAddress(name) { // only a MAC or source address is given
			name = fmt.Sprintf("%s.%d", prefix, i.routerID)
			for n := 1; bases[name] != ""; n++ {
				name = fmt.Sprintf("%s%d.%d", prefix, n, i.routerID)
			}
		}
		bases[name] = i.device.text
	}
	return bases
}

// rebase replaces virtual devices with their interfaces in the addresses, routes and tracks of an instance or sync group.
func (i *instance) rebase(bases map[string]string, report *importer.Report) {
	replace := func(at importer.Place, device *string) {
		if base := bases[*device]; base != "" {
			report.Changed(at, "the interface %s exists only while keepalived runs, so %s is used instead", *device, base)
		}
		*device = cmp.Or(bases[*device], *device)
	}
	for n := range i.addresses {
		replace(i.addresses[n].at, &i.addresses[n].device)
	}
	for n := range i.routes {
		replace(i.routes[n].at, &i.routes[n].device)
	}
	for n, t := range i.tracks {
		if t.kind == linkTrack {
			replace(t.at, &i.tracks[n].name)
		}
	}
}
