package clitext

import (
	"slices"

	"systole/crm/config/cib"
)

// This file holds a draft's configuration as a mutable tree. A cib.Element is immutable, so changing one of 5000 resources
// would copy the list of all of them. The tree is changed in place instead, and builds Elements only on demand.

// tree is a configuration with an index of its objects.
type tree struct {
	root *branch
	// byID has the objects by id, except for nodes: a resource may have the name of a node.
	byID map[string]*branch
	// several holds the ids that more than one object has had. For these, find searches the tree instead of trusting byID.
	several map[string]bool
	// lastOwner is the object in which [tree.part] last found an id. It is searched first, since references often repeat.
	lastOwner *branch
}

// branch is a node of the tree: an object, or the configuration, a section or a container.
type branch struct {
	elem    *cib.Element // the branch's element, as last built
	stale   bool         // parts have changed, so elem's children are out of date
	section string       // the section that the object is in; "" for a section itself
	parent  *branch      // nil for the root
	at      int          // the index in the parent's parts
	parts   []*branch    // the children, if holdsObjects is true; a removed child leaves a nil
}

func newTree(conf *cib.Element) *tree {
	t := &tree{root: &branch{}, byID: map[string]*branch{}, several: map[string]bool{"": true}}
	t.fill(t.root, conf)
	return t
}

// fill sets b's element to e, builds the branches below it, and adds them to the index.
func (t *tree) fill(b *branch, e *cib.Element) {
	b.elem, b.stale, b.parts = e, false, nil
	if id := b.id(); id != "" {
		if t.byID[id] != nil {
			t.several[id] = true
		}
		t.byID[id] = b
	}
	if !b.holdsObjects() {
		return
	}
	b.parts = make([]*branch, 0, len(e.Children()))
	for _, c := range e.Children() {
		t.fill(b.addPart(), c)
	}
}

// addPart appends an empty child to the branch, and returns it.
func (b *branch) addPart() *branch {
	part := &branch{parent: b, at: len(b.parts), section: b.section}
	if b.parent != nil && b.section == "" {
		part.section = b.elem.Name()
	}
	b.parts = append(b.parts, part)
	return part
}

// holdsObjects reports whether the branch's children are branches themselves. That is so for the root, for sections, and for
// groups, clones and bundles. The fencing topology is a section, but counts as a single object.
func (b *branch) holdsObjects() bool {
	if b.section == "" {
		return b.elem.Name() != "fencing-topology"
	}
	return b.section == "resources" && isContainer(b.elem.Name())
}

// isObject reports whether the branch is a configuration object, rather than a section, a comment or a container's settings.
func (b *branch) isObject() bool {
	if b.section == "" {
		return b.elem.Name() == "fencing-topology"
	}
	return b.elem.Name() != "#comment" && (b.parent.section == "" || cib.IsResource(b.elem.Name()))
}

func (b *branch) isNode() bool { return b.elem.Name() == "node" && b.section != "resources" }

// id returns the branch's key in tree.byID, or "" if the branch is not indexed.
func (b *branch) id() string {
	switch {
	case !b.isObject() || b.isNode():
		return ""
	case b.section == "":
		return "fencing_topology"
	}
	return b.elem.ID()
}

// object returns the object that the branch holds. isObject must be true.
func (b *branch) object() object {
	o := object{kind: kindIn(b.section, b.elem.Name()), elem: b.element(), at: b}
	if b.parent.section != "" {
		o.in = b.parent.elem
	}
	return o
}

// element returns the branch's current element, rebuilding it if it is stale.
func (b *branch) element() *cib.Element {
	if b.stale {
		b.parts = slices.DeleteFunc(b.parts, func(p *branch) bool { return p == nil })
		children := make([]*cib.Element, len(b.parts))
		for i, p := range b.parts {
			p.at, children[i] = i, p.element()
		}
		b.elem, b.stale = b.elem.WithChildren(children...), false
	}
	return b.elem
}

// changed marks all ancestors of the branch as stale.
func (b *branch) changed() {
	for up := b.parent; up != nil && !up.stale; up = up.parent {
		up.stale = true
	}
}

// set replaces the element of a branch.
func (t *tree) set(b *branch, e *cib.Element) {
	t.forget(b)
	t.fill(b, e)
	b.changed()
}

// insert adds elements to parent, before the child with the index at, or at the end if at is -1.
func (t *tree) insert(parent *branch, at int, elems ...*cib.Element) {
	switch {
	case len(elems) == 0:
		return
	case at < 0:
		at = len(parent.parts)
	}
	after := slices.Clone(parent.parts[at:])
	parent.parts = parent.parts[:at]
	for _, e := range elems {
		b := parent.addPart()
		t.fill(b, e)
		b.changed()
	}
	for _, b := range after {
		if b != nil {
			b.at = len(parent.parts)
		}
		parent.parts = append(parent.parts, b)
	}
}

// cut removes a branch. It leaves a nil in the parent's parts, so that indexes stay valid until the parent is rebuilt.
func (t *tree) cut(b *branch) {
	t.forget(b)
	b.parent.parts[b.at] = nil
	b.changed()
}

// forget takes a branch out of the index.
func (t *tree) forget(b *branch) {
	if id := b.id(); t.byID[id] == b {
		delete(t.byID, id)
	}
	if t.lastOwner == b {
		t.lastOwner = nil
	}
	for _, p := range b.parts {
		if p != nil {
			t.forget(p)
		}
	}
}

// each calls f with all objects below a branch, in document order, members before their container, until it returns false.
func (b *branch) each(f func(*branch) bool) bool {
	for _, p := range b.parts {
		if p == nil {
			continue
		}
		if !p.each(f) || p.isObject() && !f(p) {
			return false
		}
	}
	return true
}

// section returns a section, nil if it is missing.
func (t *tree) section(name string) *branch {
	for _, s := range t.root.parts {
		if s != nil && s.elem.Name() == name {
			return s
		}
	}
	return nil
}

// find returns the first object with the id in below, which is the root or a section. Load calls it for every id, so it uses the
// index.
func (t *tree) find(below *branch, id string) (found *branch) {
	if !t.several[id] {
		if b := t.byID[id]; b != nil && (below == t.root || b.section == below.elem.Name()) {
			return b
		}
		return nil
	}
	below.each(func(b *branch) bool {
		if !b.isNode() && b.id() == id {
			found = b
		}
		return found == nil
	})
	return found
}

// part returns the element with the id, which may be an object or an element inside one, such as an attribute set.
func (t *tree) part(id string) *cib.Element {
	if b := t.find(t.root, id); b != nil {
		return b.element()
	}
	if t.lastOwner != nil {
		if e := cib.FindID(t.lastOwner.element(), id); e != nil {
			return e
		}
	}
	var found *cib.Element
	t.root.each(func(b *branch) bool {
		if found = cib.FindID(b.element(), id); found != nil {
			t.lastOwner = b
		}
		return found == nil
	})
	return found
}

// node returns the last node with the name.
func (t *tree) node(name string) (found *branch) {
	nodes := t.section("nodes")
	if nodes == nil {
		return nil
	}
	for _, n := range nodes.parts {
		if n != nil && n.isNode() && n.elem.Get("uname") == name {
			found = n
		}
	}
	return found
}
