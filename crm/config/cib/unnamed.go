package cib

import (
	"slices"

	"systole/crm/api/exit"
)

// Operations match an element without an id to the first one with its tag. That cannot change, because running clusters
// replay operations from their logs. Clients use this file to refuse an operation that might change the wrong element.

// CheckTargets returns an error with [exit.NoSuch] if a modify or a replace would write an element without an id over an element
// of root that it does not identify. Other errors are left to the operation itself.
func (op Op) CheckTargets(root *Element) error {
	if op.Kind != OpModify && (op.Kind != OpReplace || op.XPath != "") {
		return nil
	}
	root, at, data, err := op.target(root)
	if err != nil {
		return nil
	}
	if op.Kind == OpReplace { // only the outermost element is matched
		data = data.WithChildren()
	}
	scopes, located := []*Element{at.In(root)}, false
	if op.XPath != "" {
		scopes, _ = Select(root, op.XPath)
		located = len(scopes) == 1 && scopes[0].name == data.name
	}
	var candidates []*Element
	for _, scope := range scopes {
		candidates = slices.AppendSeq(candidates, All(scope))
	}
	if located {
		candidates = scopes
	}
	return checkTarget(data, candidates, located)
}

// checkTarget returns an error if data, or a descendant, has no id and may not mean the element that it would be matched to: the
// first candidate with its tag. located is true if an id or an XPath has already narrowed the candidates to one object.
func checkTarget(data *Element, candidates []*Element, located bool) error {
	matching := slices.DeleteFunc(slices.Clone(candidates), func(e *Element) bool { return !sameKey(e, data) })
	if len(matching) == 0 || data.name == commentName || isReference(data) {
		return nil
	}
	target := matching[0]
	if data.ID() == "" {
		name := data.Get("name")
		ambiguous := slices.ContainsFunc(matching[1:], func(e *Element) bool { return name == "" || e.Get("name") == name })
		// Even a single match may be an accident: <node uname="b"/> would overwrite the cluster's only node, whatever its name.
		arbitrary := !located && name == "" && target.ID() != "" && len(data.attrs) > 0
		wrongName := name != "" && name != target.Get("name")
		if ambiguous || arbitrary || wrongName {
			return exit.Errorf(exit.NoSuch, "the given <%s> has no id, so it is unclear which element to change; add the id of the element, or select one element with --xpath", data.name)
		}
	}
	children := childrenOf(target)
	for _, c := range data.children {
		candidates := target.children
		if c.ID() != "" { // only the first match counts, so there is no need to search them all
			i := children.indexOf(c)
			if i < 0 {
				continue
			}
			candidates = candidates[i : i+1]
		}
		if err := checkTarget(c, candidates, located || data.ID() != ""); err != nil {
			return err
		}
	}
	return nil
}
