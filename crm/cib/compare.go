package cib

import (
	"iter"
	"slices"
	"strings"
)

// Changes yields the children that differ between an element and a later version of it: what each was,
// nil if it is new, and what it is, nil if it is gone. A child is known by tag and id. Most children of
// a large CIB are the same memory in both, in the same order, so this costs little more than what has
// changed. Either element may be nil.
func Changes(before, after *Element) iter.Seq2[*Element, *Element] {
	return func(yield func(was, is *Element) bool) {
		if before == after {
			return
		}
		var old, now, gone, fresh []*Element
		if before != nil {
			old = before.children
		}
		if after != nil {
			now = after.children
		}
		for len(old) > 0 && len(now) > 0 {
			switch was, is := old[0], now[0]; {
			case was == is || was.key() == is.key():
				if was != is && !yield(was, is) {
					return
				}
				old, now = old[1:], now[1:]
			case strings.Compare(was.ID(), is.ID()) < 0: // lists are in the order of ids, as a rule
				gone, old = append(gone, was), old[1:]
			default:
				fresh, now = append(fresh, is), now[1:]
			}
		}
		gone, fresh = append(gone, old...), append(fresh, now...)
		moved := make(map[[2]string]*Element)
		if len(fresh) > 0 {
			for _, was := range gone {
				moved[was.key()] = was
			}
		}
		for _, is := range fresh {
			key := is.key()
			was := moved[key]
			delete(moved, key)
			if was != is && !yield(was, is) {
				return
			}
		}
		for _, was := range gone {
			if _, still := moved[was.key()]; (still || len(fresh) == 0) && !yield(was, nil) {
				return
			}
		}
	}
}

// key returns the tag and id, which identify a child.
func (e *Element) key() [2]string { return [2]string{e.name, e.ID()} }

// EqualAttrs reports whether two elements have the same attributes, in the same order too.
func EqualAttrs(a, b *Element) bool {
	return (a.layout == b.layout || slices.Equal(a.attrs, b.attrs)) && slices.Equal(a.values[:len(a.attrs)], b.values[:len(b.attrs)])
}

// Equal reports whether two elements say the same: same tag, same text, same
// attributes in any order, equal children in the same order. Lines do not count.
func Equal(a, b *Element) bool {
	if a == b {
		return true
	}
	if a == nil || b == nil || a.name != b.name || a.Text() != b.Text() || len(a.children) != len(b.children) || !equalAttrs(a, b) {
		return false
	}
	for i, c := range a.children {
		if !Equal(c, b.children[i]) {
			return false
		}
	}
	return true
}

// equalAttrs reports whether they have the same attributes in any order.
func equalAttrs(a, b *Element) bool {
	if EqualAttrs(a, b) {
		return true
	}
	if len(a.attrs) != len(b.attrs) {
		return false
	}
	for _, x := range a.Attrs() {
		if v, ok := b.Lookup(x.Name); !ok || v != x.Value {
			return false
		}
	}
	return true
}
