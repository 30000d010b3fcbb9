package rules

import (
	"cmp"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/score"
)

// Sets evaluates attribute sets, such as <instance_attributes>: lists of name/value pairs, with an optional rule that says when
// the set applies, and a score that ranks it. A set or pair may instead refer to another one by id-ref.
type Sets struct {
	// RecheckBy is the earliest time at which a rule evaluated so far may change its result; zero if never.
	RecheckBy time.Time

	configuration *cib.Element            // what id-refs refer to
	elements      map[string]*cib.Element // the index for Resolve, by "TAG ID"; built on first use
}

// NewSets returns a Sets that resolves id-refs within a configuration section.
func NewSets(configuration *cib.Element) *Sets { return &Sets{configuration: configuration} }

// Collect adds the values of the sets that apply to into. It never overwrites a value, so the first source wins.
func (s *Sets) Collect(into map[string]string, sets []*cib.Element, facts Facts) {
	for _, set := range s.Ranked(sets) {
		if s.Applies(set, facts) {
			s.Pairs(into, set)
		}
	}
}

// Ranked resolves the sets and sorts them by precedence: the higher score first, and on a tie the later set.
func (s *Sets) Ranked(sets []*cib.Element) []*cib.Element {
	ranked := make([]*cib.Element, 0, len(sets))
	for _, set := range slices.Backward(sets) {
		ranked = append(ranked, s.Resolve(set))
	}
	if len(ranked) > 1 {
		slices.SortStableFunc(ranked, func(a, b *cib.Element) int {
			return cmp.Compare(score.ParseOr(b.Get("score"), 0), score.ParseOr(a.Get("score"), 0))
		})
	}
	return ranked
}

// Applies reports whether the rules of a set hold for the facts.
func (s *Sets) Applies(set *cib.Element, facts Facts) bool {
	facts.Sets = s
	return s.Holds(EvalAll(set, facts))
}

// Pairs copies the pairs of one set to the map into, without checking the set's rules. It skips names that the map already has,
// and the value "#default", which means "not set here".
func (s *Sets) Pairs(into map[string]string, set *cib.Element) {
	for _, pair := range set.Children() {
		switch pair.Name() {
		case "attributes": // the first schemas have the pairs one level deeper
			s.Pairs(into, pair)
		case "nvpair":
			target := s.Resolve(pair)
			name := cmp.Or(pair.Get("name"), target.Get("name"))
			value, given := target.Lookup("value")
			if _, have := into[name]; name != "" && given && !have && value != "#default" {
				into[name] = value
			}
		}
	}
}

// Holds reports whether an evaluated rule applies, and records in RecheckBy when that may change.
func (s *Sets) Holds(a Answer) bool {
	s.Recheck(a.Next)
	return a.Holds()
}

// Recheck sets RecheckBy to at, if at is earlier. The zero time means never.
func (s *Sets) Recheck(at time.Time) { s.RecheckBy = earlier(s.RecheckBy, at) }

// Resolve returns the element that e's id-ref names. It returns e itself if e has no id-ref, or the target is missing.
func (s *Sets) Resolve(e *cib.Element) *cib.Element {
	id, refers := e.Lookup("id-ref")
	if !refers {
		return e
	}
	if s.elements == nil {
		s.elements = map[string]*cib.Element{}
		for other := range cib.All(s.configuration) {
			key := other.Name() + " " + other.ID()
			if _, have := s.elements[key]; !have && other.ID() != "" {
				s.elements[key] = other
			}
		}
	}
	return cmp.Or(s.elements[e.Name()+" "+id], e)
}
