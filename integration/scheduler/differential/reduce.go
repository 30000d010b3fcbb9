package main

import (
	"systole/crm/config/cib"
	"systole/crm/planning/status"
)

// removable are the elements that a reduction tries to do without, those that take most with them first.
var removable = [][]string{
	{"clone", "group", "bundle", "primitive"}, {"node"},
	{"rsc_order", "rsc_colocation", "rsc_location", "rsc_ticket"}, {"nvpair", "op"},
}

// smallest takes from a cluster what it can while the plans still differ, and in no other lines than before.
func (j *judge) smallest(s story, d difference) (story, difference, error) {
	for _, tags := range removable {
		for _, e := range elements(s.root.Child("configuration"), tags...) {
			if cib.FindID(s.root, e.ID()) == nil {
				continue // it went with another
			}
			less := s
			less.root = without(s.root, e)
			now, err := j.compare(less)
			if err != nil {
				return s, d, err
			}
			if now.outcome == d.outcome && len(surplus("", now.lines, d.lines)) == 0 {
				s, d = less, now
			}
		}
	}
	return s, d, nil
}

// without is a CIB without an element, its history, and the constraints that name it.
func without(root, gone *cib.Element) *cib.Element {
	if gone.Name() == "node" {
		return rewrite(root, func(e *cib.Element) *cib.Element {
			if e.Get("uname") == gone.Get("uname") || e.Get("node") == gone.Get("uname") {
				return nil
			}
			return e
		})
	}
	names := ids(gone)
	return rewrite(unconfigured(root, gone), func(e *cib.Element) *cib.Element {
		if e.Name() == "lrm_resource" && names[status.BaseName(e.ID())] {
			return nil
		}
		return e
	})
}
