package clitext

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/cib"
	"systole/crm/effective"
)

// This file keeps constraints correct when a resource is put into a group or clone, or when a group or clone is deleted.

// followIntoContainer changes constraints on resources that were put into a container since the configuration before: they
// now apply to the container. Constraints that the text itself defines (written) stay as they are.
func (d *Draft) followIntoContainer(before *cib.Element, written []string) (notes []string) {
	inside := map[string]string{}
	for _, container := range d.section("resources") {
		for c := range cib.All(container) {
			if c != container && cib.IsResource(c.Name()) {
				inside[c.ID()] = container.ID()
			}
		}
	}
	moved, stays := map[string]string{}, map[string]bool{}
	for _, e := range before.Child("resources").Children() {
		if container := inside[e.ID()]; container != "" && cib.IsResource(e.Name()) {
			moved[e.ID()] = container
		}
	}
	if len(moved) == 0 {
		return nil
	}
	for _, id := range written {
		stays[id] = true
	}
	for _, o := range d.constraints() {
		if stays[o.id()] {
			continue
		}
		next, to := o.elem, []string(nil)
		names := mentions(o.elem)
		slices.Sort(names)
		for _, id := range slices.Compact(names) {
			if moved[id] != "" {
				next, to = redirect(next, id, moved[id]), append(to, moved[id])
			}
		}
		for _, container := range slices.Compact(to) {
			left := mentions(next)
			if i := slices.Index(left, container); i >= 0 && slices.Contains(left[i+1:], container) { // it is a constraint between two members, which stays
				next = o.elem
			}
		}
		notes = append(notes, d.replaceConstraint(o, to, next)...)
	}
	return notes
}

// followOutOfContainer changes the constraints and tags on a container that is deleted: they now apply to its members.
func (d *Draft) followOutOfContainer(container *cib.Element, members []string) (notes []string) {
	id := container.ID()
	for _, o := range d.constraints() {
		e := o.elem
		if !refersTo(e, id) {
			continue
		}
		base := withMembers(e, id, members)
		if container.Name() != "group" {
			base = withoutCloneRoles(base, id)
		}
		if base.Get("with-rsc") == id && !strings.HasPrefix(base.Get("score"), "-") { // the members may run on different nodes, and the dependent can follow only one
			base = base.With("with-rsc", members[0])
		}
		next := []*cib.Element{redirect(base, id, members[0])}
		if refersTo(base, id) {
			for _, m := range members[1:] {
				n := newNamer(d.ids, nil)
				next = append(next, n.another(redirect(base, id, m), e.ID(), n.fresh(e.ID()+"-"+m)))
			}
		}
		notes = append(notes, d.replaceConstraint(o, members, next...)...)
	}
	for _, o := range d.objects() {
		if o.elem.Name() == "tag" && refersTo(o.elem, id) {
			others := slices.DeleteFunc(slices.Clone(members), func(m string) bool { return refersTo(o.elem, m) })
			d.put(o.kind, o.at, listing(o.elem, id, others))
			notes = append(notes, fmt.Sprintf("tag %s now applies to %s", o.id(), strings.Join(members, ", ")))
		}
	}
	return notes
}

// lostInheritance returns notes on the settings that members no longer inherit from their container: those that kept them
// stopped or unmanaged, and parameters.
func lostInheritance(container *cib.Element, members []string) (notes []string) {
	verb := "inherit"
	if len(members) == 1 {
		verb = "inherits"
	}
	for set := range container.Each("meta_attributes") {
		for pair := range set.Each("nvpair") {
			name, value := pair.Get("name"), pair.Get("value")
			if meta := map[string]string{name: value}; effective.TargetRole(meta) == effective.RoleStopped || !effective.Managed(meta, nil) {
				notes = append(notes, fmt.Sprintf("%s no longer %s %s=%s from %s %s", strings.Join(members, ", "), verb, name, value, container.Name(), container.ID()))
			}
		}
	}
	if container.Child("instance_attributes") != nil {
		notes = append(notes, fmt.Sprintf("%s no longer %s the parameters of %s %s", strings.Join(members, ", "), verb, container.Name(), container.ID()))
	}
	return notes
}

// replaceConstraint replaces one constraint with others and returns a note about it.
func (d *Draft) replaceConstraint(old object, to []string, next ...*cib.Element) []string {
	if old.kind.keyword == "xml" || next[0] == old.elem {
		return nil
	}
	d.put(old.kind, old.at, next[0])
	for _, e := range next[1:] {
		d.put(old.kind, nil, e)
	}
	return []string{fmt.Sprintf("%s %s now applies to %s", old.kind.keyword, old.id(), strings.Join(slices.Compact(to), ", "))}
}

// constraints returns all constraints.
func (d *Draft) constraints() (all []object) {
	d.tree.section("constraints").each(func(b *branch) bool {
		all = append(all, b.object())
		return true
	})
	return all
}

// mentions returns the resources that a constraint names, one as often as it is named.
func mentions(e *cib.Element) (ids []string) {
	for _, name := range refAttrs[e.Name()] {
		if id := e.Get(name); id != "" {
			ids = append(ids, id)
		}
	}
	for _, c := range e.Children() {
		ids = append(ids, mentions(c)...)
	}
	return ids
}

// withMembers replaces a container in the constraint's resource sets with its members.
func withMembers(e *cib.Element, id string, members []string) *cib.Element {
	for i, set := range e.Children() {
		if set.Name() == "resource_set" && len(members) > 1 && refersTo(set, id) {
			e = e.ReplaceChild(i, listing(set, id, members))
		}
	}
	return e
}

// listing returns a resource set or a tag that lists members in place of their container.
func listing(e *cib.Element, id string, members []string) *cib.Element {
	var refs []*cib.Element
	for _, ref := range e.Children() {
		if ref.ID() != id {
			refs = append(refs, ref)
			continue
		}
		for _, m := range members {
			refs = append(refs, ref.With("id", m))
		}
	}
	return e.WithChildren(refs...)
}

// withoutCloneRoles removes roles such as Promoted from a constraint on a clone, because a single resource has no such roles.
func withoutCloneRoles(e *cib.Element, id string) *cib.Element {
	for name, role := range map[string]string{"rsc": "rsc-role", "with-rsc": "with-rsc-role", "first": "first-action", "then": "then-action"} {
		if e.Get(name) == id {
			e = withoutPromotion(e, role)
		}
	}
	if e.Get("rsc") == id {
		e = withoutPromotion(e, "role")
	}
	for i, c := range e.Children() {
		if c.Name() == "rule" && e.Get("rsc") == id || c.Name() == "resource_set" && len(c.Children()) == 1 && refersTo(c, id) {
			e = e.ReplaceChild(i, withoutPromotion(withoutPromotion(c, "role"), "action"))
		}
	}
	return e
}

// withoutPromotion maps the actions promote and demote in an attribute to start and stop, and removes a clone's role.
func withoutPromotion(e *cib.Element, attr string) *cib.Element {
	switch e.Get(attr) {
	case "promote":
		return e.With(attr, "start")
	case "demote":
		return e.With(attr, "stop")
	case "Promoted", "Unpromoted", "Master", "Slave":
		return e.Without(attr)
	}
	return e
}

// another returns a copy of a constraint with another id, and new ids for its parts.
func (n *namer) another(e *cib.Element, id, other string) *cib.Element {
	switch own := e.ID(); {
	case own == id:
		e = e.With("id", other)
	case own != "" && !isReference(e.Name()):
		e = e.With("id", n.fresh(other+strings.TrimPrefix(own, id)))
	}
	for i, c := range e.Children() {
		e = e.ReplaceChild(i, n.another(c, id, other))
	}
	return e
}
