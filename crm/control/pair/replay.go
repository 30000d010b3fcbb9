package pair

import (
	"slices"
	"strconv"
	"time"

	"systole/crm/cib"
	"systole/crm/effective"
)

// This file makes amendments again in another version of the configuration: that of the log, or of a later branch.

// Replay returns a cib element with the amendments of a node. Those of a resource that has been deleted are dropped.
func (all Amendments) Replay(root *cib.Element, node string, now time.Time) *cib.Element {
	configuration := root.Child("configuration")
	for _, a := range all {
		configuration = replay{a, node, configuration, now}.apply(configuration)
	}
	return withSection(root, configuration)
}

// replay is one amendment on its way into a configuration.
type replay struct {
	Amendment
	node          string
	configuration *cib.Element
	now           time.Time
}

// apply finds the resource or node below an element.
func (r replay) apply(e *cib.Element) *cib.Element {
	switch {
	case cib.IsResource(e.Name()) && e.ID() == r.Resource:
		return r.setValue(e, "meta_attributes")
	case e.Name() == "node" && r.Resource == "" && e.Get("uname") == r.node:
		return r.setValue(e, "instance_attributes")
	}
	for i, child := range e.Children() {
		changed := r.apply(child)
		if changed != child {
			return e.ReplaceChild(i, changed)
		}
	}
	return e
}

// setValue gives an owner the value: in a set that only it uses if that has the effect, otherwise in a new one.
func (r replay) setValue(owner *cib.Element, tag string) *cib.Element {
	editable := func(set *cib.Element) bool {
		return set.Name() == tag && isPlainSet(set) && (r.Value == "" || !r.shared(set))
	}
	for i, set := range owner.Children() {
		if editable(set) {
			owner = owner.ReplaceChild(i, prune(set, func(pair *cib.Element) bool { return pair.Get("name") == r.Name }))
		}
	}
	if r.Value == "" {
		return owner
	}
	id := r.Resource + "-" + tag
	if r.Resource == "" {
		id = "nodes-" + owner.ID()
	}
	pair := cib.New("nvpair", "id", r.unusedID(id+"-"+r.Name), "name", r.Name, "value", r.Value)
	set := cib.New(tag, "id", r.unusedID(id)).Append(pair)
	changed := owner.InsertChild(0, set)
	i := owner.IndexFunc(editable)
	if i >= 0 {
		changed = owner.ReplaceChild(i, owner.Children()[i].Append(pair))
	}
	if effective.OnlySets(r.configuration, r.now).Values(changed, tag)[r.Name] != r.Value {
		return owner.InsertChild(0, set.With("score", "INFINITY"))
	}
	return changed
}

// isPlainSet says that a set of attributes has no rule, and is not a reference to another.
func isPlainSet(set *cib.Element) bool { return set.Child("rule") == nil && set.Get("id-ref") == "" }

// shared says whether something refers to a set or to one of its pairs.
func (r replay) shared(set *cib.Element) bool {
	return slices.ContainsFunc(slices.Collect(cib.All(r.configuration)), func(e *cib.Element) bool {
		id := e.Get("id-ref")
		return id != "" && (id == set.ID() || set.Find(id) != nil)
	})
}

// unusedID returns an id that the configuration does not have.
func (r replay) unusedID(wanted string) string {
	id := wanted
	for n := 1; cib.FindID(r.configuration, id) != nil; n++ {
		id = wanted + "-" + strconv.Itoa(n)
	}
	return id
}
