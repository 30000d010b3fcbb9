package cib

import "slices"

// attributes holds an element's tag, attributes and character data. It is immutable. A large CIB has millions of
// attributes but few distinct layouts, so elements share their layout, and often the strings of their values.
type attributes struct {
	*layout
	values []string // one for each name in attrs, followed by the character data if there is any
}

// layout is the part that similar elements share: the tag and the names of the attributes, in order.
type layout struct {
	name  string
	attrs []string // the attribute names
	text  bool     // there is character data
}

// attributesOf builds attributes from a list. To save memory, it reuses the layout previous (which may be nil) if that is equal.
func attributesOf(previous *layout, name string, list []Attr, text string) attributes {
	a := attributes{&layout{name, make([]string, len(list)), text != ""}, make([]string, len(list), len(list)+1)}
	for i := range list {
		a.attrs[i], a.values[i] = list[i].Name, list[i].Value
	}
	if a.text {
		a.values = append(a.values, text)
	}
	if previous != nil && previous.name == name && previous.text == a.text && slices.Equal(previous.attrs, a.attrs) {
		a.layout = previous
	}
	return a
}

// attrPrefix is a node in the parser's trie of start tags. It stands for a tag and its first attribute names, such as
// <nvpair id name. It remembers what followed the last time, because tags repeat.
type attrPrefix struct {
	*layout
	next          map[*symbol]*attrPrefix // the prefixes with one more attribute, by that attribute's name
	predicted     *attrPrefix             // the entry of next that was used last
	predictedName *symbol                 // the attribute name that leads to predicted
	lastValue     string                  // the value that this prefix's last attribute had the last time
}

// with returns the prefix extended by one attribute, or nil if the attribute is a duplicate.
func (s *attrPrefix) with(name *symbol) *attrPrefix {
	if s.predictedName == name {
		return s.predicted
	}
	next := s.next[name]
	switch {
	case next != nil:
	case slices.Contains(s.attrs, name.text):
		return nil
	default:
		if s.next == nil {
			s.next = make(map[*symbol]*attrPrefix, 1)
		}
		next = &attrPrefix{layout: &layout{name: s.name, attrs: append(slices.Clip(s.attrs), name.text)}}
		s.next[name] = next
	}
	s.predicted, s.predictedName = next, name
	return next
}
