package shell

import (
	"context"
	"slices"
	"time"

	"systole/crm/cib"
	"systole/crm/cli/change"
	"systole/crm/effective"
	"systole/crm/exit"
	"systole/crm/model"
)

// changeEach makes one change of all the resources that the words stand for. It returns their ids, and the CIB that came of it;
// none if it was not made. wanted may be nil.
func (c *Call) changeEach(ctx context.Context, words []string, edit func(root *cib.Element, id string) (*cib.Element, error), wanted func(id string) goal) (ids []string, after *cib.Element, err error) {
	var goals []goal
	if wanted != nil {
		goals = append(goals, allOf(&ids, wanted))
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
	if err != nil && exit.Of(err) != exit.Unsatisfied {
		return nil, nil, err
	}
	return ids, after, err
}

// setRole is start, stop, promote and demote.
func setRole(role string, wanted func(id string) goal) func(context.Context, *Call) error {
	return func(ctx context.Context, c *Call) error {
		ids, after, err := c.changeEach(ctx, c.Args, func(root *cib.Element, id string) (_ *cib.Element, err error) {
			if role == "Promoted" || role == "Unpromoted" {
				if id, err = promotable(root, id, c.Now()); err != nil {
					return nil, err
				}
			}
			return withMeta(root, id, "target-role", role, nil, c.Now())
		}, wanted)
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

// metaOwner is the resource that takes the meta attributes meant for one: the instances of a clone have no will of their own.
func metaOwner(root *cib.Element, id string) (*cib.Element, error) {
	if _, in := change.Resource(root, id); in != nil && (in.Name() == "clone" || in.Name() == "master") {
		return in, nil
	}
	return mustExist(root, id)
}

// withMeta gives a resource a meta attribute. What is in it loses its own value, which would outweigh that; but members
// that can be set apart keep a value for which spare is true. spare may be nil.
func withMeta(root *cib.Element, id, name, value string, spare func(value string) bool, now time.Time) (*cib.Element, error) {
	top, err := metaOwner(root, id)
	if err != nil {
		return nil, err
	}
	if top.Name() == "primitive" {
		return putMeta(root, top.ID(), name, value, now), nil
	}
	var members []string
	v := effective.Read(root, now)
	for _, r := range v.Resources() {
		if !slices.ContainsFunc(r.Within, func(outer *model.Resource) bool { return outer.ID == top.ID() }) {
			continue
		}
		own, _ := metaOwner(root, r.ID)
		if _, pair := v.Origin(r.Source, "meta_attributes", name, nil); pair == nil || spare != nil && own.ID() == r.ID && spare(v.Meta(r)[name]) {
			continue
		}
		members, root = append(members, r.ID), dropMeta(root, r.ID, name)
	}
	root = putMeta(root, top.ID(), name, value, now)
	v = effective.Read(root, now)
	for _, id := range members { // a value from a template or an id-ref is overridden only by one of its own
		if r, _ := v.Resource(id); v.Meta(r)[name] != value {
			root = putMeta(root, id, name, value, now)
		}
	}
	return root, nil
}

// putMeta sets a meta attribute of a resource, if possible in a set that it has and does not share.
func putMeta(root *cib.Element, id, name, value string, now time.Time) *cib.Element {
	e, _ := change.Resource(root, id)
	at := change.ResourceAttr("meta_attributes", id, name)
	at.Private = true
	for set := range e.Each("meta_attributes") {
		if set.Child("rule") == nil && set.ID() != "" {
			at.Default = set.ID()
			break
		}
	}
	return change.Put(root, e, at, value, nil, now)
}

// dropMeta takes a meta attribute of a resource away.
func dropMeta(root *cib.Element, id, name string) *cib.Element {
	e, _ := change.Resource(root, id)
	return change.With(root, e, change.DeleteAll(e, change.Attr{Tag: "meta_attributes", Name: name}))
}
