package pair

import (
	"slices"

	"systole/crm/config/cib"
)

// This file has the edits that a cut-off machine makes to the XML of the cluster's configuration. Elements are
// immutable, so each function returns a changed copy.

// withSection replaces the child that has the same tag, or adds one.
func withSection(parent, section *cib.Element) *cib.Element {
	if parent.Child(section.Name()) == nil {
		return parent.Append(section)
	}
	return parent.ReplaceChild(slices.Index(parent.Children(), parent.Child(section.Name())), section)
}

type metaAttribute struct{ name, value string }

// withMeta gives the primitives below e, by id, one more meta attribute each, which wins over all others.
func withMeta(e *cib.Element, overrides map[string]metaAttribute) *cib.Element {
	if meta, ok := overrides[e.ID()]; ok && e.Name() == "primitive" {
		id := "apart-" + e.ID()
		nvpair := cib.New("nvpair", "id", id+"-"+meta.name, "name", meta.name, "value", meta.value)
		return e.InsertChild(0, cib.New("meta_attributes", "id", id, "score", "INFINITY").Append(nvpair))
	}
	for i, child := range e.Children() {
		e = e.ReplaceChild(i, withMeta(child, overrides))
	}
	return e
}

// withoutPrimitives returns a configuration without some primitives, the groups and clones that they leave empty, and
// the references to either. Their attribute sets and operations stay in templates that nothing uses, because other
// resources may refer to them by id-ref.
func withoutPrimitives(configuration *cib.Element, primitives ids) *cib.Element {
	if len(primitives) == 0 {
		return configuration
	}
	removed := ids{}
	var templates []*cib.Element
	section := prune(configuration.Child("resources"), func(e *cib.Element) bool {
		isUnwanted := e.Name() == "primitive" && primitives[e.ID()]
		if isUnwanted || isEmptyCollective(e) {
			removed[e.ID()] = true
			template := cib.New("template", "id", "apart-"+e.ID()+"-sets",
				"class", "ocf", "provider", "pacemaker", "type", "Dummy")
			templates = append(templates, template.WithChildren(e.Children()...))
		}
		return removed[e.ID()]
	})
	configuration = withSection(configuration, section.Append(templates...))
	return prune(configuration, func(e *cib.Element) bool { return isDangling(e, removed) })
}

func isEmptyCollective(e *cib.Element) bool {
	isCollective := slices.Contains([]string{"group", "clone", "master"}, e.Name())
	return isCollective && e.Child("primitive") == nil && e.Child("group") == nil
}

// isDangling reports whether an element refers to a removed resource, or has lost all its references.
func isDangling(e *cib.Element, removed ids) bool {
	switch e.Name() {
	case "resource_ref", "obj_ref":
		return removed[e.ID()]
	case "resource_set":
		return e.Child("resource_ref") == nil && e.Get("id-ref") == ""
	case "rsc_order", "rsc_colocation":
		isEmpty := e.Get("rsc") == "" && e.Get("first") == "" && e.Child("resource_set") == nil
		namesRemoved := func(attribute string) bool { return removed[e.Get(attribute)] }
		return isEmpty || slices.ContainsFunc([]string{"rsc", "with-rsc", "first", "then"}, namesRemoved)
	}
	return false
}

// prune removes the descendants for which drop is true. It asks about an element after its children.
func prune(e *cib.Element, drop func(*cib.Element) bool) *cib.Element {
	var kept []*cib.Element
	for _, child := range e.Children() {
		pruned := prune(child, drop)
		if !drop(pruned) {
			kept = append(kept, pruned)
		}
	}
	if slices.Equal(kept, e.Children()) {
		return e
	}
	return e.WithChildren(kept...)
}
