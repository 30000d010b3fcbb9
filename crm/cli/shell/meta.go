package shell

import (
	"context"
	"slices"
	"time"

	"systole/crm/admin/change"
	"systole/crm/cib"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/crm/model"
)

// This file sets meta attributes of resources, such as target-role for "crm resource start" and "stop".

// changeEach applies edit, in one commit, to each resource that words name. It returns their IDs and the new CIB, which
// is nil if nothing was committed. goalFor, if not nil, gives the goal that -w checks for each resource.
func (c *Call) changeEach(ctx context.Context, words []string, edit func(root *cib.Element, id string) (*cib.Element, error), goalFor func(id string) goal) (ids []string, after *cib.Element, err error) {
	var goals []goal
	if goalFor != nil {
		goals = append(goals, allOf(&ids, goalFor))
	}
	err = c.update(ctx, c.name, func(root *cib.Element) (_ *cib.Element, err error) {
		ids = expandNames(root, words)
		for _, id := range ids {
			if err = refuseInstance(root, id); err != nil {
				return nil, err
			}
			if root, err = edit(root, id); err != nil {
				return nil, err
			}
		}
		after = root
		return root, nil
	}, goals...)
	if err != nil && exit.Of(err) != exit.Unsatisfied { // Unsatisfied: the change was committed, but -w found a missed goal
		return nil, nil, err
	}
	return ids, after, err
}

// setRole makes the command start, stop, promote or demote, which sets target-role.
func setRole(role string, goalFor func(id string) goal) func(context.Context, *Call) error {
	return func(ctx context.Context, c *Call) error {
		ids, after, err := c.changeEach(ctx, c.Args, func(root *cib.Element, id string) (_ *cib.Element, err error) {
			if role == "Promoted" || role == "Unpromoted" {
				if id, err = promotable(root, id, c.Now()); err != nil {
					return nil, err
				}
			}
			return withMeta(root, id, "target-role", role, nil, c.Now())
		}, goalFor)
		c.warnIfUnmanaged(after, ids)
		return err
	}
}

// promotable returns the id of the promotable clone that a resource is, or is in.
func promotable(root *cib.Element, id string, now time.Time) (string, error) {
	e, err := mustExist(root, id)
	if err != nil {
		return "", err
	}
	v := effective.Read(root, now)
	r, ok := v.Resource(e.ID())
	if !ok || !v.Promotable(r) {
		return "", exit.Errorf(exit.Usage, "%s is not promotable; only a clone with promotable=true has roles", id)
	}
	return r.Outermost().ID, nil
}

// metaOwner returns the element that holds a resource's meta attributes: its clone if it is directly in one, or else itself.
func metaOwner(root *cib.Element, id string) (*cib.Element, error) {
	if _, parent := change.Resource(root, id); parent != nil && (parent.Name() == "clone" || parent.Name() == "master") {
		return parent, nil
	}
	return mustExist(root, id)
}

// withMeta sets a meta attribute of a resource. In a group or clone it also deletes the members' own values, which would override
// the new one. If keeps is not nil and returns true for a member's value, that value stays, unless the member is directly in a
// clone.
func withMeta(root *cib.Element, id, name, value string, keeps func(value string) bool, now time.Time) (*cib.Element, error) {
	owner, err := metaOwner(root, id)
	if err != nil {
		return nil, err
	}
	if owner.Name() == "primitive" {
		return putMeta(root, owner.ID(), name, value, now), nil
	}
	var members []string
	v := effective.Read(root, now)
	for _, r := range v.Resources() {
		if !slices.ContainsFunc(r.Within, func(outer *model.Resource) bool { return outer.ID == owner.ID() }) {
			continue
		}
		memberOwner, _ := metaOwner(root, r.ID)
		if _, pair := v.Origin(r.Source, "meta_attributes", name, nil); pair == nil {
			continue
		}
		if keeps != nil && memberOwner.ID() == r.ID && keeps(v.Meta(r)[name]) {
			continue
		}
		members = append(members, r.ID)
		root = dropMeta(root, r.ID, name)
	}
	root = putMeta(root, owner.ID(), name, value, now)
	v = effective.Read(root, now)
	for _, id := range members { // a value from a template or an id-ref cannot be deleted here, so override it
		if r, _ := v.Resource(id); v.Meta(r)[name] != value {
			root = putMeta(root, id, name, value, now)
		}
	}
	return root, nil
}

// putMeta sets a meta attribute of a resource, if possible in an existing set that no other object refers to.
func putMeta(root *cib.Element, id, name, value string, now time.Time) *cib.Element {
	e, _ := change.Resource(root, id)
	attr := change.ResourceAttr("meta_attributes", id, name)
	attr.Private = true
	for set := range e.Each("meta_attributes") {
		if set.Child("rule") == nil && set.ID() != "" {
			attr.Default = set.ID()
			break
		}
	}
	return change.Put(root, e, attr, value, nil, now)
}

func dropMeta(root *cib.Element, id, name string) *cib.Element {
	e, _ := change.Resource(root, id)
	return change.With(root, e, change.DeleteAll(e, change.Attr{Tag: "meta_attributes", Name: name}))
}
