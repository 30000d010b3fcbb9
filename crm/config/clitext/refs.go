package clitext

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"systole/crm/config/cib"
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

// refersTo reports whether e refers to the object with the id. e may be a constraint, tag, container, primitive or fencing level.
func refersTo(e *cib.Element, id string) bool {
	if slices.ContainsFunc(refAttrs[e.Name()], func(name string) bool { return e.Get(name) == id }) {
		return true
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

// remove removes one object, and the references to it. Constraints on a container pass to its members, the heirs. If that leaves
// the enclosing group or clone empty, it is removed too, and heirs are passed on to that call.
func (d *Draft) remove(o object, heirs ...string) (notes []string) {
	d.drop(o)
	for _, m := range membersOf(o.elem) {
		heirs = append(heirs, m.ID())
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
	container, _ := d.findResource(o.in.ID())
	if container.elem == nil || len(membersOf(container.elem)) > 0 || container.elem.Name() == "bundle" { // a bundle may be empty
		return notes
	}
	notes = append(notes, fmt.Sprintf("%s %s removed: it no longer contains any resources", container.kind.keyword, container.id()))
	return append(notes, d.remove(container, heirs...)...)
}

// drop removes an object from the tree, but not the references to it. The members of a container become top-level resources.
func (d *Draft) drop(o object) {
	d.ids.add(o.elem, -1)
	members := membersOf(o.elem)
	for _, m := range members {
		d.ids.add(m, 1)
	}
	d.tree.cut(o.at)
	if o.in != nil {
		d.tree.insert(d.tree.section("resources"), -1, members...)
		return
	}
	section := o.at.parent
	d.tree.insert(section, o.at.at, members...)
	isEmpty := !slices.ContainsFunc(section.parts, func(b *branch) bool { return b != nil })
	if isEmpty && isOptional(o.kind.section) {
		d.tree.cut(section)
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
	if slices.ContainsFunc(refAttrs[e.Name()], func(name string) bool { return e.Get(name) == id }) {
		return nil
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
	isReferring := func(c *cib.Element) bool {
		return refAttrs[c.Name()] != nil || c.Name() == "resource_set" || c.Name() == "fencing-level"
	}
	if e.Name() != "acl_target" && e.Name() != "acl_group" && !slices.ContainsFunc(children, isReferring) {
		return nil
	}
	return simplify(e.WithChildren(children...))
}

// simplify converts an order or colocation with resource sets into the simple form (first/then, rsc/with-rsc), if it has only two
// resources and the meaning stays the same. It returns nil if only one resource is left.
func simplify(e *cib.Element) *cib.Element {
	if e.Name() != "rsc_order" && e.Name() != "rsc_colocation" {
		return e
	}
	var names, roles []string
	sets := 0
	attr := map[string]string{"rsc_order": "action", "rsc_colocation": "role"}[e.Name()]
	fitsSimpleForm := true
	for set := range e.Each("resource_set") {
		if set.Get("id-ref") != "" { // its members are listed elsewhere
			return e
		}
		sets++
		members := 0
		for r := range set.Each("resource_ref") {
			names, roles = append(names, r.ID()), append(roles, set.Get(attr))
			members++
		}
		for _, a := range set.Attrs() {
			on, isBool := cib.ParseBool(a.Value)
			isSetOption := a.Name == "sequential" || a.Name == "require-all"
			hasNoEffect := isSetOption && isBool && (on || members == 1) // true is the default, and one member has no others
			if a.Name != "id" && a.Name != attr && !hasNoEffect {
				fitsSimpleForm = false
			}
		}
	}
	switch {
	case sets == 0:
		return e
	case len(names) < 2:
		return nil
	case len(names) > 2 || !fitsSimpleForm:
		return e
	}
	first, second := 0, 1
	if e.Name() == "rsc_colocation" && sets == 1 {
		first, second = 1, 0 // in a sequential set each member goes with the one before it
	}
	e = e.WithChildren(slices.DeleteFunc(slices.Clone(e.Children()), func(c *cib.Element) bool { return c.Name() == "resource_set" })...)
	if e.Name() == "rsc_order" {
		if roles[first] != "" { // a set's action defaults to start, but then-action would default to first-action
			roles[second] = cmp.Or(roles[second], "start")
		}
		e = withRef(e, "first", "first-action", ref{names[first], roles[first]})
		return withRef(e, "then", "then-action", ref{names[second], roles[second]})
	}
	e = withRef(e, "rsc", "rsc-role", ref{names[first], roles[first]})
	return withRef(e, "with-rsc", "with-rsc-role", ref{names[second], roles[second]})
}
