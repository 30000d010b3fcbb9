package template

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"systole/crm/service/inspect"
	"systole/resources/servers"
)

// This file reads a service from the machine that has it now: its real units, its data, and what would not survive a failover.

// source is the machine that has a site's data.
func (c Cluster) source(v values) inspect.Machine {
	service := Template{Name: serviceName, site: v["name"]}
	if i := slices.IndexFunc(c.Machines, service.isActive); i >= 0 {
		return c.Machines[i]
	}
	if m, found := c.machine(v["from"]); found {
		return m
	}
	m, _ := c.machine(v["nodes_1"])
	return m
}

// servicesOn are the real units, each once. One that the machine lacks stays as it was named, for the plan to refuse.
func servicesOn(m inspect.Machine, v values) (all []inspect.Service) {
	for _, unit := range items(v["units"]) {
		real, found := m.Services[unit]
		if !found {
			real = []inspect.Service{{Name: unit}}
		}
		for _, s := range real {
			if !slices.ContainsFunc(all, func(earlier inspect.Service) bool { return earlier.Name == s.Name }) {
				all = append(all, s)
			}
		}
	}
	return all
}

func findNoUnits(_ Cluster, v values) string {
	if v["exports_any"] == "yes" {
		return "none"
	}
	return ""
}

// usualData are the directories in which well-known databases keep their data.
func usualData() (dirs []string) {
	for _, unit := range servers.Units(servers.Database) {
		server, _ := servers.Lookup(unit)
		dirs = append(dirs, server.Data...)
	}
	return sortedSet(dirs)
}

// findDirs knows only databases. Other servers, such as Samba, also serve directories that their owner has chosen.
func findDirs(c Cluster, v values) string {
	exists := func(dir string) bool {
		return slices.ContainsFunc(c.Machines, func(m inspect.Machine) bool { return first([]string{dir}, m.Files) != "" })
	}
	var dirs []string
	for _, unit := range items(v["units"]) {
		server, _ := servers.Lookup(unit)
		dir := single(server.Data, exists)
		if dir == "" || server.Kind != servers.Database {
			return ""
		}
		dirs = append(dirs, dir)
	}
	return cmp.Or(strings.Join(sortedSet(dirs), ","), "none")
}

// dataOn adds up some directories.
func dataOn(m inspect.Machine, dirs []string) (sum inspect.Dir) {
	for _, dir := range dirs {
		sum.Files += m.Dirs[dir].Files
		sum.Bytes += m.Dirs[dir].Bytes
		sum.Partial = sum.Partial || m.Dirs[dir].Partial
	}
	return sum
}

// countOn is how many of some directories exist.
func countOn(m inspect.Machine, dirs []string) (n int) {
	for _, dir := range dirs {
		if _, exists := m.Dirs[dir]; exists {
			n++
		}
	}
	return n
}

// findSource takes the machine on which the command was typed, unless the other has more data. A person must then choose, unless this one has none.
func findSource(c Cluster, v values) string {
	here, _ := c.machine(v["nodes_1"])
	peer, _ := c.machine(v["nodes_2"])
	if peer.Node == c.Here {
		here, peer = peer, here
	}
	return likelySource(here, peer, v.directories())
}

// likelySource compares some directories. It returns "" if a person must choose.
func likelySource(here, peer inspect.Machine, dirs []string) string {
	const noise = 256 // such as a PID file, in bytes
	ours, theirs := dataOn(here, dirs), dataOn(peer, dirs)
	switch {
	case ours.Files == 0 && (theirs.Files > 0 || countOn(here, dirs) < countOn(peer, dirs)):
		return peer.Node
	case theirs.Partial || theirs.Bytes > ours.Bytes+noise:
		return ""
	}
	return here.Node
}

func findMembers(c Cluster, v values) string {
	var members []string
	for _, s := range servicesOn(c.source(v), v) {
		members = append(members, strings.TrimSuffix(s.Name+"/"+s.Umbrella, "/"))
	}
	return strings.Join(members, ",")
}

// findClients never widens an export that exists.
func findClients(c Cluster, v values) string {
	source := c.source(v)
	network := netOf(source, v["address"]).Address
	if !network.IsValid() || source.Exports != nil {
		return ""
	}
	return network.Masked().String()
}

func findServicePort(c Cluster, v values) string {
	all := servicesOn(c.source(v), v)
	if all == nil {
		return nfsPort
	}
	if listens := all[len(all)-1].Listens; listens != nil {
		return fmt.Sprint(listens[0].Port())
	}
	return ""
}

func amount(d inspect.Dir) string {
	size := fmt.Sprintf("%d KiB", (d.Bytes+1023)>>10)
	if d.Bytes >= 1<<20 {
		size = fmt.Sprintf("%.1f MiB", float64(d.Bytes)/(1<<20))
	}
	switch {
	case d.Partial:
		return "more than " + size
	case d.Files == 0:
		return "no files"
	}
	return size
}

// serviceWarnings name data that would stay behind, and servers that clients could not reach.
func (s Site) serviceWarnings(c Cluster) (warnings []string) {
	warn := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	source, dirs := c.source(s.values), s.values.directories()
	overlaps := func(path string) bool {
		return slices.ContainsFunc(dirs, func(dir string) bool { return within(dir, path) || within(path, dir) })
	}
	var listens []netip.AddrPort
	for _, service := range servicesOn(source, s.values) {
		server, _ := servers.Lookup(service.Name)
		if usual := slices.Concat(service.State, server.Data); usual != nil && !slices.ContainsFunc(usual, overlaps) {
			warn("%s usually keeps data in %s, which would not fail over; if it does so here, add that directory to dirs=", service.Name, usual[0])
		}
		listens = append(listens, service.Listens...)
	}
	reachable := func(at netip.AddrPort) bool {
		return at.Addr().IsUnspecified() || at.Addr().String() == s.values["address"]
	}
	if listens != nil && !slices.ContainsFunc(listens, reachable) {
		warn("the service listens on %s, so clients cannot reach it at %s; make it listen on all addresses", listens[0], s.values["address"])
	}
	for _, dir := range dirs {
		links := source.Dirs[dir].Links
		for _, link := range slices.Sorted(maps.Keys(links)) {
			if target := links[link]; !withinAny(target, dirs) && !within(target, "/usr") {
				warn("%s leads to %s, which would not fail over; if that holds data, add it to dirs=", link, target)
			}
		}
	}
	exports := items(s.values["exports"])
	for _, m := range c.Machines {
		for _, dir := range sortedSet(m.Exports) {
			if exports != nil && slices.Contains(s.Nodes, m.Node) && !slices.Contains(exports, dir) {
				warn("%s will no longer export %s, which is not in exports=", m.Node, dir)
			}
		}
	}
	return warnings
}
