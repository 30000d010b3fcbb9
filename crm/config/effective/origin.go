package effective

import (
	"slices"

	"systole/crm/config/cib"
	"systole/crm/config/model"
	"systole/crm/config/options"
)

// This file serves the tools that edit or check a configuration. It finds where a value is set, and which values a setting can
// have. A "tier" is a list of attribute sets of equal precedence, such as a resource's own sets, or those of its group.

// Origin returns the nvpair that gives name its value on the node with the attributes on, and the set that holds the pair, after
// following id-refs. It searches the sets with this tag of owner and of its template. It returns nils if name is not set.
func (v *View) Origin(owner *cib.Element, tag, name string, on Attributes) (set, pair *cib.Element) {
	facts := v.Facts(on)
	if r, ok := v.Resource(owner.ID()); ok && tag == "meta_attributes" {
		facts = v.metaFacts(r.Resource)
	}
	templateSets := model.Sets(v.Config.Templates[owner.Get("template")], tag)
	tiers := [][]*cib.Element{append(templateSets, model.Sets(owner, tag)...)}
	if tag == "cluster_property_set" {
		tiers = options.Tiers(v.Sets, owner)
	}
	for _, sets := range tiers {
		for _, set := range v.Ranked(sets) {
			if !v.Applies(set, facts) {
				continue
			}
			for _, pair := range set.Children() {
				values := map[string]string{}
				v.Pairs(values, set.WithChildren(pair))
				if _, ok := values[name]; ok {
					return set, pair
				}
			}
		}
	}
	return nil, nil
}

// Possible returns the values that each name can have on some node at some time. An earlier tier of sets overrides a later one.
func (v *View) Possible(tiers ...[]*cib.Element) map[string][]string {
	possible, settled := map[string][]string{}, map[string]bool{}
	for _, sets := range tiers {
		for _, set := range v.Ranked(sets) {
			values := map[string]string{}
			v.Pairs(values, set)
			for name, value := range values {
				if !settled[name] && !slices.Contains(possible[name], value) {
					possible[name] = append(possible[name], value)
				}
				settled[name] = settled[name] || set.Child("rule") == nil // a set without a rule hides all later values
			}
		}
	}
	return possible
}

// PossibleParams returns the values that [View.Params] can give.
func (v *View) PossibleParams(r Resource) map[string][]string {
	tiers := [][]*cib.Element{r.Params}
	for _, outer := range r.Within {
		tiers = append(tiers, outer.Params)
	}
	return v.Possible(tiers...)
}

// PossibleMeta returns the values that attribute sets can give to [View.Meta].
func (v *View) PossibleMeta(r Resource) map[string][]string {
	tiers := [][]*cib.Element{r.Meta}
	for _, outer := range r.Within {
		tiers = append(tiers, outer.Meta)
	}
	return v.Possible(append(tiers, v.Config.ResourceDefaults)...)
}
