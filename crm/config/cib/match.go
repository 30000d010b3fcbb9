package cib

import (
	"iter"
	"slices"
	"strconv"
	"strings"

	"systole/crm/config/score"
)

// This file finds the elements that an operation on the CIB refers to, and merges its data into them. An operation
// names its target by a pattern: an element with the target's tag and some of its attributes, such as <primitive
// id="vip"/>.

// sameKey reports whether e has the pattern's tag, and its id if the pattern has one.
func sameKey(e, pattern *Element) bool {
	id, hasID := pattern.Lookup("id")
	return e.name == pattern.name && (!hasID || e.ID() == id)
}

// indexOf returns the child with like's tag and id (any id when like has none), -1 without one.
func (e *Element) indexOf(like *Element) int {
	return slices.IndexFunc(e.children, func(c *Element) bool { return sameKey(c, like) })
}

// hasAttrs reports whether e has the pattern's tag and all of its attributes.
func hasAttrs(e, pattern *Element) bool {
	if e.name != pattern.name {
		return false
	}
	for _, a := range pattern.Attrs() {
		if v, ok := e.Lookup(a.Name); !ok || v != a.Value {
			return false
		}
	}
	return true
}

// patternSet holds the patterns of a delete, so that one walk through the document finds the matches of all. Each is filed under
// its tag and one of its attributes, the id if it has one, which every match must have too.
type patternSet map[patternKey][]*Element

type patternKey struct {
	name string
	attr Attr // zero for a pattern without attributes
}

func newPatternSet(patterns []*Element) patternSet {
	set := patternSet{}
	for _, pattern := range patterns {
		k := patternKey{name: pattern.name}
		for i, a := range pattern.Attrs() {
			if i == 0 || a.Name == "id" { // the first attribute, unless an id follows
				k.attr = a
			}
		}
		set[k] = append(set[k], pattern)
	}
	return set
}

// keysFor yields the keys under which the set has patterns that e may match.
func (s patternSet) keysFor(e *Element) iter.Seq[patternKey] {
	return func(yield func(patternKey) bool) {
		if k := (patternKey{name: e.name}); len(s[k]) > 0 && !yield(k) {
			return
		}
		for _, a := range e.Attrs() {
			if k := (patternKey{e.name, a}); len(s[k]) > 0 && !yield(k) {
				return
			}
		}
	}
}

// matches reports whether e matches a pattern.
func (s patternSet) matches(e *Element) bool {
	for k := range s.keysFor(e) {
		if slices.ContainsFunc(s[k], func(pattern *Element) bool { return hasAttrs(e, pattern) }) {
			return true
		}
	}
	return false
}

// take is like matches, but also removes the patterns that e matches, so that each pattern finds only its first match.
func (s patternSet) take(e *Element) (matched bool) {
	for k := range s.keysFor(e) {
		before := len(s[k])
		s[k] = slices.DeleteFunc(s[k], func(pattern *Element) bool { return hasAttrs(e, pattern) })
		matched = matched || len(s[k]) < before
	}
	return matched
}

// findLike returns the path of the first element at or below root that has the pattern's tag and id; see [sameKey].
func findLike(root, pattern *Element) (Path, bool) {
	for p, e := range Walk(root) {
		if sameKey(e, pattern) {
			return slices.Clone(p), true
		}
	}
	return nil, false
}

// findAll compiles and runs an XPath expression.
func findAll(root *Element, expr string) ([]Path, error) {
	x, err := CompileXPath(expr)
	if err != nil {
		return nil, err
	}
	return x.Find(root)
}

func sortPaths(paths []Path) {
	slices.SortFunc(paths, func(a, b Path) int { return slices.Compare(a, b) })
}

// Merge returns e with data merged in: data's attributes overwrite e's, children with the same tag and id are merged, and other
// children are appended. For an attribute NAME, the value "NAME++" or "NAME+=N" increments the old value.
func Merge(e, data *Element) *Element {
	for _, a := range data.Attrs() {
		e = e.With(a.Name, increment(e.Get(a.Name), a))
	}
	if data.Text() != "" {
		e = e.WithText(data.Text())
	}
	children := childrenOf(e)
	for _, c := range data.children {
		if i := children.indexOf(c); i >= 0 {
			children.replace(i, Merge(children.list[i], c))
		} else {
			children.add(Merge(New(c.name).WithText(c.Text()), c))
		}
	}
	return children.element()
}

// increment returns the value that the attribute a sets. "NAME++" and "NAME+=N" are added to the old value; any other
// text is returned as it is. An old value that is not a number counts as 0, and the sum saturates like a score.
func increment(old string, a Attr) string {
	expr, ok := strings.CutPrefix(a.Value, a.Name)
	if !ok {
		return a.Value
	}
	add := int64(1)
	if expr != "++" {
		text, ok := strings.CutPrefix(expr, "+=")
		n, err := strconv.ParseInt(text, 10, 32)
		if !ok || err != nil {
			return a.Value
		}
		add = n
	}
	sum := score.ParseOr(old, 0).Add(score.Of(add))
	return sum.String()
}
