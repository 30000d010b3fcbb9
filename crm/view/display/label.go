package display

import (
	"slices"
	"strings"

	"systole/crm/control/catalog"
	"systole/crm/status"
	"systole/resources"
)

// This file finds the names by which owners know their resources.

// Label is the address of a virtual IP, or the name of a unit or an init script; "" for other resources.
func Label(ev *status.Evaluator, r *status.Resource) string {
	if !catalog.IsAddress(r) {
		return Unit(r)
	}
	address, valid := catalog.AddressOf(ev, r)
	if !valid {
		return ""
	}
	return address.WithZone("").String()
}

var unitClasses = []resources.Class{resources.ClassSystemd, resources.ClassService, resources.ClassLSB}

// Unit is the name of a resource's unit or init script; "" if it has another kind of agent.
func Unit(r *status.Resource) string {
	if r.Config == nil || !slices.Contains(unitClasses, resources.Class(r.Config.Class)) {
		return ""
	}
	return OneLine(strings.TrimSuffix(r.Config.Type, ".service"))
}
