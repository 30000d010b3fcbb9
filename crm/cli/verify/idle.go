package verify

import (
	"cmp"

	"systole/crm/cib"
)

// This file names attributes that are valid and have no effect.

// valueless warns of names without a value. Most come from a forgotten equals sign or forgotten quotation marks.
func (c *checker) valueless() {
	for owner := range cib.All(c.conf) {
		for _, set := range owner.Children() {
			for nv := range set.Each("nvpair") {
				if _, given := nv.Lookup("value"); !given && nv.Get("id-ref") == "" {
					c.add(cib.Warning, cmp.Or(owner.Get("uname"), owner.ID(), set.ID()),
						"%s has no value, and so no effect; write NAME=VALUE, with quotation marks around a value that has blanks", nv.Get("name"))
				}
			}
		}
	}
}

// outweighed warns of properties and defaults that another set overrides at all times.
func (c *checker) outweighed() {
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
				if winner != nil && winner != set && winner.Child("rule") == nil && nv.Get("value") != "" && pair.Get("value") != nv.Get("value") {
					c.add(cib.Warning, set.ID(), "%s has no effect here, because %s has another value and takes precedence; keep it in one of the two sets", nv.Get("name"), winner.ID())
				}
			}
		}
	}
}
