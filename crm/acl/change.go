package acl

import (
	"slices"
	"strings"

	"systole/crm/cib"
	"systole/crm/exit"
	"systole/crm/redact"
)

// Change merges next, the user's edited copy of [Sight.Shown], into the whole CIB. Hidden elements stay where they were.
// The error carries [exit.InsufficientPriv], and names nothing that is hidden from the user.
func (s *Sight) Change(next *cib.Element) (*cib.Element, error) {
	after := s.merge(s.shown, stampedAs(s.shown, next))
	if err := s.May(after); err != nil {
		return after, err
	}
	if countRedacted(after.Child("configuration")) > countRedacted(s.whole.Child("configuration")) { // a rollback to what [Sight.Of] has shown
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

// stamps are the attributes of <cib> that every change updates. admin_epoch is not one: only people raise it.
var stamps = []string{"epoch", "num_updates", "cib-last-written", "update-origin", "update-client", "update-user"}

// stampedAs is next with the stamps of another document.
func stampedAs(other, next *cib.Element) *cib.Element {
	for _, name := range stamps {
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
	stays := map[*cib.Element]bool{} // real children that are shown: true if still there
	for _, c := range shown.Children() {
		stays[s.real(c)] = false
	}
	for _, c := range matched {
		stays[s.real(c)] = true
	}
	behind := map[*cib.Element][]*cib.Element{} // hidden ones, by the shown one they follow
	var last *cib.Element
	for _, c := range real.Children() {
		if there, seen := stays[c]; !seen {
			behind[last] = append(behind[last], c)
		} else if there {
			last = c
		}
	}
	children := slices.Clone(behind[nil])
	for i, c := range next.Children() {
		if was := matched[i]; was != nil {
			children = append(append(children, s.merge(was, c)), behind[s.real(was)]...)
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
	next, err := s.written(after)
	if err != nil {
		return err
	}
	return s.mayCause(next)
}

// MayWrite is like May, but checks only the write rights, not the effects. It is meant for hypothetical documents.
func (s *Sight) MayWrite(after *cib.Element) error {
	_, err := s.written(after)
	return err
}

// written returns the user's rights in the changed document, if the user may write wherever it differs.
func (s *Sight) written(after *cib.Element) (*Sight, error) {
	after = stampedAs(s.whole, after)
	marks, err := s.rules.marks(after)
	if err != nil {
		return nil, err
	}
	next := &Sight{rules: s.rules, whole: after, marks: marks}
	if e := s.forbidden(next, s.whole, after, s.rightAt(s.whole, none), next.rightAt(after, none)); e != nil {
		what := "this"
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
	may := was == write && is == write
	if !may && !cib.Equal(before.WithChildren(), after.WithChildren()) {
		return before
	}
	matched := matchChildren(before.Children(), after.Children())
	kept := map[*cib.Element]bool{}
	var order []*cib.Element
	for i, c := range after.Children() {
		old := matched[i]
		if old == nil {
			if !next.mayAddOrRemove(c, next.rightAt(c, is)) || next.rightAt(c, is) != write && len(c.Children()) == 0 {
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
	if !may && !slices.Equal(order, stayed) {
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
