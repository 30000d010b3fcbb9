package clitext

import (
	"cmp"
	"slices"

	"systole/crm/config/cib"
)

// The order of a configuration matters: of two resources with the same priority, the first chooses its node first. But "configure
// show" sorts its output, so loading that output would reorder the CIB. This file keeps the CIB's order in that case.

// sortedAsShown reports whether the statements about existing objects are in the order in which Show prints them by default.
func (d *Draft) sortedAsShown(statements []Statement) bool {
	var existing []object
	for _, s := range statements {
		if k, ok := objects[s.Keyword()]; ok {
			if o, err := d.replaced(k, s); err == nil && o.elem != nil {
				existing = append(existing, o)
			}
		}
	}
	return len(existing) > 1 && slices.IsSortedFunc(existing, shownOrder)
}

// inOrderOf puts the sections of a configuration, and the objects in them, into the order that they have in an older one.
func inOrderOf(old, conf *cib.Element) *cib.Element {
	sections := arranged(old, conf)
	for i, section := range sections {
		if was := old.Child(section.Name()); was != nil && section.Name() != "fencing-topology" { // its levels are not objects
			sections[i] = section.WithChildren(arranged(was, section)...)
		}
	}
	return conf.WithChildren(sections...)
}

// arranged returns the children of an element in the order that they have in an older one, followed by the new ones.
func arranged(old, e *cib.Element) []*cib.Element {
	rankOf := map[[2]string]int{}
	for i, c := range old.Children() {
		rankOf[[2]string{c.Name(), c.ID()}] = i - len(old.Children()) // negative, so that new children (0) sort last
	}
	return slices.SortedStableFunc(slices.Values(e.Children()), func(a, b *cib.Element) int {
		return cmp.Compare(rankOf[[2]string{a.Name(), a.ID()}], rankOf[[2]string{b.Name(), b.ID()}])
	})
}
