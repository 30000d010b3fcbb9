package cib

import (
	"cmp"
	"strings"
)

// This file converts the elements of Heartbeat 2 and Pacemaker 0.6 (validate-with pacemaker-0.6, transitional-0.6 or
// none), as defined by Heartbeat 2's crm.dtd. It is part of [upgrader.translate], so its results must never change.

// ancient converts one element, whose children have been converted already.
func (u *upgrader) ancient(e *Element) []*Element {
	switch e.name {
	case "attributes": // the wrapper around nvpairs
		u.note("the obsolete <attributes> elements were removed; their nvpairs were moved into the enclosing sets")
		return e.children
	case "cluster_property_set", "crm_config":
		return []*Element{u.propertySet(e)}
	case "primitive", "group", "clone", "master_slave", "master":
		return []*Element{u.ancientResource(e)}
	case "op":
		e = hyphened(e)
		if prereq, ok := e.Lookup("prereq"); ok {
			e = e.Without("prereq").With("requires", prereq)
		}
		if disabled, ok := ParseBool(e.Get("disabled")); ok {
			e = e.Without("disabled").With("enabled", boolText(!disabled))
		}
		if _, ok := e.Lookup("interval"); !ok {
			e = e.With("interval", "0")
		}
		return []*Element{e}
	case "rsc_colocation":
		return []*Element{u.ancientColocation(hyphened(e))}
	case "rsc_order":
		return []*Element{u.ancientOrder(hyphened(e))}
	case "rule", "expression", "date_expression", "rsc_location", "date_spec":
		return []*Element{hyphened(e)}
	}
	return []*Element{e}
}

func boolText(b bool) string {
	if b {
		return "true"
	}
	return "false"
}

// hyphened replaces underscores in attribute names with hyphens, and capitalizes role names.
func hyphened(e *Element) *Element {
	for _, name := range []string{"role", "from_role", "to_role"} {
		if v, ok := e.Lookup(name); ok && v != "" {
			e = e.With(name, strings.ToUpper(v[:1])+v[1:])
		}
	}
	for _, a := range e.Attrs() {
		if strings.Contains(a.Name, "_") {
			list := e.AttrList()
			for i := range list {
				list[i].Name = strings.ReplaceAll(list[i].Name, "_", "-")
			}
			return e.withAttrs(list)
		}
	}
	return e
}

// propertySet moves the nvpairs that are direct children of crm_config into a new cluster_property_set.
func (u *upgrader) propertySet(e *Element) *Element {
	if e.name != "crm_config" || e.Child("nvpair") == nil {
		return e
	}
	set := New("cluster_property_set", "id", u.newID("cib-bootstrap-options"))
	rest := make([]*Element, 0, len(e.children))
	for _, c := range e.children {
		if c.name == "nvpair" {
			set = set.Append(c)
		} else {
			rest = append(rest, c)
		}
	}
	return e.WithChildren(append(rest, set)...)
}

// ancientOptions maps the old names of resource options to the names of their meta-attributes; "" if the option is dropped.
var ancientOptions = map[string]string{
	"is_managed": "is-managed", "restart_type": "restart-type", "multiple_active": "multiple-active", "resource_stickiness": "resource-stickiness",
	"priority": "priority", "ordered": "ordered", "collocated": "collocated", "notify": "notify", "interleave": "interleave",
	"globally_unique": "globally-unique", "max_masters": "master-max", "max_node_masters": "master-node-max",
	"clone_max": "clone-max", "clone_node_max": "clone-node-max", "master_max": "master-max", "master_node_max": "master-node-max",
	"target_role": "target-role", "is-managed": "is-managed", "resource_failure_stickiness": "",
}

// ancientResource turns options into meta-attributes. They may be XML attributes or instance attributes; of a primitive's
// instance attributes, only target_role and is_managed are options.
func (u *upgrader) ancientResource(e *Element) *Element {
	for _, a := range e.Attrs() {
		meta, known := ancientOptions[a.Name]
		if !known {
			continue
		}
		e = e.Without(a.Name)
		if meta != "" && a.Value != "default" {
			u.note("the %s setting of %q is now a meta-attribute", a.Name, e.ID())
			e = u.withMeta(e, meta, a.Value)
		}
	}
	isContainer := e.name != "primitive"
	for _, set := range e.children {
		if set.name != "instance_attributes" {
			continue
		}
		for _, pair := range set.children {
			meta := ancientOptions[pair.Get("name")]
			if meta == "" || !isContainer && meta != "target-role" && meta != "is-managed" {
				continue
			}
			at := set.IndexFunc(func(c *Element) bool { return c == pair })
			set = set.RemoveChild(at)
			u.note("the %s setting of %q is now a meta-attribute", pair.Get("name"), e.ID())
			e = u.withMeta(e.ReplaceChild(e.indexOf(set), set), meta, pair.Get("value"))
		}
		if len(set.children) == 0 {
			e = e.RemoveChild(e.indexOf(set))
		}
	}
	return e
}

func (u *upgrader) ancientColocation(e *Element) *Element {
	for _, a := range []Attr{{"from", "rsc"}, {"to", "with-rsc"}, {"from-role", "rsc-role"}, {"to-role", "with-rsc-role"}} { // old name, new name
		if v, ok := e.Lookup(a.Name); ok {
			e = e.Without(a.Name).With(a.Value, v)
			u.note("%s of colocation %q is now %s", a.Name, e.ID(), a.Value)
		}
	}
	return e
}

// ancientOrder converts an order constraint. The old "from=A to=B" starts A after B, unless type is "before", so it becomes
// "first=B then=A". The old attribute "action" is A's action, and "to_action" is B's.
func (u *upgrader) ancientOrder(e *Element) *Element {
	from, ok := e.Lookup("from")
	if !ok {
		return e
	}
	type side struct{ resource, action string }
	first, then := side{e.Get("to"), e.Get("to-action")}, side{from, e.Get("action")}
	if e.Get("type") == "before" {
		first, then = then, first
	}
	u.note("order constraint %q now uses the attributes \"first\" and \"then\"", e.ID())
	for _, name := range []string{"from", "to", "type", "action", "to-action"} {
		e = e.Without(name)
	}
	e = e.With("first", first.resource).With("then", then.resource)
	action := cmp.Or(first.action, then.action)
	if action != "" {
		e = e.With("first-action", action).With("then-action", cmp.Or(then.action, action))
	}
	return e
}
