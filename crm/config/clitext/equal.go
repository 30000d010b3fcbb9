package clitext

import (
	"slices"
	"strings"

	"systole/crm/config/cib"
)

// This file compares objects by their meaning. The printer uses it to check that its text means the same as the CIB. So
// Equivalent must never return true if there is any difference for the cluster.

// isAnonymous reports whether elements with this tag have ids that nothing refers to.
func isAnonymous(tag string) bool {
	switch tag {
	case "expression", "date_expression", "duration", "date_spec", "resource_set", "acl_permission", "fencing-level", "attribute":
		return true
	}
	return false
}

// spelledDefaults has the default values of some attributes. An attribute with this value means the same as none (see the
// RELAX NG schema and Pacemaker's documentation).
var spelledDefaults = map[string]string{
	"rule boolean-op":           "and",
	"resource_set sequential":   "true",
	"resource_set require-all":  "true",
	"date_expression operation": "in_range",
}

// Equivalent reports whether two elements mean the same. It ignores the order of attributes, the order of elements with
// different tags, written defaults, and ids that nothing refers to.
func Equivalent(a, b *cib.Element) bool {
	if a == b {
		return true
	}
	if a == nil || b == nil || a.Name() != b.Name() {
		return false
	}
	if a.Name() == "#comment" {
		return commentText(a) == commentText(b)
	}
	if a.Text() != b.Text() || !slices.Equal(significantAttrs(a), significantAttrs(b)) || len(a.Children()) != len(b.Children()) {
		return false
	}
	return slices.EqualFunc(byTag(a), byTag(b), Equivalent)
}

// significantAttrs returns the attributes that matter for Equivalent, sorted.
func significantAttrs(e *cib.Element) []cib.Attr {
	out := []cib.Attr{}
	for _, a := range e.Attrs() {
		if a.Name == "id" && isAnonymous(e.Name()) {
			continue
		}
		if d, ok := spelledDefaults[e.Name()+" "+a.Name]; ok && d == a.Value {
			continue
		}
		out = append(out, a)
	}
	_, isRef := e.Lookup("id-ref")
	hasScore := e.Get("score") != "" || e.Get("score-attribute") != ""
	if e.Name() == "rule" && !isRef && !hasScore { // the parser gives such a rule the score INFINITY
		out = append(out, cib.Attr{Name: "score", Value: "INFINITY"})
	}
	slices.SortFunc(out, func(x, y cib.Attr) int { return strings.Compare(x.Name, y.Name) })
	return out
}

// byTag sorts the children by tag, keeping the order of equal tags.
func byTag(e *cib.Element) []*cib.Element {
	out := slices.Clone(e.Children())
	slices.SortStableFunc(out, func(x, y *cib.Element) int { return strings.Compare(x.Name(), y.Name()) })
	return out
}

func commentText(e *cib.Element) string {
	return strings.TrimSpace(strings.TrimLeft(strings.TrimSpace(e.Text()), "#"))
}
