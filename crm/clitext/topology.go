package clitext

import (
	"slices"
	"strings"

	"systole/crm/cib"
)

// addedLevels merges the fencing levels of statement s, already parsed as read, into the topology old. They replace the
// levels of the targets that the statement names; other targets keep theirs.
func (d *Draft) addedLevels(k kind, s Statement, old, read *cib.Element) (*cib.Element, error) {
	named := func(level *cib.Element) bool {
		return level.Name() == "fencing-level" && slices.ContainsFunc(withoutComments(read).Children(), func(l *cib.Element) bool { return d.sameTarget(l, level) })
	}
	others := slices.DeleteFunc(slices.Clone(old.Children()), named)
	replaced := old.WithChildren(slices.DeleteFunc(slices.Clone(old.Children()), func(l *cib.Element) bool { return !named(l) })...)
	e, err := d.build(k, s, replaced) // again, so that it takes no id of the other levels
	if err != nil {
		return nil, err
	}
	if e = withoutComments(e); !Equivalent(replaced, e) {
		at := slices.IndexFunc(old.Children(), named)
		if at < 0 {
			at = len(others)
		}
		old = old.WithChildren(slices.Insert(others, at, e.Children()...)...)
	}
	return commented(old, s.comments), nil
}

// sameTarget reports whether two fencing levels are for the same nodes. The case of a name matters only if it tells two nodes apart.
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
	return x == y || strings.EqualFold(x, y) && !(isNode(x) && isNode(y))
}
