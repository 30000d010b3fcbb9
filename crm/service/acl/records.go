package acl

import (
	"strings"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/consensus/command"
)

// denyRecords extends a deny on a resource, group or clone to the status of its primitives: their histories, fail counts and
// promotion scores. Otherwise the user would see them by name, as resources that are no longer configured.
func denyRecords(root *cib.Element, marks map[*cib.Element]right) {
	denied := map[string]bool{}
	var walk func(e *cib.Element, outer right)
	walk = func(e *cib.Element, outer right) {
		for _, r := range e.Children() {
			here, marked := marks[r]
			if !marked {
				here = outer
			}
			if r.Name() != "primitive" {
				walk(r, here)
			} else if here == deny {
				denied[r.ID()] = true
			}
		}
	}
	if section := root.Path("configuration", "resources"); section != nil {
		walk(section, none)
	}
	if len(denied) == 0 {
		return
	}
	for r := range command.RecordsIn(root) {
		for e := range cib.All(r.Element()) {
			if _, marked := marks[e]; !marked && denied[resourceOf(e)] {
				marks[e] = deny
			}
		}
	}
}

// resourceOf returns the primitive that an element of the status is about; "" if there is none.
func resourceOf(e *cib.Element) (id string) {
	switch e.Name() {
	case "lrm_resource":
		id = e.ID()
	case "nvpair":
		id = model.AttrResource(e.Get("name"))
	}
	id, _, _ = strings.Cut(id, ":")
	return id
}
