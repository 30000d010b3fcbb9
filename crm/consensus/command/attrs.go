package command

import (
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/config/score"
)

// This file applies entries that change transient node attributes, such as fail counts and promotion scores.

// apply returns the status section with all of a's attribute changes made.
func (a *Attrs) apply(c *cib.CIB, status *cib.Element) (*cib.Element, error) {
	if a.Node == "" {
		return status, exit.Errorf(exit.DataErr, "the attribute entry does not name a node")
	}
	for _, change := range a.Changes {
		if change.Name == "" {
			return status, exit.Errorf(exit.DataErr, "the attribute entry for %s contains an unnamed attribute", a.Node)
		}
	}
	return editNode(c, status, cib.Clean(a.Node), cib.Clean(a.ID), func(state *cib.Element) *cib.Element {
		for _, change := range a.Changes {
			state = change.apply(state)
		}
		return state
	}), nil
}

// apply makes one change in the node's transient_attributes. Without a.Set, it prefers the node's default set, unless only
// another set has the attribute.
func (a AttrChange) apply(state *cib.Element) *cib.Element {
	if a.Delete && state.Child("transient_attributes") == nil {
		return state
	}
	return editChild(state, "transient_attributes", func(transient *cib.Element) *cib.Element {
		if transient.ID() == "" {
			transient = transient.With("id", state.ID())
		}
		set := cib.Clean(a.Set)
		if set == "" {
			set = "status-" + state.ID()
		}
		i := transient.IndexFunc(func(e *cib.Element) bool { return e.ID() == set })
		if a.Set == "" && (i < 0 || a.find(transient.Children()[i]) < 0) {
			if has := transient.IndexFunc(func(e *cib.Element) bool { return a.find(e) >= 0 }); has >= 0 {
				i = has
			}
		}
		switch {
		case i >= 0:
			return transient.ReplaceChild(i, a.edit(transient.Children()[i]))
		case a.Delete:
			return transient
		}
		return transient.Append(a.edit(cib.New("instance_attributes", "id", set)))
	})
}

// find returns the index of the attribute's nvpair in a set, or -1.
func (a AttrChange) find(set *cib.Element) int {
	name := cib.Clean(a.Name)
	return set.IndexFunc(func(e *cib.Element) bool { return e.Name() == "nvpair" && e.Get("name") == name })
}

func (a AttrChange) edit(set *cib.Element) *cib.Element {
	i := a.find(set)
	switch {
	case a.Delete && i < 0:
		return set
	case a.Delete:
		return set.RemoveChild(i)
	case i < 0:
		name := cib.Clean(a.Name)
		return set.Append(cib.New("nvpair", "id", set.ID()+"-"+cib.CleanID(name), "name", name, "value", a.value("0")))
	}
	pair := set.Children()[i]
	return set.ReplaceChild(i, pair.With("value", a.value(pair.Get("value"))))
}

func (a AttrChange) value(have string) string {
	if a.Add == 0 {
		return cib.Clean(a.Value)
	}
	return score.ParseOr(have, 0).Add(score.Of(int64(a.Add))).String()
}

// isFailureOf reports whether an attribute records failures of a resource and an operation ("stop_0"); "" matches any.
func isFailureOf(attr, resource, operation string) bool {
	f, ok := model.ParseFailureAttr(attr)
	ofResource := resource == "" || f.Resource == resource
	ofOperation := operation == "" || f.Operation == "" || f.Operation == operation
	return ok && ofResource && ofOperation
}
