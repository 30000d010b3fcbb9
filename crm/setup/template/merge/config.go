package merge

import (
	"cmp"
	"fmt"
	"slices"

	"systole/crm/config/cib"
)

// sections are the parts of a configuration that are merged.
var sections = []string{"resources", "constraints", "alerts"}

// Configuration makes a three-way merge of the CIB's sections. original is what the template rendered earlier,
// current is what the cluster has now, and wanted is what the template renders today. Where the administrator has changed the
// same value as the template, the administrator's value stays, and the template's is returned in skipped.
func Configuration(original, current, wanted *cib.Element) (merged *cib.Element, skipped []string) {
	var m merger
	merged = current
	for _, name := range sections {
		sectionOf := func(configuration *cib.Element) *cib.Element { return cmp.Or(configuration.Child(name), cib.New(name)) }
		section := m.element(sectionOf(original), sectionOf(current), sectionOf(wanted))
		if i := merged.IndexFunc(func(e *cib.Element) bool { return e.Name() == name }); i >= 0 {
			merged = merged.ReplaceChild(i, section)
		} else if len(section.Children()) > 0 {
			merged = merged.Append(section)
		}
	}
	return merged, m.skipped
}

// Counterparts returns a configuration with those objects of current that wanted has too. As the original of a merge,
// it makes wanted replace them.
func Counterparts(current, wanted *cib.Element) *cib.Element {
	counterparts := cib.New(current.Name())
	for _, name := range sections {
		if section := current.Child(name); section != nil {
			counterparts = counterparts.Append(section.WithChildren(alsoIn(section.Children(), wanted.Child(name))...))
		}
	}
	return counterparts
}

type merger struct{ skipped []string }

func (m *merger) element(original, current, wanted *cib.Element) *cib.Element {
	switch {
	case cib.Equal(original, wanted), cib.Equal(current, wanted):
		return current
	case cib.Equal(original, current):
		return wanted
	case current.Name() == "rule": // a partly merged rule would mean something else
		m.skipped = append(m.skipped, "a new rule "+wanted.ID())
		return current
	}
	return m.attributes(original, current, wanted).WithChildren(m.children(original, current, wanted)...)
}

func (m *merger) attributes(original, current, wanted *cib.Element) *cib.Element {
	for _, a := range wanted.AttrList() {
		switch originalValue, currentValue := original.Get(a.Name), current.Get(a.Name); {
		case a.Name == "id", a.Value == originalValue, a.Value == currentValue: // nothing to change
		case currentValue == originalValue: // the owner has not changed it
			current = current.With(a.Name, a.Value)
		default:
			m.skipped = append(m.skipped, fmt.Sprintf("%s: %s=%q", wanted.ID(), a.Name, a.Value))
		}
	}
	return current
}

// children merges the child elements. A new one goes after its predecessor in wanted, and one that the owner has
// deleted stays deleted. A group's members are reordered only if the template has reordered them.
func (m *merger) children(original, current, wanted *cib.Element) []*cib.Element {
	// Start from the current children, without those that the template has removed.
	children := slices.DeleteFunc(slices.Clone(current.Children()), func(c *cib.Element) bool {
		return original.IndexFunc(sameAs(c)) >= 0 && wanted.IndexFunc(sameAs(c)) < 0
	})
	next := 0 // where a new child is inserted
	for _, want := range wanted.Children() {
		inOriginal, inCurrent := original.IndexFunc(sameAs(want)), slices.IndexFunc(children, sameAs(want))
		switch {
		case inCurrent >= 0 && inOriginal >= 0: // all three have it
			children[inCurrent] = m.element(original.Children()[inOriginal], children[inCurrent], want)
			next = inCurrent + 1
		case inCurrent >= 0: // both the owner and the template have added it
			children[inCurrent] = m.element(cib.New(want.Name()), children[inCurrent], want)
			next = inCurrent + 1
		case inOriginal < 0: // only the template has added it
			children = slices.Insert(children, next, want)
			next++
		}
	}
	if wanted.Name() == "group" && !slices.IsSortedFunc(alsoIn(original.Children(), wanted), inOrderOf(wanted)) {
		reorder(children, wanted)
	}
	return children
}

// reorder sorts the children that are also in wanted into its order. The others keep their positions.
func reorder(children []*cib.Element, wanted *cib.Element) {
	sorted := slices.SortedFunc(slices.Values(alsoIn(children, wanted)), inOrderOf(wanted))
	for i, c := range children {
		if wanted.IndexFunc(sameAs(c)) >= 0 {
			children[i], sorted = sorted[0], sorted[1:]
		}
	}
}

func alsoIn(children []*cib.Element, to *cib.Element) []*cib.Element {
	return slices.DeleteFunc(slices.Clone(children), func(c *cib.Element) bool { return to.IndexFunc(sameAs(c)) < 0 })
}

func inOrderOf(parent *cib.Element) func(a, b *cib.Element) int {
	return func(a, b *cib.Element) int { return parent.IndexFunc(sameAs(a)) - parent.IndexFunc(sameAs(b)) }
}

// sameAs matches the counterpart of e: by ID, or by name for an nvpair, because each tool generates other IDs.
func sameAs(e *cib.Element) func(*cib.Element) bool {
	key := "id"
	if e.Name() == "nvpair" {
		key = "name"
	}
	return func(other *cib.Element) bool { return other.Name() == e.Name() && other.Get(key) == e.Get(key) }
}
