package cib

import (
	"iter"
	"slices"
	"strings"
)

// Attr is one XML attribute; names and values are unescaped text.
type Attr struct{ Name, Value string }

// Element is one XML element of a CIB. It is immutable: methods that "change" it return a new element, which shares the unchanged
// parts. So a pointer may be kept, compared, and read from any goroutine. Make one with [New] or [Parse].
type Element struct {
	attributes
	children []*Element
	line     int32
	ordered  bool // the children are known to be in the order of their ids
}

// New makes an element from attribute pairs: New("nvpair", "id", "x", "name", "y").
// It panics on an odd number of strings, which is a mistake of the caller.
func New(name string, pairs ...string) *Element {
	if len(pairs)%2 != 0 {
		panic("cib.New: attribute without a value")
	}
	list := make([]Attr, 0, len(pairs)/2)
	for i := 0; i < len(pairs); i += 2 {
		list = append(list, Attr{pairs[i], pairs[i+1]})
	}
	return &Element{attributes: attributesOf(nil, name, list, "")}
}

// Name returns the tag; comments have the name "#comment" and their text in Text.
func (e *Element) Name() string { return e.name }

// Text returns the element's own character data. A CIB has it only in a few free-text places.
func (e *Element) Text() string {
	if !e.text {
		return ""
	}
	return e.values[len(e.attrs)]
}

// Line returns where the element began in the document it was parsed from, 1-based; 0 if made in memory.
func (e *Element) Line() int { return int(e.line) }

// ID returns the value of the id attribute, "" without one.
func (e *Element) ID() string { return e.Get("id") }

// Get returns the value of an attribute, "" without one.
func (e *Element) Get(name string) string {
	v, _ := e.Lookup(name)
	return v
}

// Lookup returns the value of an attribute and whether it is there.
func (e *Element) Lookup(name string) (string, bool) {
	for i, n := range e.attrs {
		if n == name {
			return e.values[i], true
		}
	}
	return "", false
}

// Attrs yields the attributes in document order.
func (e *Element) Attrs() iter.Seq2[int, Attr] {
	return func(yield func(int, Attr) bool) {
		for i, name := range e.attrs {
			if !yield(i, Attr{name, e.values[i]}) {
				return
			}
		}
	}
}

// AttrList returns a copy of the attributes, in document order.
func (e *Element) AttrList() []Attr {
	list := make([]Attr, len(e.attrs), len(e.attrs)+1)
	for i, a := range e.Attrs() {
		list[i] = a
	}
	return list
}

// Children returns the child elements in document order. The slice must not be modified.
func (e *Element) Children() []*Element { return e.children }

// Child returns the first child with the tag, nil without one. It may be called on nil.
func (e *Element) Child(tag string) *Element {
	if e == nil {
		return nil
	}
	for _, c := range e.children {
		if c.name == tag {
			return c
		}
	}
	return nil
}

// Each yields the children with the tag in document order. It may be called on nil.
func (e *Element) Each(tag string) func(yield func(*Element) bool) {
	return func(yield func(*Element) bool) {
		if e == nil {
			return
		}
		for _, c := range e.children {
			if c.name == tag && !yield(c) {
				return
			}
		}
	}
}

// Path follows first children by tag, nil when one is missing: c.Path("configuration", "resources").
func (e *Element) Path(tags ...string) *Element {
	for _, t := range tags {
		e = e.Child(t)
	}
	return e
}

// With returns a copy with the attribute set; a new attribute goes last. If the value is unchanged, it returns e itself.
func (e *Element) With(name, value string) *Element {
	if v, ok := e.Lookup(name); ok && v == value {
		return e
	}
	list := e.AttrList()
	if i := slices.IndexFunc(list, func(a Attr) bool { return a.Name == name }); i >= 0 {
		list[i].Value = value
	} else {
		list = append(list, Attr{name, value})
	}
	return e.withAttrs(list)
}

// Without returns a copy without the attribute.
func (e *Element) Without(name string) *Element {
	return e.withAttrs(slices.DeleteFunc(e.AttrList(), func(a Attr) bool { return a.Name == name }))
}

func (e *Element) withAttrs(list []Attr) *Element {
	c := *e
	c.attributes = attributesOf(e.layout, e.name, list, e.Text())
	return &c
}

// WithChildren returns a copy with these children instead of its own.
func (e *Element) WithChildren(children ...*Element) *Element {
	c := *e
	c.children, c.ordered = children, false
	return &c
}

// Append returns a copy with more children at the end.
func (e *Element) Append(children ...*Element) *Element {
	return e.WithChildren(append(slices.Clone(e.children), children...)...)
}

// xmlSpace is white space by XML 1.0.
const xmlSpace = " \t\n\r"

// WithText returns a copy with other character data. Except in comments, surrounding white space is dropped, as in [Parse], so
// that printing and parsing the result gives the same element.
func (e *Element) WithText(text string) *Element {
	if e.name != commentName {
		text = strings.Trim(text, xmlSpace)
	}
	c := *e
	c.attributes = attributesOf(e.layout, e.name, e.AttrList(), text)
	return &c
}

// ReplaceChild returns a copy in which child replaces the i-th child.
func (e *Element) ReplaceChild(i int, child *Element) *Element {
	if e.children[i] == child {
		return e
	}
	children := slices.Clone(e.children)
	children[i] = child
	return e.WithChildren(children...)
}

// InsertChild returns a copy with child inserted at position i.
func (e *Element) InsertChild(i int, child *Element) *Element {
	return e.WithChildren(slices.Insert(slices.Clone(e.children), i, child)...)
}

// RemoveChild returns a copy without the i-th child.
func (e *Element) RemoveChild(i int) *Element {
	return e.WithChildren(slices.Delete(slices.Clone(e.children), i, i+1)...)
}

// IndexFunc returns the position of the first child that satisfies f, -1 without one.
// It may be called on nil.
func (e *Element) IndexFunc(f func(*Element) bool) int {
	if e == nil {
		return -1
	}
	return slices.IndexFunc(e.children, f)
}

// WithOrdered is WithChildren for children that are sorted by id. It lets [Element.Find] use binary search.
func (e *Element) WithOrdered(children ...*Element) *Element {
	c := e.WithChildren(children...)
	c.ordered = true
	return c
}

// Ordered reports whether the children are in the order of their ids.
func (e *Element) Ordered() bool {
	return e.ordered || slices.IsSortedFunc(e.children, func(a, b *Element) int { return strings.Compare(a.ID(), b.ID()) })
}

// Find returns the first child with the id, nil without one. It may be called on nil.
func (e *Element) Find(id string) *Element {
	i, found := 0, false
	if e != nil && e.ordered {
		i, found = slices.BinarySearchFunc(e.children, id, func(c *Element, id string) int { return strings.Compare(c.ID(), id) })
	} else {
		i = e.IndexFunc(func(c *Element) bool { return c.ID() == id })
		found = i >= 0
	}
	if !found {
		return nil
	}
	return e.children[i]
}
