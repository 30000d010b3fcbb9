package clitext

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/cib"
)

// This file deletes and renames objects together with everything that refers to them. Afterwards nothing may refer to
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

// refersTo says whether an element refers to the object. It may be a constraint, a tag, a container, a resource with a template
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

// Has says whether there is an object with this id.
func (d *Draft) Has(id string) bool {
	_, ok := d.find(id)
	return ok
}

// deletedWithOther says whether an object of the original was deleted because of another one.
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
		notes = d.followOutOfContainer(o.elem, heirs)
	}
	if o.kind.section == "resources" {
		notes = append(notes, d.forget(o.id())...)
	}
	if o.kind.section == "acls" {
		notes = append(notes, d.forget(o.id())...)
	}
	if o.in == nil {
		return notes
	}
	in, _ := d.findResource(o.in.ID())
	if in.elem == nil || slices.ContainsFunc(in.elem.Children(), func(c *cib.Element) bool { return cib.IsResource(c.Name()) }) || in.elem.Name() == "bundle" {
		return notes
	}
	notes = append(notes, fmt.Sprintf("%s %s removed: it has no resource left", in.kind.keyword, in.id()))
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
		sets++
		n := 0
		for r := range set.Each("resource_ref") {
			names, roles = append(names, r.ID()), append(roles, set.Get(attr))
			n++
		}
		if n > 1 && (set.Get("sequential") == "false" || set.Get("require-all") == "false") {
			strict = false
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
		e = withRef(e, "first", "first-action", ref{names[first], roles[first]})
		return withRef(e, "then", "then-action", ref{names[second], roles[second]})
	}
	e = withRef(e, "rsc", "rsc-role", ref{names[first], roles[first]})
	return withRef(e, "with-rsc", "with-rsc-role", ref{names[second], roles[second]})
}

// Rename changes the id of an object and every reference to it. It also changes the ids of its parts, which begin with
// the old id (old-instance_attributes…).
func (d *Draft) Rename(oldID, newID string) error {
	o, ok := d.find(oldID)
	switch {
	case !ok:
		return fmt.Errorf("there is no object %q; crm configure show lists all objects", oldID)
	case !validID(newID):
		return fmt.Errorf("%q is not a valid id; begin with a letter or _ and use only letters, digits, dots, - and _", newID)
	case o.kind.keyword == "node" || o.kind.section == "":
		return fmt.Errorf("a %s cannot be renamed", o.kind.keyword)
	case d.ids[newID] > 0:
		return fmt.Errorf("the id %q is already in use; choose another", newID)
	}
	shared := map[string]bool{}
	for e := range cib.All(d.Configuration()) {
		shared[e.Get("id-ref")] = true
	}
	renamed := d.renameIn(o.elem, oldID, newID, shared).With("id", newID)
	if isContainer(o.elem.Name()) { // the members are not part of the name
		d.swap(o, renamed)
	} else {
		d.put(o.kind, o.at, renamed)
	}
	for _, other := range d.objects() {
		if other.elem != renamed && refersTo(other.elem, oldID) && !isContainer(other.elem.Name()) {
			d.put(other.kind, other.at, redirect(other.elem, oldID, newID))
		}
	}
	return nil
}

// swap replaces a container with one that has the same members.
func (d *Draft) swap(o object, e *cib.Element) {
	d.ids.add(o.elem, -1)
	d.ids.add(e, 1)
	d.tree.set(o.at, e)
}

// renameIn changes the ids that begin with the old id of an object. An id stays if the new one is in use, or if it is shared:
// something refers to it.
func (d *Draft) renameIn(e *cib.Element, oldID, newID string, shared map[string]bool) *cib.Element {
	if rest, found := strings.CutPrefix(e.ID(), oldID+"-"); found && !isReference(e.Name()) && !shared[e.ID()] && d.ids[newID+"-"+rest] == 0 {
		e = e.With("id", newID+"-"+rest)
	}
	children := slices.Clone(e.Children())
	for i, c := range children {
		if !cib.IsResource(c.Name()) {
			children[i] = d.renameIn(c, oldID, newID, shared)
		}
	}
	return e.WithChildren(children...)
}

// redirect changes references to oldID into references to newID.
func redirect(e *cib.Element, oldID, newID string) *cib.Element {
	for _, name := range refAttrs[e.Name()] {
		if e.Get(name) == oldID {
			e = e.With(name, newID)
		}
	}
	if e.Name() == "fencing-level" {
		devices := strings.Split(e.Get("devices"), ",")
		for i, dev := range devices {
			if dev == oldID {
				devices[i] = newID
			}
		}
		e = e.With("devices", strings.Join(devices, ","))
	}
	children := slices.Clone(e.Children())
	for i, c := range children {
		children[i] = redirect(c, oldID, newID)
	}
	return e.WithChildren(children...)
}
