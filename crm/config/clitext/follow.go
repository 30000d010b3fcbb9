package clitext

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
)

// This file keeps constraints correct when a resource is put into a group or clone, or when a group or clone is deleted.

// followIntoContainer redirects the constraints on resources that have been put into a container: they now apply to the
// container. before is the configuration before the edit. The constraints with the ids in written, which the user has just
// defined, are left alone.
func (d *Draft) followIntoContainer(before *cib.Element, written []string) (notes []string) {
	containerOf := map[string]string{} // the top-level container of each resource that is in one
	for _, container := range d.section("resources") {
		for c := range cib.All(container) {
			if c != container && cib.IsResource(c.Name()) {
				containerOf[c.ID()] = container.ID()
			}
		}
	}
	moved, stays := map[string]string{}, map[string]bool{}
	for _, e := range before.Child("resources").Children() {
		if container := containerOf[e.ID()]; container != "" && cib.IsResource(e.Name()) {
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
		next := o.elem
		var containers []string
		names := mentions(o.elem)
		slices.Sort(names)
		for _, id := range slices.Compact(names) {
			if moved[id] != "" {
				next = redirect(next, id, moved[id])
				containers = append(containers, moved[id])
			}
		}
		for _, container := range slices.Compact(containers) {
			named := mentions(next)
			if i := slices.Index(named, container); i >= 0 && slices.Contains(named[i+1:], container) {
				// The constraint is between two members, and would now tie the container to itself. Keep the original.
				next = o.elem
			}
		}
		notes = append(notes, d.replaceConstraint(o, containers, next)...)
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
		// The members may now run on different nodes, so a resource that ran with the container can follow only one of them.
		if base.Get("with-rsc") == id && !strings.HasPrefix(base.Get("score"), "-") {
			base = base.With("with-rsc", members[0])
		}
		next := []*cib.Element{redirect(base, id, members[0])}
		if refersTo(base, id) { // each further member needs its own copy of the constraint
			for _, m := range members[1:] {
				n := newNamer(d.ids, nil)
				next = append(next, n.copyWithID(redirect(base, id, m), e.ID(), n.fresh(e.ID()+"-"+m)))
			}
		}
		notes = append(notes, d.replaceConstraint(o, members, next...)...)
	}
	for _, o := range d.objects() {
		if o.elem.Name() == "tag" && refersTo(o.elem, id) {
			others := slices.DeleteFunc(slices.Clone(members), func(m string) bool { return refersTo(o.elem, m) })
			d.put(o.kind, o.at, expandMembers(o.elem, id, others))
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
			meta := map[string]string{name: value}
			if effective.TargetRole(meta) == effective.RoleStopped || !effective.Managed(meta, nil) {
				notes = append(notes, fmt.Sprintf("%s no longer %s %s=%s from %s %s", strings.Join(members, ", "), verb, name, value, container.Name(), container.ID()))
			}
		}
	}
	if container.Child("instance_attributes") != nil {
		notes = append(notes, fmt.Sprintf("%s no longer %s the parameters of %s %s", strings.Join(members, ", "), verb, container.Name(), container.ID()))
	}
	return notes
}

// replaceConstraint replaces the constraint old with those in next, and returns a note that it now applies to the resources to.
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

// mentions returns the ids of the resources that a constraint names, including repeats.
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
			e = e.ReplaceChild(i, expandMembers(set, id, members))
		}
	}
	return e
}

// expandMembers returns the resource set or tag e, with the entry for container id replaced by entries for members.
func expandMembers(e *cib.Element, id string, members []string) *cib.Element {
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
		isRuleForClone := c.Name() == "rule" && e.Get("rsc") == id
		isSetOfClone := c.Name() == "resource_set" && len(c.Children()) == 1 && refersTo(c, id)
		if isRuleForClone || isSetOfClone {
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

// copyWithID returns a copy of a constraint in which its id is replaced by other, and its parts have new ids.
func (n *namer) copyWithID(e *cib.Element, id, other string) *cib.Element {
	switch own := e.ID(); {
	case own == id:
		e = e.With("id", other)
	case own != "" && !isReference(e.Name()):
		e = e.With("id", n.fresh(other+strings.TrimPrefix(own, id)))
	}
	for i, c := range e.Children() {
		e = e.ReplaceChild(i, n.copyWithID(c, id, other))
	}
	return e
}
