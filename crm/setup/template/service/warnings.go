package service

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"systole/crm/service/inspect"
	"systole/crm/setup/template"
)

// Warnings implements [template.Values]. It names data that would stay behind, and servers that clients could not reach.
func (v *Values) Warnings(c template.Cluster) (warnings []string) {
	warn := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	source, dirs := v.dataSource(c), v.Mounted()
	warnings = slices.Concat(v.dataWarnings(source), v.unsettledJobs(c, anyJob), v.accountWarnings(c))
	own := template.NetOf(source, v.Address).Address.Addr()
	warnings = append(warnings, v.listenWarnings(v.servicesOn(source), own)...)
	for _, dir := range dirs {
		links := source.Dirs[dir].Links
		for _, link := range slices.Sorted(maps.Keys(links)) {
			if target := links[link]; !withinAny(target, dirs) && !within(target, "/usr") {
				warn("%s leads to %s, which would not fail over; if that holds data, add it to dirs=", link, target)
			}
		}
	}
	if v.Exports == nil {
		return warnings
	}
	for _, node := range v.Nodes.List() {
		for _, dir := range template.Without(template.Union(c.Machine(node).Exports), v.Exports) {
			warn("%s will no longer export %s, which is not in exports=", node, dir)
		}
	}
	return warnings
}

// clientPort returns the first port that is not on loopback, or else the first. listens must not be empty.
func clientPort(listens []netip.AddrPort) uint16 {
	public := slices.IndexFunc(listens, func(at netip.AddrPort) bool { return !at.Addr().IsLoopback() })
	return listens[max(0, public)].Port()
}

// listenWarnings warns if no unit would listen at the virtual IP. own is the machine's address in the same subnet. A
// server that binds both own and loopback, and watches for new addresses, is assumed to bind the virtual IP too.
func (v *Values) listenWarnings(units []inspect.Service, own netip.Addr) []string {
	var listens []netip.AddrPort
	for _, unit := range units {
		for _, at := range unit.Listens {
			bindsOwnAndLoopback := at.Addr() == own && slices.ContainsFunc(unit.Listens, func(other netip.AddrPort) bool {
				return other.Addr().IsLoopback() && other.Port() == at.Port()
			})
			willBindVIP := bindsOwnAndLoopback && unit.FollowsAddresses
			if at.Addr().IsUnspecified() || at.Addr() == v.Address || willBindVIP {
				return nil
			}
			listens = append(listens, at)
		}
	}
	if listens == nil {
		return nil
	}
	return []string{fmt.Sprintf("the service listens on %s, so clients cannot reach it at %s; "+
		"make it listen on all addresses", listens[0], v.Address)}
}
