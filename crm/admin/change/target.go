package change

import (
	"slices"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/score"
	"systole/crm/control/restart"
)

// This file decides where to write an attribute. An object can have several sets of attributes (<nvpair> elements),
// with rules and scores, so a value written to the wrong set would have no effect. For example, if a set with score 10
// already has target-role=Stopped, "crm resource start" must change that nvpair, and not add one to the default set.

// InForce narrows the selector to the owner's own nvpair that is in effect on a node, which may be nil. It returns the
// selector unchanged, and false, if the value is unset or inherited, or if the selector already names a location.
func (a Attr) InForce(v *effective.View, owner *cib.Element, node effective.Attributes) (Attr, bool) {
	owner = withoutRestart(owner)
	set, pair := v.Origin(owner, a.Tag, a.Name, node)
	isOwn := pair != nil && pair.Get("id-ref") == "" && slices.Contains(owner.Children(), set)
	if a.Set != "" || a.ID != "" || !isOwn || a.mustAvoid(v, set) {
		return a, false
	}
	a.Set, a.ID = set.ID(), pair.ID()
	return a, true
}

// withoutRestart hides the marks of a restart that is under way. A value that was written to one would be deleted with it.
func withoutRestart(owner *cib.Element) *cib.Element {
	for set := range owner.Each("meta_attributes") {
		owner = restart.Without(owner, restart.Marks(set))
	}
	return owner
}

// mustAvoid reports whether the change is Private, and another object refers to set by id-ref.
func (a Attr) mustAvoid(v *effective.View, set *cib.Element) bool {
	if !a.Private {
		return false
	}
	for e := range cib.All(v.Config.Source) {
		if e.Get("id-ref") == set.ID() {
			return true
		}
	}
	return false
}

// Target narrows the selector to the location at which [Set] takes effect on a node: the nvpair that is in effect, or
// else a set without a rule that overrides all others. A value from a template or an id-ref is overridden, never
// edited, because other objects share it. A set or nvpair that the caller has named is kept.
func (a Attr) Target(v *effective.View, owner *cib.Element, node effective.Attributes) Attr {
	a.config, owner = v.Config.Source, withoutRestart(owner)
	if inForce, isOwn := a.InForce(v, owner, node); isOwn || a.Set != "" || a.ID != "" {
		return inForce
	}
	target := a
	current, _ := v.Origin(owner, a.Tag, a.Name, node)
	if current != nil && score.ParseOr(current.Get("score"), 0) > 0 {
		target.score = current.Get("score") // enough to override current: if scores are equal, the later set wins
	}
	// Try the default ID, then with "-1" appended, until it is unused or names a set in which the value would win.
	for target.Set = a.Default; ; target.Set += "-1" {
		set := owner.Find(target.Set)
		if set == nil && cib.FindID(v.Config.Source, target.Set) == nil {
			return target
		}
		if set != nil && set.Name() == a.Tag && set.Child("rule") == nil {
			trial, _, _ := Set(owner, target, "any value")
			if winner, isOwn := a.InForce(v, trial, node); isOwn && winner.Set == target.Set {
				return target
			}
		}
	}
}
