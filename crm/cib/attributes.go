package cib

import "slices"

// attributes are what appears in the tag of an element, and its character data. They are immutable, as the element is. A large CIB has
// millions of attributes, but few kinds of element, and most values appear in many elements: so elements share both.
type attributes struct {
	*kind
	values []string // as many as the kind has names; the character data comes last
}

// kind is what elements have in common that have the same name and the same attributes.
type kind struct {
	name  string
	attrs []string // their names
	text  bool     // there is character data
}

// attributesOf makes attributes. They share the kind of those before them, if it is the same.
func attributesOf(before *kind, name string, list []Attr, text string) attributes {
	a := attributes{&kind{name, make([]string, len(list)), text != ""}, make([]string, len(list), len(list)+1)}
	for i := range list {
		a.attrs[i], a.values[i] = list[i].Name, list[i].Value
	}
	if a.text {
		a.values = append(a.values, text)
	}
	if before != nil && before.name == name && before.text == a.text && slices.Equal(before.attrs, a.attrs) {
		a.kind = before
	}
	return a
}

// series is what a parser knows of tags that begin with the same attributes.
type series struct {
	*kind
	next  map[*word]*series // with one attribute more, by its name
	usual *series           // the last of them
	after *word             // its last attribute

	// said is how the last attribute stood in the document the last time it was plain, and value what that means.
	said  []byte
	value string
}

// with is the series with one attribute more, nil if it has that already.
func (s *series) with(name *word) *series {
	if s.after == name {
		return s.usual
	}
	next := s.next[name]
	switch {
	case next != nil:
	case slices.Contains(s.attrs, name.text):
		return nil
	default:
		if s.next == nil {
			s.next = make(map[*word]*series, 1)
		}
		next = &series{kind: &kind{name: s.name, attrs: append(slices.Clip(s.attrs), name.text)}}
		s.next[name] = next
	}
	s.usual, s.after = next, name
	return next
}
