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

// AfterReboot returns the amendments that a machine still commits when it has rebooted. It drops those of what its peer
// runs: a machine that was fenced must not come back, and stop a service that has been taken over.
func (all Amendments) AfterReboot(v *effective.View, onPeer []string) Amendments {
	return slices.DeleteFunc(slices.Clone(all), func(a Amendment) bool {
		r, configured := v.Resource(a.Resource)
		runsOnPeer := func(id string) bool { return slices.Contains(onPeer, id) }
		return configured && slices.ContainsFunc(division.PrimitivesIn(r.Resource), runsOnPeer)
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

// setValue sets or deletes the attribute of a resource or node, in its attribute sets with this tag.
func (r replay) setValue(owner *cib.Element, tag string) *cib.Element {
	// A new value in a set to which an id-ref points would reach other resources too.
	editable := func(set *cib.Element) bool {
		if set.Name() != tag || !isPlainSet(set) {
			return false
		}
		return r.Value == "" || !r.isReferenced(set)
	}
	isOldValue := func(nvpair *cib.Element) bool { return nvpair.Get("name") == r.Name }
	for i, set := range owner.Children() {
		if editable(set) {
			owner = owner.ReplaceChild(i, prune(set, isOldValue))
		}
	}
	if r.Value == "" {
		return owner
	}

	id := r.Resource + "-" + tag
	if r.Resource == "" {
		id = "nodes-" + owner.ID()
	}
	nvpair := cib.New("nvpair", "id", r.unusedID(id+"-"+r.Name), "name", r.Name, "value", r.Value)
	newSet := cib.New(tag, "id", r.unusedID(id)).Append(nvpair)
	changed := owner.InsertChild(0, newSet)
	if i := owner.IndexFunc(editable); i >= 0 { // prefer a set that exists
		changed = owner.ReplaceChild(i, owner.Children()[i].Append(nvpair))
	}
	isOverridden := effective.OnlySets(r.configuration, r.now).Values(changed, tag)[r.Name] != r.Value
	if isOverridden {
		return owner.InsertChild(0, newSet.With("score", "INFINITY"))
	}
	return changed
}

// isPlainSet reports whether an attribute set has no rule, and is not a reference to another.
func isPlainSet(set *cib.Element) bool { return set.Child("rule") == nil && set.Get("id-ref") == "" }

// isReferenced reports whether something refers to a set or to one of its pairs.
func (r replay) isReferenced(set *cib.Element) bool {
	return slices.ContainsFunc(slices.Collect(cib.All(r.configuration)), func(e *cib.Element) bool {
		id := e.Get("id-ref")
		if id == "" {
			return false
		}
		return id == set.ID() || set.Find(id) != nil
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
