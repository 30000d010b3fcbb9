// Package change edits a CIB for the shell and the tools: attributes of resources, nodes and the cluster, the
// constraints of move, ban and clear, and tickets. Its functions return a new document and do no I/O; the caller
// commits the result. New elements get the IDs and locations that Pacemaker uses, because other tools rely on them.
package change

import (
	"iter"
	"slices"
	"strings"

	"systole/crm/config/cib"
)

// replace returns root with its descendant old, which is found by identity, replaced by e.
func replace(root, old, e *cib.Element) *cib.Element {
	if root == old {
		return e
	}
	for path, x := range cib.Walk(root) {
		if x == old {
			return slices.Clone(path).Set(root, e)
		}
	}
	return root
}

// ensure creates the missing elements on a path of tags below root. It returns the new root and the innermost element.
func ensure(root *cib.Element, tags ...string) (*cib.Element, *cib.Element) {
	e := root
	for _, tag := range tags {
		c := e.Child(tag)
		if c == nil {
			c = cib.New(tag)
			root = replace(root, e, e.Append(c))
		}
		e = c
	}
	return root, e
}

// resources yields every resource with its container (nil at the top level), each container before its members.
func resources(root *cib.Element) iter.Seq2[*cib.Element, *cib.Element] {
	return func(yield func(e, container *cib.Element) bool) {
		var walk func(e, container *cib.Element) bool
		walk = func(e, container *cib.Element) bool {
			if !cib.IsResource(e.Name()) {
				return true
			}
			if !yield(e, container) {
				return false
			}
			for _, c := range e.Children() {
				if !walk(c, e) {
					return false
				}
			}
			return true
		}
		if section := root.Path("configuration", "resources"); section != nil {
			for _, e := range section.Children() {
				if !walk(e, nil) {
					return
				}
			}
		}
	}
}

// Resource finds a configured resource and its container (nil at the top);
// both are nil when there is none. An instance number after a colon is ignored.
func Resource(root *cib.Element, id string) (e, parent *cib.Element) {
	base, _, _ := strings.Cut(id, ":")
	for _, wanted := range []string{id, base} {
		for r, container := range resources(root) {
			if r.ID() == wanted {
				return r, container
			}
		}
	}
	return nil, nil
}

// Primitives returns the primitives in a resource, or the resource itself if it is one.
func Primitives(e *cib.Element) []*cib.Element {
	if e.Name() == "primitive" {
		return []*cib.Element{e}
	}
	var out []*cib.Element
	for _, c := range e.Children() {
		if cib.IsResource(c.Name()) {
			out = append(out, Primitives(c)...)
		}
	}
	return out
}

// WithMembers returns the ID of a resource, and those of all resources in it.
func WithMembers(root *cib.Element, id string) []string {
	ids := []string{id}
	if e, _ := Resource(root, id); e != nil && e.ID() == id {
		for inner := range cib.All(e) {
			if inner != e && cib.IsResource(inner.Name()) {
				ids = append(ids, inner.ID())
			}
		}
	}
	return ids
}

// Node finds a node by its name or id.
func Node(root *cib.Element, name string) *cib.Element {
	nodes := root.Path("configuration", "nodes")
	for n := range nodes.Each("node") {
		if n.Get("uname") == name {
			return n
		}
	}
	for n := range nodes.Each("node") {
		if n.ID() == name {
			return n
		}
	}
	return nil
}
