package change

import (
	"slices"

	"systole/crm/cib"
	"systole/crm/effective"
	"systole/crm/score"
)

// InForce narrows an attribute to the pair that gives it its value on a node. It returns the attribute as it is, and false, if
// the owner has no such pair of its own, or if the caller has named a set or a pair already.
func (a Attr) InForce(v *effective.View, owner *cib.Element, on effective.Attributes) (Attr, bool) {
	set, pair := v.Origin(owner, a.Tag, a.Name, on)
	if a.Set != "" || a.ID != "" || pair == nil || pair.Get("id-ref") != "" || !slices.Contains(owner.Children(), set) || a.mustAvoid(v, set) {
		return a, false
	}
	a.Set, a.ID = set.ID(), pair.ID()
	return a, true
}

// mustAvoid says whether a private change must stay out of a set.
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

// Target narrows an attribute to the place where [Set] takes effect on a node: the owner's pair that is in force, or else a set
// without a rule that overrides all others. A value in a template or behind an id-ref is overridden, not edited, because other
// objects share it. A set or a pair that the caller has named is left as it is.
func (a Attr) Target(v *effective.View, owner *cib.Element, on effective.Attributes) Attr {
	a.config = v.Config.Source
	if at, own := a.InForce(v, owner, on); own || a.Set != "" || a.ID != "" {
		return at
	}
	at := a
	if overriding, _ := v.Origin(owner, a.Tag, a.Name, on); overriding != nil && score.ParseOr(overriding.Get("score"), 0) > 0 {
		at.score = overriding.Get("score") // of equal scores the later set wins
	}
	for at.Set = a.Default; ; at.Set += "-1" {
		set := owner.Find(at.Set)
		if set == nil && cib.FindID(v.Config.Source, at.Set) == nil {
			return at
		}
		if set != nil && set.Name() == a.Tag && set.Child("rule") == nil {
			trial, _, _ := Set(owner, at, "any value")
			if winner, own := a.InForce(v, trial, on); own && winner.Set == at.Set {
				return at
			}
		}
	}
}
