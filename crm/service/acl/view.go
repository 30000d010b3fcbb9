package acl

import (
	"maps"
	"slices"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/redact"
)

// Sight is one user's filtered view of one CIB. It is immutable.
type Sight struct {
	rules  rules
	whole  *cib.Element
	marks  map[*cib.Element]right // the right at each element of whole that a permission selects
	shown  *cib.Element
	origin map[*cib.Element]*cib.Element // the original of each shown element that differs from it
	hidden *strings.Replacer             // redacts the values that appear nowhere in shown
}

// Look returns a user's view of a CIB, or nil (full access) if ACLs are disabled. ask tells which agent parameters are private,
// and may be nil. The error carries [exit.InsufficientPriv], and is safe to show to the user.
func Look(c *cib.CIB, u User, now time.Time, ask redact.Marks) (*Sight, error) {
	if !Enforced(c, now) {
		return nil, nil
	}
	r, err := rulesOf(c, u, ask)
	if err != nil {
		return nil, err
	}
	return r.view(c.Root())
}

// view filters a document, and collects the hidden values that are visible nowhere else, so that texts can be redacted.
func (r rules) view(root *cib.Element) (*Sight, error) {
	marks, err := r.marks(root)
	if err != nil {
		return nil, err
	}
	s := &Sight{rules: r, whole: root, marks: marks, origin: map[*cib.Element]*cib.Element{}}
	secret := map[string]bool{}
	s.shown = s.show(root, none, 0, secret)
	if slices.ContainsFunc(r.permissions, func(p *cib.Element) bool { return p.Get("xpath") == redact.XPath }) {
		found := redact.Find(root, r.private)
		for e := range found {
			delete(secret, e.Get("name")) // only the value is secret, and words such as "token" are in many texts
		}
		for e := range found {
			secret[e.Get("value")] = true // a second pass, because a secret value may equal one of those names
		}
	}
	for e := range cib.All(s.shown) {
		for _, a := range e.Attrs() {
			if !isAgentOutput(a.Name) {
				delete(secret, a.Value)
			}
		}
		delete(secret, e.Text())
	}
	s.hidden = redact.Blotter(slices.Collect(maps.Keys(secret))...)
	if status := s.shown.IndexFunc(func(e *cib.Element) bool { return e.Name() == "status" }); status >= 0 {
		s.shown = s.replaced(s.shown, s.shown.ReplaceChild(status, s.redactOutput(s.shown.Children()[status])))
	}
	return s, nil
}

// isAgentOutput reports whether an attribute holds an agent's output, which may repeat hidden values.
func isAgentOutput(attr string) bool { return attr == "exit-reason" }

// publicRootAttrs are the attributes of <cib> that every user sees, because no tool works without them.
var publicRootAttrs = []string{"crm_feature_set", "validate-with", "admin_epoch", "epoch", "num_updates", "have-quorum"}

// skeleton are the sections that every CIB has.
var skeleton = []string{"configuration", "status", "crm_config", "nodes", "resources", "constraints"}

// show returns the visible part of e, or nil. An unreadable element with readable descendants keeps only its id. All
// values that are left out are added to secret.
func (s *Sight) show(e *cib.Element, inherited right, depth int, secret map[string]bool) *cib.Element {
	here := s.rightAt(e, inherited)
	readable := here == read || here == write
	children := make([]*cib.Element, 0, len(e.Children()))
	for _, c := range e.Children() {
		if seen := s.show(c, here, depth+1, secret); seen != nil {
			children = append(children, seen)
		}
	}
	if readable {
		if slices.Equal(children, e.Children()) {
			return e
		}
		return s.replaced(e, e.WithChildren(children...))
	}
	kept := []string{"id"}
	if depth == 0 {
		kept = publicRootAttrs
	}
	bare := cib.New(e.Name()).WithChildren(children...)
	isSkeleton := depth == 0 || depth < 3 && slices.Contains(skeleton, e.Name())
	isShown := isSkeleton || len(children) > 0
	for _, a := range e.Attrs() {
		if isShown && slices.Contains(kept, a.Name) {
			bare = bare.With(a.Name, a.Value)
		} else {
			secret[a.Value] = true
		}
	}
	secret[e.Text()] = true
	if !isShown {
		return nil
	}
	return s.replaced(e, bare)
}

// rightAt returns the right at an element: its own, or else the inherited one.
func (s *Sight) rightAt(e *cib.Element, inherited right) right {
	if own, marked := s.marks[e]; marked {
		return own
	}
	return inherited
}

// replaced records that next is a filtered copy of the same original as e.
func (s *Sight) replaced(e, next *cib.Element) *cib.Element {
	if next != e {
		s.origin[next] = s.real(e)
	}
	return next
}

// real returns the element of the whole document that a shown one stands for.
func (s *Sight) real(shown *cib.Element) *cib.Element {
	if e, ok := s.origin[shown]; ok {
		return e
	}
	return shown
}

// redactOutput removes hidden values from the agents' output in e and its descendants.
func (s *Sight) redactOutput(e *cib.Element) *cib.Element {
	next := e
	for _, a := range e.Attrs() {
		if text := s.Blot(a.Value); isAgentOutput(a.Name) && text != a.Value {
			next = next.With(a.Name, text)
		}
	}
	return s.replaced(e, eachChild(next, s.redactOutput))
}

// eachChild returns e with each child replaced by f(child); e itself if nothing changes.
func eachChild(e *cib.Element, f func(*cib.Element) *cib.Element) *cib.Element {
	children := make([]*cib.Element, len(e.Children()))
	for i, c := range e.Children() {
		children[i] = f(c)
	}
	if slices.Equal(children, e.Children()) {
		return e
	}
	return e.WithChildren(children...)
}

// Shown returns the CIB as the user sees it.
func (s *Sight) Shown() *cib.Element { return s.shown }

// Whole returns the CIB with what the user does not see. It must not be shown.
func (s *Sight) Whole() *cib.Element { return s.whole }

// Blot redacts, in any text, the values that are hidden from the user.
func (s *Sight) Blot(text string) string { return s.hidden.Replace(text) }

// Of returns the user's view of another document, such as an earlier CIB. Values that are hidden now are redacted there too.
func (s *Sight) Of(root *cib.Element) (*cib.Element, error) {
	other, err := s.rules.view(root)
	if err != nil {
		return nil, err
	}
	return s.redactAll(other.shown), nil
}

func (s *Sight) redactAll(e *cib.Element) *cib.Element {
	next := e
	for _, a := range e.Attrs() {
		if text := s.Blot(a.Value); text != a.Value {
			next = next.With(a.Name, text)
		}
	}
	if text := s.Blot(e.Text()); text != e.Text() {
		next = next.WithText(text)
	}
	return eachChild(next, s.redactAll)
}

// Reads reports whether the user may read all of the element at a path of tags. Without a path, that is the whole CIB.
func (s *Sight) Reads(section ...string) bool { return s.all(section, read, write) }

// ReadsAllButSecrets is like [Sight.Reads], but ignores the permission "deny secrets".
func (s *Sight) ReadsAllButSecrets(section ...string) bool {
	r := s.rules
	r.permissions = slices.DeleteFunc(slices.Clone(r.permissions), func(p *cib.Element) bool { return p.Get("xpath") == redact.XPath })
	marks, err := r.marks(s.whole)
	return err == nil && (&Sight{whole: s.whole, marks: marks}).Reads(section...)
}

// Writes reports whether the user may change all of a section.
func (s *Sight) Writes(section ...string) bool { return s.all(section, write) }

func (s *Sight) all(section []string, enough ...right) bool {
	e, here := s.whole, s.rightAt(s.whole, none)
	for _, tag := range section {
		if e = e.Child(tag); e == nil {
			return false
		}
		here = s.rightAt(e, here)
	}
	return s.every(e, here, enough)
}

func (s *Sight) every(e *cib.Element, here right, enough []right) bool {
	return slices.Contains(enough, here) && !slices.ContainsFunc(e.Children(), func(c *cib.Element) bool {
		return !s.every(c, s.rightAt(c, here), enough)
	})
}
