package clitext

import (
	"slices"
	"strings"

	"systole/crm/config/cib"
)

// addedLevels merges the fencing levels of statement s into the topology old; parsed is the result of parsing s. The new levels
// replace those of the targets that the statement names. Other targets keep their levels.
func (d *Draft) addedLevels(k kind, s Statement, old, parsed *cib.Element) (*cib.Element, error) {
	newLevels := withoutComments(parsed).Children()
	isReplaced := func(level *cib.Element) bool {
		hasSameTarget := func(l *cib.Element) bool { return d.sameTarget(l, level) }
		return level.Name() == "fencing-level" && slices.ContainsFunc(newLevels, hasSameTarget)
	}
	others := slices.DeleteFunc(slices.Clone(old.Children()), isReplaced)
	replaced := old.WithChildren(slices.DeleteFunc(slices.Clone(old.Children()), func(l *cib.Element) bool { return !isReplaced(l) })...)
	e, err := d.build(k, s, replaced) // parse again, this time reusing only the ids of the replaced levels
	if err != nil {
		return nil, err
	}
	e = withoutComments(e)
	if !Equivalent(replaced, e) {
		at := slices.IndexFunc(old.Children(), isReplaced)
		if at < 0 {
			at = len(others)
		}
		old = old.WithChildren(slices.Insert(others, at, e.Children()...)...)
	}
	return commented(old, s.comments), nil
}

// sameTarget reports whether two fencing levels are for the same nodes. Names are compared ignoring case, unless both exist as
// nodes.
func (d *Draft) sameTarget(a, b *cib.Element) bool {
	for _, name := range []string{"target-pattern", "target-attribute", "target-value"} {
		if a.Get(name) != b.Get(name) {
			return false
		}
	}
	isNode := func(name string) bool {
		return slices.ContainsFunc(d.section("nodes"), func(n *cib.Element) bool { return n.Get("uname") == name })
	}
	x, y := a.Get("target"), b.Get("target")
	return x == y || strings.EqualFold(x, y) && (!isNode(x) || !isNode(y)) // two nodes may differ only in case
}
