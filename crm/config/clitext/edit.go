package clitext

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/config/cib"
)

// This file makes small changes of existing objects, for the commands set and modgroup of crm configure.

// Set changes one existing value. path is ID.NAME for a parameter, a meta or a utilization attribute, and ID.OP.NAME or
// ID.OP.INTERVAL.NAME for an attribute of an operation.
func (d *Draft) Set(path, value string) error {
	steps := strings.Split(path, ".")
	for n := len(steps) - 1; n > 0; n-- { // an id may have dots itself, so the longest one is tried first
		o, ok := d.find(strings.Join(steps[:n], "."))
		if !ok {
			continue
		}
		e, err := setValue(o, steps[n:], value)
		if err != nil {
			return fmt.Errorf("%s: %w", o.id(), err)
		}
		if isContainer(e.Name()) {
			d.swap(o, e)
		} else {
			d.put(o.kind, o.at, e)
		}
		return nil
	}
	return fmt.Errorf("%q does not refer to a setting of an existing object; expected ID.NAME, ID.OPERATION.NAME or ID.OPERATION.INTERVAL.NAME", path)
}

func setValue(o object, steps []string, value string) (*cib.Element, error) {
	switch len(steps) {
	case 1:
		if e, found := setPair(o.elem, steps[0], value); found {
			return e, nil
		}
		return nil, fmt.Errorf("has no parameter, meta or utilization attribute %q; add it with crm configure edit", steps[0])
	case 2:
		return setOp(o.elem, steps[0], "", steps[1], value)
	case 3:
		return setOp(o.elem, steps[0], steps[1], steps[2], value)
	}
	return nil, fmt.Errorf("%q has too many parts; after the id, expected NAME, OPERATION.NAME or OPERATION.INTERVAL.NAME", strings.Join(steps, "."))
}

// setPair changes the first nvpair with the name in the sets of an object.
func setPair(e *cib.Element, name, value string) (*cib.Element, bool) {
	children := slices.Clone(e.Children())
	for i, c := range children {
		switch {
		case c.Name() == "nvpair" && c.Get("name") == name:
			children[i] = c.With("value", value)
			return e.WithChildren(children...), true
		case strings.HasSuffix(c.Name(), "_attributes") || c.Name() == "utilization":
			if set, found := setPair(c, name, value); found {
				children[i] = set
				return e.WithChildren(children...), true
			}
		}
	}
	return nil, false
}

// setOp changes an attribute of the one operation that matches.
func setOp(e *cib.Element, op, interval, name, value string) (*cib.Element, error) {
	ops := e.Child("operations")
	var match *cib.Element
	for x := range ops.Each("op") {
		if x.Get("name") != op || interval != "" && !sameInterval(x.Get("interval"), interval) {
			continue
		}
		if match != nil {
			return nil, fmt.Errorf("has several %s operations; use %s.INTERVAL.%s", op, op, name)
		}
		match = x
	}
	if match == nil {
		return nil, fmt.Errorf("has no such %s operation", op)
	}
	changed := match.With(name, value)
	if _, isAttr := match.Lookup(name); !isAttr && !slices.Contains(opAttrs, name) { // so it must be an nvpair of the op
		var found bool
		if changed, found = setPair(match, name, value); !found {
			return nil, fmt.Errorf("operation %s has no attribute %q", op, name)
		}
	}
	return replaceChild(e, ops, replaceChild(ops, match, changed)), nil
}

func replaceChild(e, old, by *cib.Element) *cib.Element {
	children := slices.Clone(e.Children())
	children[slices.Index(children, old)] = by
	return e.WithChildren(children...)
}

// AddToGroup puts the primitive id into a group: at the end if where is "", or else "after" or "before" member. The primitive
// keeps its constraints, unless the group is cloned: then they pass to the clone.
func (d *Draft) AddToGroup(group, id, where, member string) error {
	g, ok := d.findResource(group)
	if !ok || g.elem.Name() != "group" {
		return fmt.Errorf("there is no group %q", group)
	}
	primitive, container := d.resource(id)
	switch {
	case primitive == nil || primitive.Name() != "primitive":
		return fmt.Errorf("there is no primitive %q; define it first", id)
	case container != nil && container.ID() == group && isAt(g.elem, id, where, member):
		return nil
	case container != nil:
		return fmt.Errorf("%s is already in %s %s; remove it from there first", id, container.Name(), container.ID())
	}
	children := slices.Clone(g.elem.Children())
	at := len(children)
	if where != "" {
		at = slices.IndexFunc(children, func(c *cib.Element) bool { return cib.IsResource(c.Name()) && c.ID() == member })
		if at < 0 {
			return fmt.Errorf("%s is not in group %s", member, group)
		}
		if where == "after" {
			at++
		}
	}
	before := d.Configuration()
	d.put(g.kind, g.at, g.elem.WithChildren(slices.Insert(children, at, primitive)...))
	if _, clone := d.resource(group); clone != nil {
		d.Notes = append(d.Notes, d.followIntoContainer(before, nil)...)
	}
	return nil
}

// isAt reports whether a member of a group is directly after or before another one; without where, any place will do.
func isAt(group *cib.Element, id, where, other string) bool {
	var ids []string
	for m := range group.Each("primitive") {
		ids = append(ids, m.ID())
	}
	at := slices.Index(ids, other)
	offset := map[string]int{"after": 1, "before": -1}[where]
	return where == "" || at >= 0 && slices.Index(ids, id) == at+offset
}

// RemoveFromGroup removes a primitive from a group. The primitive itself stays; the notes say what no longer applies to it.
func (d *Draft) RemoveFromGroup(group, id string) error {
	g, ok := d.findResource(group)
	if !ok || g.elem.Name() != "group" {
		return fmt.Errorf("there is no group %q", group)
	}
	children := slices.Clone(g.elem.Children())
	at := slices.IndexFunc(children, func(c *cib.Element) bool { return cib.IsResource(c.Name()) && c.ID() == id })
	if at < 0 {
		if e := d.Configuration().Child("resources").Find(id); e != nil && e.Name() == "primitive" {
			return nil // it is in no group, so there is nothing to do
		}
		return fmt.Errorf("%s is not in group %s", id, group)
	}
	children = slices.Delete(children, at, at+1)
	if !slices.ContainsFunc(children, func(c *cib.Element) bool { return cib.IsResource(c.Name()) }) {
		return fmt.Errorf("%s is the only resource in group %s; delete the group instead", id, group)
	}
	d.put(g.kind, g.at, g.elem.WithChildren(children...))
	for _, container := range slices.DeleteFunc([]*cib.Element{g.elem, g.in}, func(e *cib.Element) bool { return e == nil }) {
		d.Notes = append(d.Notes, lostInheritance(container, []string{id})...)
		for _, o := range d.objects() {
			if o.kind.section != "resources" && refersTo(o.elem, container.ID()) && !refersTo(o.elem, id) {
				d.Notes = append(d.Notes, fmt.Sprintf("%s %s no longer applies to %s", o.kind.keyword, o.id(), id))
			}
		}
	}
	return nil
}
