package cib

import (
	"slices"
	"strings"
)

// optionCheck returns the function that checks the value of a known cluster option or meta-attribute, or nil for other names. The
// function returns what is wrong, or "". The schema allows any text, so a bad value is only a warning, and the default is used.
// Source: Pacemaker Explained, "Cluster Options" and "Resource Meta-Attributes".
func optionCheck(name string) func(string) string {
	switch name {
	case "stonith-enabled", "symmetric-cluster", "maintenance-mode", "stop-all-resources", "stop-orphan-resources", "stop-orphan-actions",
		"start-failure-is-fatal", "startup-fencing", "enable-acl", "concurrent-fencing", "remove-after-stop", "shutdown-lock":
		return valueKinds["truth"]
	case "stonith-timeout", "cluster-delay", "dc-deadtime", "cluster-recheck-interval", "election-timeout", "shutdown-escalation":
		return valueKinds["interval"]
	case "node-health-base":
		return valueKinds["score"]
	case "no-quorum-policy":
		return func(text string) string {
			return oneOf("stop", "freeze", "ignore", "demote", "suicide", "fence")(strings.ToLower(text))
		}
	case "stonith-action":
		return oneOf("reboot", "off", "poweroff")
	case "placement-strategy":
		return oneOf("default", "utilization", "minimal", "balanced")
	case "node-health-strategy":
		return oneOf("none", "migrate-on-red", "only-green", "progressive", "custom")
	case "fence-reaction":
		return oneOf("stop", "panic")
	}
	switch name { // meta-attributes
	case "is-managed", "maintenance", "allow-migrate", "globally-unique", "interleave", "ordered", "notify", "promotable":
		return valueKinds["truth"]
	case "resource-stickiness", "migration-threshold", "priority":
		return valueKinds["score"]
	case "clone-max", "clone-node-max", "promoted-max", "promoted-node-max", "master-max", "master-node-max":
		return valueKinds["count"]
	case "failure-timeout", "failure-retry", "max-start-time":
		return valueKinds["interval"]
	case "target-role":
		return anyRole
	case "multiple-active":
		return oneOf("block", "stop_only", "stop_start", "stop_unexpected")
	case "requires":
		return oneOf("nothing", "quorum", "fencing", "unfencing")
	}
	return nil
}

// nvpair validates an <nvpair>, and its value if it is a known option or meta-attribute. Agents' parameters are not checked.
func (v *validator) nvpair(at Path, e *Element) {
	_, hasID := e.Lookup("id")
	_, hasRef := e.Lookup("id-ref")
	_, hasName := e.Lookup("name")
	switch {
	case hasID == hasRef:
		v.add(Error, at, "<nvpair> needs either an id or an id-ref")
	case hasID && !hasName:
		v.add(Error, at, "<nvpair> has no name")
	}
	check := optionCheck(e.Get("name"))
	value, hasValue := e.Lookup("value")
	if check == nil || !hasValue {
		return
	}
	parentPath := slices.Concat(v.under, at[:len(at)-1])
	parentTag := parentPath.In(v.root).name
	if parentTag != "cluster_property_set" && parentTag != "meta_attributes" {
		return
	}
	if problem := check(value); problem != "" {
		v.add(Warning, at, "%s=%q is not valid, so the default is used: %s", e.Get("name"), value, problem)
	} else if e.Get("name") == "clone-max" {
		v.cloneMax(at, value)
	}
}
