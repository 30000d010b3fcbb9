package cib

import (
	"iter"
	"slices"
	"strings"
)

// Changes yields the children that differ between two versions of an element, as pairs of old and new child. The old one is nil
// for an added child, the new one for a removed child. Children are matched by tag and id. Unchanged children are usually the
// same pointer in both versions, so this is cheap. Either element may be nil.
func Changes(before, after *Element) iter.Seq2[*Element, *Element] {
	return func(yield func(oldChild, newChild *Element) bool) {
		if before == after {
			return
		}
		// Walk both lists in step. Children that do not line up are set aside, and matched by key afterwards.
		var oldRest, newRest, oldAside, newAside []*Element
		if before != nil {
			oldRest = before.children
		}
		if after != nil {
			newRest = after.children
		}
		for len(oldRest) > 0 && len(newRest) > 0 {
			switch oldChild, newChild := oldRest[0], newRest[0]; {
			case oldChild == newChild || oldChild.key() == newChild.key():
				if oldChild != newChild && !yield(oldChild, newChild) {
					return
				}
				oldRest, newRest = oldRest[1:], newRest[1:]
			case strings.Compare(oldChild.ID(), newChild.ID()) < 0: // the lists are usually sorted by id
				oldAside, oldRest = append(oldAside, oldChild), oldRest[1:]
			default:
				newAside, newRest = append(newAside, newChild), newRest[1:]
			}
		}
		oldAside, newAside = append(oldAside, oldRest...), append(newAside, newRest...)
		oldByKey := make(map[[2]string]*Element)
		if len(newAside) > 0 {
			for _, oldChild := range oldAside {
				oldByKey[oldChild.key()] = oldChild
			}
		}
		for _, newChild := range newAside {
			key := newChild.key()
			oldChild := oldByKey[key]
			delete(oldByKey, key)
			if oldChild != newChild && !yield(oldChild, newChild) {
				return
			}
		}
		for _, oldChild := range oldAside {
			_, unmatched := oldByKey[oldChild.key()]
			removed := unmatched || len(newAside) == 0
			if removed && !yield(oldChild, nil) {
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

// Equal reports whether two elements have the same tag, text and attributes (in any order), and equal children in the same order.
func Equal(a, b *Element) bool {
	if a == b {
		return true
	}
	if a == nil || b == nil || a.name != b.name || a.Text() != b.Text() || len(a.children) != len(b.children) || !equalAttrs(a, b) {
		return false
	}
	return slices.EqualFunc(a.children, b.children, Equal)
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
