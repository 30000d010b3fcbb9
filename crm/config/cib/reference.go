package cib

import "strings"

// references checks that all ids are unique, and that every reference has a target.
func (v *validator) references(conf *Element) {
	ids := make(map[string]*Element)
	for at, e := range Walk(conf) {
		id, ok := e.Lookup("id")
		if !ok || !v.declares(e) {
			continue
		}
		if first := ids[id]; first != nil {
			v.add(Error, at, "the id %q is used both here and by the <%s> on line %d: rename one of the two", id, first.name, first.line)
			continue
		}
		ids[id] = e
	}
	for at, e := range Walk(conf) {
		v.refersTo(at, e, ids)
	}
}

// declares reports whether the element's id defines a name, rather than referring to one. Node ids are a separate namespace.
func (v vocabulary) declares(e *Element) bool {
	return v.ruleOf(e.name).attrs["id"].kind == "id"
}

func (v *validator) refersTo(at Path, e *Element, ids map[string]*Element) {
	attrs := v.ruleOf(e.name).attrs
	for _, a := range e.Attrs() {
		switch attrs[a.Name].kind {
		case "resource":
			if target := ids[a.Value]; target == nil || !IsResource(target.name) && target.name != "tag" && target.name != "template" {
				v.add(Error, at, "%s=%q is not a resource, template or tag: create it or fix the reference", a.Name, a.Value)
			}
		case "ref":
			switch target := ids[a.Value]; {
			case target == nil:
				v.add(Error, at, "%s=%q refers to nothing: no element has that id", a.Name, a.Value)
			case a.Name == "template" && target.name != "template":
				v.add(Warning, at, "template=%q is a <%s>, not a template: the resource is ignored", a.Value, target.name)
			case a.Name == "id-ref" && target.name != e.name && !isAttributeSet(target):
				v.add(Warning, at, "id-ref=%q is a <%s>, not a <%s>", a.Value, target.name, e.name)
			}
		case "aclrole":
			if target := ids[a.Value]; target == nil || target.name != "acl_role" {
				v.add(Error, at, "id=%q is not an acl_role: create it or fix the reference", a.Value)
			}
		case "devices":
			for device := range strings.SplitSeq(a.Value, ",") {
				if target := ids[strings.TrimSpace(device)]; target == nil || !IsResource(target.name) {
					v.add(Warning, at, "the device %q is not a resource: this fencing level cannot succeed", device)
				}
			}
		}
	}
	if e.name == "obj_ref" && ids[e.ID()] == nil {
		v.add(Warning, at, "the tag refers to %q, but no element has that id", e.ID())
	}
}

func isAttributeSet(e *Element) bool {
	switch e.name {
	case "meta_attributes", "instance_attributes", "cluster_property_set", "utilization":
		return true
	}
	return false
}
