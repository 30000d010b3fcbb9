package events

import (
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
)

// This file describes everyday changes by what the user asked for, instead of how the CIB stores them.

// relocation returns the phrases for creating and for deleting the constraint of a move or ban; "" for any other object.
func (o *object) relocation() (createdPhrase, deletedPhrase string) {
	if !model.ByHand(o.Element) { // not a constraint of "crm resource move" or "ban"
		return "", ""
	}
	what, node := o.Get("rsc"), model.NodeOf(o.Element)
	if what == "" || node == "" {
		return "", ""
	}
	if effective.ParseRole(o.Get("role")) == effective.RolePromoted {
		what = "the promoted role of " + what
	}
	until := ""
	for end := range o.Child("rule").Each("date_expression") {
		until = " until " + end.Get("end")
	}
	if strings.HasPrefix(o.ID(), model.BanPrefix) {
		return "banned " + what + " from " + node + until, "cleared the ban of " + what + " from " + node
	}
	return "moved " + what + " to " + node + until, "cleared the move of " + what + " to " + node
}

// commandPhrase describes a setting by the command that sets it, such as "put node a in standby"; "" if there is none.
func (o *object) commandPhrase(name, value string) string {
	isNode, isResource := o.Name() == "node", cib.IsResource(o.Name())
	switch {
	case name == "standby" && isNode, name == "maintenance" && (isNode || isResource):
		return switched(o.displayName(), name, value)
	case name == "maintenance-mode" && o.Name() == "cluster_property_set":
		return switched("the cluster", "maintenance", value)
	case name == "target-role" && isResource && strings.EqualFold(value, "Stopped"):
		return "stopped " + o.displayName()
	case name == "target-role" && isResource && strings.EqualFold(value, "Started"):
		return "started " + o.displayName()
	}
	return ""
}

func switched(what, mode, value string) string {
	if cib.True(value) {
		return "put " + what + " in " + mode
	}
	return "took " + what + " out of " + mode
}
