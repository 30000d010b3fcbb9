package verify

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/rules"
)

// This file warns of rules that cannot be read, or can never match. They are never errors, because existing configurations
// contain them.

// rules checks all rules below e. owner is the object to name in a finding.
func (c *checker) rules(e, owner *cib.Element) {
	if e.ID() != "" && (owner == nil || cib.IsResource(e.Name())) {
		owner = e
	}
	if e.Name() == "rule" {
		c.rule(e, cmp.Or(owner, e))
		return
	}
	for _, child := range e.Children() {
		c.rules(child, owner)
	}
}

func (c *checker) rule(rule, owner *cib.Element) {
	f := Finding{Severity: cib.Warning, Object: cmp.Or(owner.Get("uname"), owner.ID()), Rank: AboutRules}
	for _, err := range rules.Check(rule) {
		c.addFinding(f, "a rule cannot be read: %v", err)
	}
	for _, err := range rules.Ignored(rule) {
		c.addFinding(f, "%v", err)
	}
	for _, err := range rules.Futile(rule, c.view.Now) {
		c.addFinding(f, "a rule can never match: %v", err)
	}
	for e := range cib.All(rule) {
		if owner.Name() == "rsc_location" && c.namesUnknownNode(e) {
			c.addFinding(f, "a rule cannot match: there is no node %s; check the name, unless that node has yet to join", e.Get("value"))
		}
	}
}

// namesUnknownNode reports whether e compares #uname with a name that no node has. It is false with fewer than two
// nodes, because such a cluster is still being set up.
func (c *checker) namesUnknownNode(e *cib.Element) bool {
	comparesName := e.Get("attribute") == "#uname" && e.Get("operation") == "eq" && e.Get("value-source") == ""
	if !comparesName || len(c.nodes) < 2 {
		return false
	}
	return !slices.ContainsFunc(slices.Collect(maps.Keys(c.nodes)), func(node string) bool { return strings.EqualFold(node, e.Get("value")) })
}
