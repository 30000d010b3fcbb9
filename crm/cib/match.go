package cib

import (
	"slices"
	"strconv"
	"strings"

	"systole/crm/score"
)

// sameKey reports whether e has the pattern's tag, and its id if the pattern has one.
func sameKey(e, pattern *Element) bool {
	id, hasID := pattern.Lookup("id")
	return e.name == pattern.name && (!hasID || e.ID() == id)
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

// matches yields the paths of all elements at or below root for which like(e, pattern) is true, in document order.
func matches(root, pattern *Element, like func(e, pattern *Element) bool) func(yield func(Path) bool) {
	return func(yield func(Path) bool) {
		for p, e := range Walk(root) {
			if like(e, pattern) && !yield(slices.Clone(p)) {
				return
			}
		}
	}
}

// findLike returns the first path that [matches] yields, or false if there is none.
func findLike(root, pattern *Element, like func(e, pattern *Element) bool) (Path, bool) {
	for p := range matches(root, pattern, like) {
		return p, true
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

func isPrefix(short, long Path) bool {
	return len(short) <= len(long) && slices.Equal(short, long[:len(short)])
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
	for _, c := range data.children {
		i := -1
		if c.name == commentName {
			i = slices.IndexFunc(e.children, func(o *Element) bool { return o.name == commentName && o.Text() == c.Text() })
		} else {
			i = e.indexOf(c)
		}
		if i < 0 {
			e = e.Append(Merge(New(c.name).WithText(c.Text()), c))
			continue
		}
		e = e.ReplaceChild(i, Merge(e.children[i], c))
	}
	return e
}

// increment returns the new value of an attribute whose old value is have, evaluating "NAME++" and "NAME+=N". An old value
// that is not a number counts as 0, and the sum saturates like a score.
func increment(have string, a Attr) string {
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
	sum := score.ParseOr(have, 0).Add(score.Of(add))
	return sum.String()
}
