package main

import (
	"slices"

	"systole/crm/config/cib"
)

// elements are those with one of some tags, at any depth.
func elements(root *cib.Element, tags ...string) (out []*cib.Element) {
	for e := range cib.All(root) {
		if slices.Contains(tags, e.Name()) {
			out = append(out, e)
		}
	}
	return out
}

// ids are those of an element and of all in it.
func ids(root *cib.Element) map[string]bool {
	all := map[string]bool{}
	for e := range cib.All(root) {
		if e.ID() != "" {
			all[e.ID()] = true
		}
	}
	return all
}

// rewrite puts what a function returns in the place of each element, children first; nil removes it.
func rewrite(e *cib.Element, f func(*cib.Element) *cib.Element) *cib.Element {
	var children []*cib.Element
	for _, c := range e.Children() {
		if c = rewrite(c, f); c != nil {
			children = append(children, c)
		}
	}
	if !slices.Equal(children, e.Children()) {
		e = e.WithChildren(children...)
	}
	return f(e)
}

// replaced is a tree with one element in the place of another.
func replaced(root, old, now *cib.Element) *cib.Element {
	return rewrite(root, func(e *cib.Element) *cib.Element {
		if e == old {
			return now
		}
		return e
	})
}

// withChild changes the first child with a tag, and makes it if there is none.
func withChild(e *cib.Element, tag, id string, change func(*cib.Element) *cib.Element) *cib.Element {
	if i := e.IndexFunc(func(c *cib.Element) bool { return c.Name() == tag && c.Child("rule") == nil && c.Get("id-ref") == "" }); i >= 0 {
		return e.ReplaceChild(i, change(e.Children()[i]))
	}
	return e.Append(change(cib.New(tag, "id", cib.CleanID(id))))
}

// withValue sets a value in one of an element's sets of a kind, and takes it out of the others.
func withValue(e *cib.Element, tag, name, value string) *cib.Element {
	for set := range e.Each(tag) {
		if i := set.IndexFunc(func(pair *cib.Element) bool { return pair.Get("name") == name }); i >= 0 {
			e = replaced(e, set, set.RemoveChild(i))
		}
	}
	id := "set-" + e.Name() + "-" + e.ID() + "-" + tag
	return withChild(e, tag, id, func(set *cib.Element) *cib.Element {
		return set.Append(cib.New("nvpair", "id", cib.CleanID(id+"-"+name), "name", name, "value", value))
	})
}

// unconfigured is a CIB without an element of the configuration, without what names it, and without what is empty then.
func unconfigured(root, gone *cib.Element) *cib.Element {
	names, conf := ids(gone), root.Child("configuration")
	needs := map[string][]string{"group": {"primitive"}, "clone": {"primitive", "group"}, "resource_set": {"resource_ref"}, "tag": {"obj_ref"}}
	return replaced(root, conf, rewrite(conf, func(e *cib.Element) *cib.Element {
		hollow := needs[e.Name()] != nil && len(elements(e, needs[e.Name()]...)) == 0
		if hollow && e.Name() != "resource_set" {
			names[e.ID()] = true
		}
		if hollow || slices.ContainsFunc([]string{"id", "rsc", "with-rsc", "first", "then"}, func(a string) bool { return names[e.Get(a)] }) {
			return nil
		}
		return e
	}))
}
