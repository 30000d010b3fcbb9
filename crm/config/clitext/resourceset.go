package clitext

import (
	"slices"
	"strconv"
	"strings"

	"systole/crm/config/cib"
)

// This file reads and prints the resource sets of constraints. In "a b ( c d ) [ e f ]", a and b form a sequential set, ( )
// encloses a set with sequential=false, and [ ] one that also has require-all=false. A constraint with few resources and no
// brackets has the "simple form" instead, which names them in XML attributes.

// oneSet is crmsh's word before a resource set that would otherwise be read as the simple form of a constraint.
const oneSet = "_rsc_set_"

// refs has the resources of a constraint: simple references, or sets.
type refs struct {
	simple []ref // set for the simple form
	sets   []*cib.Element
}

// ref is one resource with the role or action after its colon.
type ref struct {
	id, role string
}

// setReader reads resource sets. attr is the attribute for the word after a colon: role, or action in order
// constraints.
type setReader struct {
	b         *builder
	base      string // the prefix of generated set ids
	attr      string
	sets      []*cib.Element // the finished sets
	words     []ref          // all resources read so far
	needsSets bool           // brackets, set attributes or _rsc_set_ were seen

	open       string // the open bracket, "" outside
	openAt     word   // where that bracket is, for errors
	sequential string // as written for the current set: "true", "false" or ""
	requireAll string // likewise
	items      []ref  // the resources of the current set
}

// refs reads the resources of a constraint, up to a closing brace or a name=value option of the constraint. If there are at most
// simpleMax resources and no set syntax, it returns the simple form.
func (b *builder) refs(s *scan, base, attr string, simpleMax int) (refs, error) {
	r := setReader{b: b, base: base, attr: attr}
	s.words = append(slices.Clone(s.words[:s.pos]), splitBrackets(s.words[s.pos:])...)
	for s.more() {
		w := s.peek()
		name, value, isPair := w.pair()
		switch {
		case s.is("}"), simpleMax == 0 && strings.HasSuffix(w.text, ":"): // this is a score, so the closing brace is missing
			return r.finish(s, simpleMax)
		case s.is(oneSet):
			r.needsSets = true
		case s.is("(", "["):
			if r.open != "" {
				return refs{}, errorAt(w, "resource sets cannot be nested; close the previous set with %s", closing(r.open))
			}
			r.flush()
			r.open, r.openAt, r.needsSets = w.text, w, true
		case s.is(")", "]"):
			if closing(r.open) != w.text {
				return refs{}, errorAt(w, "this closing bracket has no matching opening bracket")
			}
			if len(r.items) == 0 {
				return refs{}, errorAt(w, "the set is empty; add a resource to it")
			}
			r.flush()
			r.open = ""
		case isPair && (name == "sequential" || name == "require-all"):
			canonical, ok := truth(value)
			if !ok {
				return refs{}, errorAt(w, "%s must be true or false", name)
			}
			r.needsSets = true
			if name == "sequential" {
				r.sequential = canonical
			} else {
				r.requireAll = canonical
			}
		case isPair:
			if r.open != "" {
				return refs{}, errorAt(w, "a set accepts only sequential= and require-all=; put other options after the closing bracket")
			}
			return r.finish(s, simpleMax)
		default:
			if err := r.add(w); err != nil {
				return refs{}, err
			}
		}
		s.next()
	}
	return r.finish(s, simpleMax)
}

// truth converts any spelling of a boolean to "true" or "false". ok is false if text is not a boolean.
func truth(text string) (canonical string, ok bool) {
	value, ok := cib.ParseBool(text)
	return strconv.FormatBool(value), ok
}

// splitBrackets splits words such as "(a" into the bracket and the resource.
func splitBrackets(words []word) []word {
	var out []word
	for _, w := range words {
		if w.quoted || len(w.text) < 2 {
			out = append(out, w)
			continue
		}
		text := w.text
		var before, after []word
		for len(text) > 0 && strings.ContainsRune("([{", rune(text[0])) {
			before = append(before, word{text: text[:1], eq: -1, line: w.line})
			text = text[1:]
		}
		for n := len(text); n > 0 && strings.ContainsRune(")]}", rune(text[n-1])); n = len(text) {
			after = append(after, word{text: text[n-1:], eq: -1, line: w.line})
			text = text[:n-1]
		}
		out = append(out, before...)
		if text != "" {
			out = append(out, word{text: text, eq: strings.IndexByte(text, '='), line: w.line})
		}
		slices.Reverse(after)
		out = append(out, after...)
	}
	return out
}

func closing(open string) string { return map[string]string{"(": ")", "[": "]"}[open] }

// add adds one reference. If its role differs from the one before, a new set begins.
func (r *setReader) add(w word) error {
	id, role := w.text, ""
	if i := strings.LastIndexByte(w.text, ':'); i >= 0 {
		id, role = w.text[:i], w.text[i+1:]
		if role == "" {
			return errorAt(w, "nothing after the colon; expected RESOURCE:%s", strings.ToUpper(r.attr))
		}
	}
	if !validID(id) {
		return errorAt(w, "not a valid resource id; if it includes a bracket, put spaces around the bracket")
	}
	if r.attr == "role" {
		role = roleName(role)
	} else {
		role, _ = fold(role, "start", "stop", "promote", "demote")
	}
	item := ref{id, role}
	if len(r.items) > 0 && r.items[0].role != role {
		sequential, requireAll := r.sequential, r.requireAll
		r.flush()
		if r.open != "" {
			r.sequential, r.requireAll = sequential, requireAll
		}
	}
	r.items = append(r.items, item)
	r.words = append(r.words, item)
	return nil
}

// flush ends the current set.
func (r *setReader) flush() {
	if len(r.items) == 0 {
		return
	}
	e := cib.New("resource_set")
	if r.requireAll == "false" || r.requireAll == "" && r.open == "[" {
		e = e.With("require-all", "false")
	}
	if r.sequential == "false" || r.sequential == "" && r.open != "" {
		e = e.With("sequential", "false")
	}
	if role := r.items[0].role; role != "" {
		e = e.With(r.attr, role)
	}
	e = e.With("id", r.b.freshNumber(r.base+"-", 0))
	for _, it := range r.items {
		e = e.Append(cib.New("resource_ref", "id", it.id))
	}
	r.sets = append(r.sets, e)
	r.items, r.sequential, r.requireAll = nil, "", ""
}

// finish returns what was read: the simple form if that is possible, and otherwise the sets.
func (r *setReader) finish(s *scan, simpleMax int) (refs, error) {
	if r.open != "" {
		return refs{}, errorAt(r.openAt, "the bracket is not closed; add %s", closing(r.open))
	}
	if !r.needsSets && len(r.words) <= simpleMax {
		for _, set := range r.sets { // these sets are discarded, so release their ids
			delete(r.b.local, set.ID())
		}
		return refs{simple: r.words}, nil
	}
	r.flush()
	if len(r.sets) == 0 {
		return refs{}, errorAt(s.peek(), "no resource given; specify at least one")
	}
	return refs{sets: r.sets}, nil
}

// printRefs writes the sets of a constraint, so that refs reads them back.
func printRefs(e *cib.Element, attr string, simpleMax int) string {
	var words []string
	noBrackets, total := true, 0
	afterBareSet, lastRole := false, "" // two sets in a row without brackets would be read as one, unless their roles differ
	for set := range e.Each("resource_set") {
		role := set.Get(attr)
		items := printSetRefs(set, role)
		total += len(items)
		sequential, requireAll := set.Get("sequential") != "false", set.Get("require-all") != "false"
		switch {
		case sequential && requireAll && (!afterBareSet || lastRole != role):
			words = append(words, items...)
			afterBareSet, lastRole = true, role
			continue
		case sequential && requireAll:
			words = append(words, bracket("(", items, "sequential=true", ")")...)
		case sequential:
			words = append(words, bracket("[", items, "sequential=true", "]")...)
		case requireAll:
			words = append(words, bracket("(", items, "", ")")...)
		default:
			words = append(words, bracket("[", items, "", "]")...)
		}
		afterBareSet, noBrackets = false, false
	}
	if noBrackets && total <= simpleMax {
		words = slices.Insert(words, 0, oneSet)
	}
	return strings.Join(words, " ")
}

func printSetRefs(set *cib.Element, role string) []string {
	var items []string
	for r := range set.Each("resource_ref") {
		items = append(items, withRole(r.ID(), role))
	}
	return items
}

func withRole(id, role string) string {
	if role == "" {
		return id
	}
	return id + ":" + role
}

func bracket(open string, items []string, attr, shut string) []string {
	words := append([]string{open}, items...)
	if attr != "" {
		words = append(words, attr)
	}
	return append(words, shut)
}
