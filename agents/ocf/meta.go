package ocf

import (
	"cmp"
	"maps"
	"strconv"
	"strings"

	"systole/resources"
)

// metaVariables returns the CRM_meta_* variables of an operation, by their names without that prefix.
func metaVariables(op resources.Op) map[string]string {
	vars := map[string]string{}
	maps.Copy(vars, op.Meta)
	timeout := cmp.Or(op.Timeout, resources.DefaultTimeout)
	vars["timeout"] = strconv.FormatInt(timeout.Milliseconds(), 10)
	// Agents recognise a probe by the absence of an interval.
	delete(vars, "interval")
	delete(vars, "name")
	if op.Interval > 0 {
		vars["interval"] = strconv.FormatInt(op.Interval.Milliseconds(), 10)
		vars["name"] = string(op.Action)
	}
	if vars["on_node"] == "" && op.Node != "" {
		vars["on_node"] = op.Node
	}
	setBoth(vars, "promoted_max", "master_max")
	setBoth(vars, "promoted_node_max", "master_node_max")
	addNotifyVariables(op, vars)
	return vars
}

// notifyLists are the lists of instances that the agent of a clone with notify=true gets. Two also have a legacy name.
var notifyLists = []struct{ name, legacyName string }{
	{"start", ""}, {"stop", ""}, {"promote", ""}, {"demote", ""}, {"active", ""}, {"inactive", ""},
	{"promoted", "master"}, {"unpromoted", "slave"},
}

// addNotifyVariables completes the notify_* variables: it sets both names of a list, and an empty list to one space,
// because agents treat an empty variable as unset.
func addNotifyVariables(op resources.Op, vars map[string]string) {
	notify := op.Action == resources.ActionNotify
	for name := range vars {
		notify = notify || strings.HasPrefix(name, "notify_")
	}
	if !notify {
		return
	}
	for _, l := range notifyLists {
		for _, part := range []string{"_resource", "_uname"} {
			if l.name == "inactive" && part == "_uname" {
				continue // what is not active has no node
			}
			name := "notify_" + l.name + part
			if l.legacyName != "" {
				setBoth(vars, name, "notify_"+l.legacyName+part)
			}
			if strings.TrimSpace(vars[name]) == "" {
				vars[name] = " "
			}
			if l.legacyName != "" {
				setBoth(vars, name, "notify_"+l.legacyName+part)
			}
		}
	}
	for _, name := range []string{"notify_all_uname", "notify_available_uname"} {
		vars[name] = cmp.Or(vars[name], " ")
	}
}

// setBoth copies the value of a to b, or that of b to a if a is empty.
func setBoth(vars map[string]string, a, b string) {
	switch {
	case vars[a] == "" && vars[b] != "":
		vars[a] = vars[b]
	case vars[a] != "":
		vars[b] = vars[a]
	}
}
