package pair

import (
	"slices"
	"strconv"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/control/division"
)

// This file applies the changes that a machine accepted without its peer (amendment.go) to another version of the
// configuration: that of the shared log when the peer is back, or the private copy after a daemon restart.

// Replay returns the CIB root with a node's amendments applied. Amendments of a deleted resource are dropped.
func (all Amendments) Replay(root *cib.Element, node string, now time.Time) *cib.Element {
	configuration := root.Child("configuration")
	for _, a := range all {
		configuration = replay{a, node, configuration, now}.apply(configuration)
	}
	return withSection(root, configuration)
}

// AfterReboot returns the amendments that a machine still commits when it has rebooted. It drops those of what its peer runs: a
// machine that was fenced must not come back, and stop a service that has been taken over.
func (all Amendments) AfterReboot(v *effective.View, onPeer []string) Amendments {
	return slices.DeleteFunc(slices.Clone(all), func(a Amendment) bool {
		r, configured := v.Resource(a.Resource)
		return configured && slices.ContainsFunc(division.PrimitivesIn(r.Resource), func(id string) bool { return slices.Contains(onPeer, id) })
	})
}

// replay applies one amendment to a configuration.
type replay struct {
	Amendment
	node          string
	configuration *cib.Element
	now           time.Time
}

// apply finds the amended resource or node below e, and returns e with the new value.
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

// setValue sets or deletes the attribute of a resource or node. It reuses an attribute set if no id-ref points to the set and no
// other set would override the value. Otherwise it adds a set.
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

// isPlainSet reports whether an attribute set has no rule, and is not a reference to another.
func isPlainSet(set *cib.Element) bool { return set.Child("rule") == nil && set.Get("id-ref") == "" }

// shared reports whether something refers to a set or to one of its pairs.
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
