package catalog

import (
	"slices"

	"systole/crm/config/cib"
	"systole/resources"
)

// This file finds the node attributes by which location rules place a resource.

// PlacingAttributes returns the names of the node attributes that the location rules of a resource test.
func PlacingAttributes(root *cib.Element, resource string) (names []string) {
	for location := range root.Path("configuration", "constraints").Each("rsc_location") {
		if location.Get("rsc") != resource {
			continue
		}
		for rule := range location.Each("rule") {
			for expression := range rule.Each("expression") {
				names = append(names, expression.Get("attribute"))
			}
		}
	}
	return names
}

// IsShunned reports whether a check that places a resource does not pass on a node. attribute reads that node's attributes.
func IsShunned(root *cib.Element, resource string, attribute func(name string) string) bool {
	return slices.ContainsFunc(PlacingAttributes(root, resource), func(name string) bool { return resources.Standing(attribute(name)).IsBad() })
}
