package verify

import (
	"cmp"
	"strconv"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
)

// This file warns of attributes that are valid, but have no effect.

// ineffectiveAttributes checks every set of attributes, and every list of references.
func (c *checker) ineffectiveAttributes() {
	for owner := range cib.All(c.conf) {
		for _, e := range owner.Children() {
			object := cmp.Or(owner.Get("uname"), owner.ID(), e.ID())
			c.repeated(object, e)
			for nv := range e.Each("nvpair") {
				c.value(object, e, nv)
			}
		}
	}
}

// value warns of a name without a value, which mostly comes from a forgotten equals sign or forgotten quotation marks, and of
// utilization that is not a number.
func (c *checker) value(object string, set, nv *cib.Element) {
	value, given := nv.Lookup("value")
	switch _, err := strconv.Atoi(value); {
	case nv.Get("id-ref") != "":
	case !given:
		c.add(cib.Warning, object, "%s has no value and therefore no effect; use NAME=VALUE, and quote a value that contains spaces", nv.Get("name"))
	case set.Name() == "utilization" && err != nil:
		c.add(cib.Warning, object, "utilization %s=%s is treated as %d; use a whole number without a unit", nv.Get("name"), value, effective.Number(value))
	}
}

// repeated warns of a name that occurs twice in one set of attributes, tag or resource set.
func (c *checker) repeated(object string, list *cib.Element) {
	seen := map[string]bool{}
	for _, e := range list.Children() {
		var name, text string
		switch e.Name() {
		case "nvpair":
			name, text = e.Get("name"), "%s is set twice, and only the first value counts; remove one of the two values"
		case "obj_ref", "resource_ref":
			name, text = e.ID(), "%s is listed twice; remove the duplicate"
		}
		if name != "" && seen[name] {
			c.add(cib.Warning, object, text, name)
		}
		seen[name] = true
	}
}

// overriddenOptions warns of properties and defaults that another set overrides at all times.
func (c *checker) overriddenOptions() {
	for _, name := range []string{"crm_config", "rsc_defaults", "op_defaults"} {
		section := c.conf.Child(name)
		if section == nil {
			continue
		}
		for _, set := range section.Children() {
			if set.Child("rule") != nil {
				continue
			}
			for nv := range set.Each("nvpair") {
				winner, pair := c.view.Origin(section, set.Name(), nv.Get("name"), nil)
				alwaysOverridden := winner != nil && winner != set && winner.Child("rule") == nil
				if alwaysOverridden && nv.Get("value") != "" && pair.Get("value") != nv.Get("value") {
					c.add(cib.Warning, set.ID(), "%s has no effect here, because the set %s takes precedence and gives it a different value; define %[1]s in only one of the two sets", nv.Get("name"), winner.ID())
				}
			}
		}
	}
}
