package change

import (
	"slices"
	"time"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
)

// This file sets meta attributes, such as target-role, so that they hold for a whole group or clone.

// MetaOwner returns the element that holds a resource's meta attributes: its clone if it is directly in one, or else itself.
func MetaOwner(root *cib.Element, id string) (*cib.Element, error) {
	e, parent := Resource(root, id)
	switch {
	case e == nil:
		return nil, exit.Errorf(exit.NoSuch, "there is no resource %q", id)
	case parent != nil && (parent.Name() == "clone" || parent.Name() == "master"):
		return parent, nil
	}
	return e, nil
}

// WithMeta sets a meta attribute of a resource. In a group or clone it also deletes the members' own values, which
// would override the new one.
//
// keepsMemberValue may be nil. If it returns true for a member's value, that value stays, unless the member is directly
// in a clone.
func WithMeta(
	root *cib.Element, id, name, value string, keepsMemberValue func(value string) bool, now time.Time,
) (*cib.Element, error) {
	owner, err := MetaOwner(root, id)
	if err != nil {
		return nil, err
	}
	if owner.Name() == "primitive" {
		return putMeta(root, owner.ID(), name, value, now), nil
	}
	var cleared []string // the members whose own value was dropped
	v := effective.Read(root, now)
	for _, r := range v.Resources() {
		if !slices.ContainsFunc(r.Within, func(outer *model.Resource) bool { return outer.ID == owner.ID() }) {
			continue
		}
		memberOwner, _ := MetaOwner(root, r.ID)
		if _, pair := v.Origin(r.Source, "meta_attributes", name, nil); pair == nil {
			continue // the member has no value of its own
		}
		isDirectlyInClone := memberOwner.ID() != r.ID
		if keepsMemberValue != nil && !isDirectlyInClone && keepsMemberValue(v.Meta(r)[name]) {
			continue
		}
		cleared = append(cleared, r.ID)
		root = DropMeta(root, r.ID, name)
	}
	root = putMeta(root, owner.ID(), name, value, now)
	v = effective.Read(root, now)
	for _, id := range cleared { // a value from a template or an id-ref cannot be deleted here, so override it
		if r, _ := v.Resource(id); v.Meta(r)[name] != value {
			root = putMeta(root, id, name, value, now)
		}
	}
	return root, nil
}

// putMeta sets a meta attribute of a resource, if possible in an existing set that no other object refers to.
func putMeta(root *cib.Element, id, name, value string, now time.Time) *cib.Element {
	e, _ := Resource(root, id)
	attr := ResourceAttr("meta_attributes", id, name)
	attr.Private = true
	for set := range e.Each("meta_attributes") {
		if set.Child("rule") == nil && set.ID() != "" {
			attr.Default = set.ID()
			break
		}
	}
	return Put(root, e, attr, value, nil, now)
}

// DropMeta deletes all values of a meta attribute of a resource.
func DropMeta(root *cib.Element, id, name string) *cib.Element {
	e, _ := Resource(root, id)
	return With(root, e, DeleteAll(e, Attr{Tag: "meta_attributes", Name: name}))
}
