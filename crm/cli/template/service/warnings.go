package service

import (
	"fmt"
	"maps"
	"slices"

	"systole/crm/cli/template"
)

// Warnings name data that would stay behind, and servers that clients could not reach.
func (v *Values) Warnings(c template.Cluster) (warnings []string) {
	warn := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	source, dirs := v.dataSource(c), v.Mounted()
	warnings = v.dataWarnings(source)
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
