package clitext

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"systole/crm/cib"
)

// This file deletes objects together with everything that refers to them. Afterwards nothing may refer to
// an object that does not exist.

// refAttrs has the attributes that refer to a resource or another object, by tag.
var refAttrs = map[string][]string{
	"rsc_location":   {"rsc"},
	"rsc_colocation": {"rsc", "with-rsc"},
	"rsc_order":      {"first", "then"},
	"rsc_ticket":     {"rsc"},
	"primitive":      {"template"},
	"resource_ref":   {"id"},
	"obj_ref":        {"id"},
	"role":           {"id"},
}

// refersTo reports whether an element refers to the object. It may be a constraint, a tag, a container, a resource with a template
// or a fencing level.
func refersTo(e *cib.Element, id string) bool {
	for _, name := range refAttrs[e.Name()] {
		if e.Get(name) == id {
			return true
		}
	}
	if e.Name() == "fencing-level" && slices.Contains(strings.Split(e.Get("devices"), ","), id) {
		return true
	}
	for _, c := range e.Children() {
		if isContainer(e.Name()) && cib.IsResource(c.Name()) {
			if c.ID() == id {
				return true
			}
			continue
		}
		if refersTo(c, id) {
			return true
		}
	}
	return false
}

// Delete deletes objects, and also constraints that would refer to nothing. The members of a deleted container stay. A
// container that loses its last member is deleted too. notes says what else was changed or deleted.
func (d *Draft) Delete(ids ...string) (notes []string, err error) {
	work := d.Clone()
	for _, id := range ids {
		o, ok := work.find(id)
		if !ok {
			if slices.Contains(ids[:slices.Index(ids, id)], id) || work.deletedWithOther(d, id) {
				continue
			}
			return nil, fmt.Errorf("there is no object %q; crm configure show lists all objects", id)
		}
		if o.elem.Name() == "template" {
			for _, user := range work.objects() {
				if user.elem.Get("template") == id && !slices.Contains(ids, user.id()) {
					return nil, fmt.Errorf("rsc_template %q is used by %s; delete or change that resource first", id, user.id())
				}
			}
		}
		notes = append(notes, work.remove(o)...)
	}
	*d = *work
	return notes, nil
}

// Has reports whether there is an object with this id.
func (d *Draft) Has(id string) bool {
	_, ok := d.find(id)
	return ok
}

// deletedWithOther reports whether an object of the original was deleted because of another one.
func (d *Draft) deletedWithOther(original *Draft, id string) bool {
	_, was := original.find(id)
	_, is := d.find(id)
	return was && !is
}

// remove removes one object. Constraints on a container then apply to heirs, its former members.
func (d *Draft) remove(o object, heirs ...string) (notes []string) {
	d.drop(o)
	for _, c := range o.elem.Children() {
		if isContainer(o.elem.Name()) && cib.IsResource(c.Name()) {
			heirs = append(heirs, c.ID())
		}
	}
	if len(heirs) > 0 {
		notes = append(d.followOutOfContainer(o.elem, heirs), lostInheritance(o.elem, heirs)...)
	}
	if o.kind.section == "resources" || o.kind.section == "acls" {
		notes = append(notes, d.forget(o.id())...)
	}
	if o.in == nil {
		return notes
	}
	in, _ := d.findResource(o.in.ID())
	if in.elem == nil || slices.ContainsFunc(in.elem.Children(), func(c *cib.Element) bool { return cib.IsResource(c.Name()) }) || in.elem.Name() == "bundle" {
		return notes
	}
	notes = append(notes, fmt.Sprintf("%s %s removed: it no longer contains any resources", in.kind.keyword, in.id()))
	return append(notes, d.remove(in, heirs...)...)
}

// drop removes the element. The members of a container take its place.
func (d *Draft) drop(o object) {
	d.ids.add(o.elem, -1)
	var members []*cib.Element
	if isContainer(o.elem.Name()) {
		for _, c := range o.elem.Children() {
			if cib.IsResource(c.Name()) {
				members = append(members, c)
				d.ids.add(c, 1)
			}
		}
	}
	d.tree.cut(o.at)
	if o.in != nil {
		d.tree.insert(d.tree.section("resources"), -1, members...)
		return
	}
	d.tree.insert(o.at.in, o.at.at, members...)
	if isOptional(o.kind.section) && !slices.ContainsFunc(o.at.in.parts, func(b *branch) bool { return b != nil }) {
		d.tree.cut(o.at.in)
	}
}

// forget removes all references to a resource or role.
func (d *Draft) forget(id string) (notes []string) {
	for _, o := range d.objects() {
		if o.kind.section == "resources" || !refersTo(o.elem, id) {
			continue
		}
		e := withoutRef(o.elem, id)
		if e == nil {
			notes = append(notes, fmt.Sprintf("%s %s removed: it applied to %s", o.kind.keyword, o.id(), id))
			d.drop(o)
			continue
		}
		notes = append(notes, fmt.Sprintf("%s %s changed: it no longer applies to %s", o.kind.keyword, o.id(), id))
		d.put(o.kind, o.at, e)
	}
	return notes
}

// withoutRef removes a reference from an object. It returns nil if nothing useful is left.
func withoutRef(e *cib.Element, id string) *cib.Element {
	for _, name := range refAttrs[e.Name()] {
		if e.Get(name) == id {
			return nil
		}
	}
	if e.Name() == "fencing-level" {
		devices := slices.DeleteFunc(strings.Split(e.Get("devices"), ","), func(d string) bool { return d == id })
		if len(devices) == 0 {
			return nil
		}
		return e.With("devices", strings.Join(devices, ","))
	}
	var children []*cib.Element
	for _, c := range e.Children() {
		if refersTo(c, id) {
			c = withoutRef(c, id)
		}
		if c != nil {
			children = append(children, c)
		}
	}
	named := func(c *cib.Element) bool {
		return refAttrs[c.Name()] != nil || c.Name() == "resource_set" || c.Name() == "fencing-level"
	}
	if e.Name() != "acl_target" && e.Name() != "acl_group" && !slices.ContainsFunc(children, named) {
		return nil
	}
	return simplify(e.WithChildren(children...))
}

// simplify changes a constraint with resource sets into the simple form if it has only two resources and the meaning stays the
// same. It returns nil if only one resource is left.
func simplify(e *cib.Element) *cib.Element {
	if e.Name() != "rsc_order" && e.Name() != "rsc_colocation" {
		return e
	}
	var names, roles []string
	sets := 0
	attr := map[string]string{"rsc_order": "action", "rsc_colocation": "role"}[e.Name()]
	strict := true
	for set := range e.Each("resource_set") {
		if set.Get("id-ref") != "" { // its members are listed elsewhere
			return e
		}
		sets++
		n := 0
		for r := range set.Each("resource_ref") {
			names, roles = append(names, r.ID()), append(roles, set.Get(attr))
			n++
		}
		for _, a := range set.Attrs() {
			on, isTruth := cib.ParseBool(a.Value)
			if a.Name != "id" && a.Name != attr && !(isTruth && (a.Name == "sequential" || a.Name == "require-all") && (on || n == 1)) {
				strict = false // the simple form cannot say this
			}
		}
	}
	switch {
	case sets == 0:
		return e
	case len(names) < 2:
		return nil
	case len(names) > 2 || !strict:
		return e
	}
	first, second := 0, 1
	if e.Name() == "rsc_colocation" && sets == 1 {
		first, second = 1, 0 // in a sequential set each member goes with the one before it
	}
	e = e.WithChildren(slices.DeleteFunc(slices.Clone(e.Children()), func(c *cib.Element) bool { return c.Name() == "resource_set" })...)
	if e.Name() == "rsc_order" {
		if roles[first] != "" { // a set without an action starts, but the simple form would repeat the first action
			roles[second] = cmp.Or(roles[second], "start")
		}
		e = withRef(e, "first", "first-action", ref{names[first], roles[first]})
		return withRef(e, "then", "then-action", ref{names[second], roles[second]})
	}
	e = withRef(e, "rsc", "rsc-role", ref{names[first], roles[first]})
	return withRef(e, "with-rsc", "with-rsc-role", ref{names[second], roles[second]})
}
