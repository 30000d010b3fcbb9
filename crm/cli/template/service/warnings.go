package service

import (
	"fmt"
	"maps"
	"slices"

	"systole/crm/cli/template"
	"systole/resources/servers"
)

// Warnings name data that would stay behind, and servers that clients could not reach.
func (v *Values) Warnings(c template.Cluster) (warnings []string) {
	warn := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	source, dirs := v.sourceIn(c), v.Mounted()
	failsOver := func(path string) bool { return overlapsAny(path, dirs) }
	for _, service := range v.servicesOn(source) {
		server, _ := servers.Lookup(service.Name)
		if usual := slices.Concat(service.State, server.Data); usual != nil && !slices.ContainsFunc(usual, failsOver) {
			warn("%s usually keeps data in %s, which would not fail over; "+
				"if it does so here, add that directory to dirs=", service.Name, usual[0])
		}
	}
	own := template.NetOf(source, v.Address).Address.Addr()
	warnings = append(warnings, v.unreachable(v.servicesOn(source), own)...)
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
