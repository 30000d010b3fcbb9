package acl

import (
	"slices"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/redact"
)

// Change merges next, the user's edited copy of [Sight.Shown], into the whole CIB. Hidden elements stay where they were.
// The error carries [exit.InsufficientPriv], and names nothing that is hidden from the user.
func (s *Sight) Change(next *cib.Element) (*cib.Element, error) {
	after := s.merge(s.shown, withBookkeepingOf(s.shown, next))
	if err := s.May(after); err != nil {
		return after, err
	}
	if countRedacted(after.Child("configuration")) > countRedacted(s.whole.Child("configuration")) { // e.g. a rollback to a redacted old version
		return after, exit.Errorf(exit.InsufficientPriv, "the change contains the placeholder %s, which stands for a value that user %s is not allowed to see; ask root to make the change", redact.Blotted, s.rules.user)
	}
	return after, nil
}

func countRedacted(in *cib.Element) (n int) {
	for e := range cib.All(in) {
		for _, a := range e.Attrs() {
			n += strings.Count(a.Value, redact.Blotted)
		}
	}
	return n
}

// bookkeepingAttrs are the attributes of <cib> that every change updates. admin_epoch is not one: only people raise it.
var bookkeepingAttrs = []string{"epoch", "num_updates", "cib-last-written", "update-origin", "update-client", "update-user"}

// withBookkeepingOf returns next with the bookkeepingAttrs of other, so that they do not count as a change by the user.
func withBookkeepingOf(other, next *cib.Element) *cib.Element {
	for _, name := range bookkeepingAttrs {
		if v, had := other.Lookup(name); had {
			next = next.With(name, v)
		} else {
			next = next.Without(name)
		}
	}
	return next
}

// merge applies the difference between shown and next to the real element behind shown.
func (s *Sight) merge(shown, next *cib.Element) *cib.Element {
	real := s.real(shown)
	if next == shown {
		return real
	}
	out := real
	for _, a := range next.Attrs() {
		if v, had := shown.Lookup(a.Name); !had || v != a.Value {
			out = out.With(a.Name, a.Value)
		}
	}
	for _, a := range shown.Attrs() {
		if _, has := next.Lookup(a.Name); !has {
			out = out.Without(a.Name)
		}
	}
	if next.Text() != shown.Text() {
		out = out.WithText(next.Text())
	}
	matched := matchChildren(shown.Children(), next.Children())
	stays := map[*cib.Element]bool{} // for each real child that is shown: true if the user has kept it
	for _, c := range shown.Children() {
		stays[s.real(c)] = false
	}
	for _, c := range matched {
		stays[s.real(c)] = true
	}
	hiddenAfter := map[*cib.Element][]*cib.Element{} // hidden children, by the kept child that precedes them
	var last *cib.Element
	for _, c := range real.Children() {
		if isKept, isShown := stays[c]; !isShown {
			hiddenAfter[last] = append(hiddenAfter[last], c)
		} else if isKept {
			last = c
		}
	}
	children := slices.Clone(hiddenAfter[nil])
	for i, c := range next.Children() {
		if was := matched[i]; was != nil {
			children = append(append(children, s.merge(was, c)), hiddenAfter[s.real(was)]...)
		} else {
			children = append(children, c)
		}
	}
	return out.WithChildren(children...)
}

// matchChildren maps each index in after to the same element in before: by tag and id, and among equal ones by order.
func matchChildren(before, after []*cib.Element) map[int]*cib.Element {
	type key struct{ tag, id string }
	left := map[key][]*cib.Element{}
	for _, e := range before {
		k := key{e.Name(), e.ID()}
		left[k] = append(left[k], e)
	}
	out := map[int]*cib.Element{}
	for i, e := range after {
		k := key{e.Name(), e.ID()}
		if len(left[k]) > 0 {
			out[i], left[k] = left[k][0], left[k][1:]
		}
	}
	return out
}

// May returns an error unless the user may change the whole CIB into after. Every change by a user must pass this check.
func (s *Sight) May(after *cib.Element) error {
	next, err := s.checkWrites(after)
	if err != nil {
		return err
	}
	return s.mayCause(next)
}

// MayWrite is like May, but checks only the write rights, not the effects. It is meant for hypothetical documents.
func (s *Sight) MayWrite(after *cib.Element) error {
	_, err := s.checkWrites(after)
	return err
}

// checkWrites returns the user's view of the changed document, or an error if a changed element is not writable.
func (s *Sight) checkWrites(after *cib.Element) (*Sight, error) {
	after = withBookkeepingOf(s.whole, after)
	marks, err := s.rules.marks(after)
	if err != nil {
		return nil, err
	}
	next := &Sight{rules: s.rules, whole: after, marks: marks}
	if e := s.forbidden(next, s.whole, after, s.rightAt(s.whole, none), next.rightAt(after, none)); e != nil {
		what := "this" // the error names the element only if that reveals no hidden id
		if id := e.ID(); id != "" && s.Blot(id) == id && (hasValue(s.shown, id) || !hasValue(s.whole, id)) {
			what = "<" + e.Name() + "> " + id
		}
		return nil, exit.Errorf(exit.InsufficientPriv, "user %s may not change %s: no role allows it", s.rules.user, what)
	}
	return next, nil
}

// hasValue reports whether any attribute in a document has the value.
func hasValue(root *cib.Element, value string) bool {
	for e := range cib.All(root) {
		if slices.ContainsFunc(e.AttrList(), func(a cib.Attr) bool { return a.Value == value }) {
			return true
		}
	}
	return false
}

// forbidden returns a changed element that the user may not change, or nil. A change needs write access both before (was)
// and after (is) it.
func (s *Sight) forbidden(next *Sight, before, after *cib.Element, was, is right) *cib.Element {
	if before == after {
		return nil
	}
	writable := was == write && is == write
	if !writable && !cib.Equal(before.WithChildren(), after.WithChildren()) {
		return before
	}
	matched := matchChildren(before.Children(), after.Children())
	kept := map[*cib.Element]bool{}
	var order []*cib.Element
	for i, c := range after.Children() {
		old := matched[i]
		if old == nil {
			atChild := next.rightAt(c, is)
			if !next.mayAddOrRemove(c, atChild) || atChild != write && len(c.Children()) == 0 { // an empty set needs write access
				return c
			}
			continue
		}
		kept[old] = true
		order = append(order, old)
		if e := s.forbidden(next, old, c, s.rightAt(old, was), next.rightAt(c, is)); e != nil {
			return e
		}
	}
	var stayed []*cib.Element
	for _, c := range before.Children() {
		if kept[c] {
			stayed = append(stayed, c)
		} else if !s.mayAddOrRemove(c, s.rightAt(c, was)) {
			return c
		}
	}
	if !writable && !slices.Equal(order, stayed) {
		return before
	}
	return nil
}

// containers are the attribute sets, which have no meaning without their content.
var containers = []string{"instance_attributes", "meta_attributes", "utilization", "transient_attributes"}

// mayAddOrRemove reports whether e may be created or deleted with all its content. A bare container needs only the rights
// to its content.
func (s *Sight) mayAddOrRemove(e *cib.Element, here right) bool {
	bare := slices.Contains(containers, e.Name()) && len(e.AttrList()) == 1 && e.ID() != "" && e.Text() == ""
	if here != write && !bare || here == deny {
		return false
	}
	return !slices.ContainsFunc(e.Children(), func(c *cib.Element) bool { return !s.mayAddOrRemove(c, s.rightAt(c, here)) })
}
