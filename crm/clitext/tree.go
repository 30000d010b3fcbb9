package clitext

import (
	"slices"

	"systole/crm/cib"
)

// This file holds a draft's configuration as a mutable tree. A cib.Element is immutable, so changing one of 5000 resources
// would copy the list of all of them. The tree is changed in place instead, and builds Elements only on demand.

// tree is a configuration with an index of its objects.
type tree struct {
	root *branch
	// byID has the objects by id, except for nodes: a resource may have the name of a node.
	byID map[string]*branch
	// several holds the ids that more than one object has had. They are searched for in document order, not in byID.
	several map[string]bool
	// lastOwner is the object in which part last found an id. It is tried first, since references tend to go to one object.
	lastOwner *branch
}

// branch is a node of the tree: an object, or the configuration, a section or a container.
type branch struct {
	elem    *cib.Element // if stale is set, its children are out of date
	stale   bool
	section string    // the section that the object is in; "" for a section itself
	in      *branch   // the parent
	at      int       // the index in the parent's parts
	parts   []*branch // the children, if objects are among them; nil in the place of one that was removed
}

func newTree(conf *cib.Element) *tree {
	t := &tree{root: &branch{}, byID: map[string]*branch{}, several: map[string]bool{"": true}}
	t.fill(t.root, conf)
	return t
}

// fill makes a branch from an element.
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
		t.fill(b.grow(), c)
	}
}

// grow adds an empty part at the end.
func (b *branch) grow() *branch {
	part := &branch{in: b, at: len(b.parts), section: b.section}
	if b.in != nil && b.section == "" {
		part.section = b.elem.Name()
	}
	b.parts = append(b.parts, part)
	return part
}

// holdsObjects reports whether the children of a branch change one by one.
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
	return b.elem.Name() != "#comment" && (b.in.section == "" || cib.IsResource(b.elem.Name()))
}

func (b *branch) isNode() bool { return b.elem.Name() == "node" && b.section != "resources" }

// id returns the id by which the index knows a branch, "" if it does not.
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
	if b.in.section != "" {
		o.in = b.in.elem
	}
	return o
}

// element returns the branch as it is now.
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
	for up := b.in; up != nil && !up.stale; up = up.in {
		up.stale = true
	}
}

// set puts another element into the place of a branch.
func (t *tree) set(b *branch, e *cib.Element) {
	t.forget(b)
	t.fill(b, e)
	b.changed()
}

// insert puts elements into a branch before the part at a place, or at the end if that is -1.
func (t *tree) insert(in *branch, at int, elems ...*cib.Element) {
	switch {
	case len(elems) == 0:
		return
	case at < 0:
		at = len(in.parts)
	}
	after := slices.Clone(in.parts[at:])
	in.parts = in.parts[:at]
	for _, e := range elems {
		b := in.grow()
		t.fill(b, e)
		b.changed()
	}
	for _, b := range after {
		if b != nil {
			b.at = len(in.parts)
		}
		in.parts = append(in.parts, b)
	}
}

// cut removes a branch. Its place stays free until the next element is made.
func (t *tree) cut(b *branch) {
	t.forget(b)
	b.in.parts[b.at] = nil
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
		if p != nil && !(p.each(f) && (!p.isObject() || f(p))) {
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

// find returns the first object with the id, below the root or in a section. Load asks for every id of a text, so it must be quick.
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

// part returns the element with the id: an object, or a part of one.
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
