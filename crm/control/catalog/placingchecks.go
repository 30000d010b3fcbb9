package catalog

import (
	"slices"

	"systole/crm/config/cib"
	"systole/resources"
)

// This file finds out whether a health check keeps a resource off a node. A check stores its result in a node
// attribute, and a location rule of the resource tests that attribute.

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

// FailsPlacingCheck reports whether a node does not pass one of the checks that the location rules of a resource test.
// attribute reads that node's attributes.
func FailsPlacingCheck(root *cib.Element, resource string, attribute func(name string) string) bool {
	failsCheck := func(name string) bool { return resources.Standing(attribute(name)).IsBad() }
	return slices.ContainsFunc(PlacingAttributes(root, resource), failsCheck)
}
