package template

import (
	"maps"
	"slices"
	"strings"
	"time"

	"systole/crm/admin/change"
	"systole/crm/config/cib"
)

// This file carries a change of values, such as after-crash or tiebreaker, into the cluster's properties. Unlike the
// resources, they are not merged: they belong to the whole cluster, and change only because a value asks for it.

// properties returns the cluster properties that this release renders for the site.
func (s Site) properties() map[string]string {
	s.Rendered.Configuration = s.Configuration // in this copy of s, for Statements to read
	all := map[string]string{}
	for _, pair := range slices.Concat(s.Statements("property")...) {
		if name, value, isPair := strings.Cut(pair, "="); isPair {
			all[name] = value
		}
	}
	return all
}

// PropertyChanges has the new value of each property that changes, or "" for one that is deleted.
type PropertyChanges map[string]string

// propertyChanges returns what differs between the properties of before and those of s.
func (s Site) propertyChanges(before Site, c Cluster) PropertyChanges {
	before.today = s.today // a different date alone is no change
	was, is := before.properties(), s.properties()
	changes := PropertyChanges{}
	for _, name := range Union(slices.Collect(maps.Keys(was)), slices.Collect(maps.Keys(is))) {
		if was[name] != is[name] {
			changes[name] = is[name]
		}
	}
	const takeover = "two-node-takeover"
	value, differs := changes[takeover]
	if isDeleted := differs && value == ""; isDeleted && s.hasOtherSites(c) {
		changes[takeover] = "addresses" // the other site's virtual IP must still move at once
	}
	return changes
}

// Apply returns a CIB's configuration with the changes.
func (p PropertyChanges) Apply(configuration *cib.Element) *cib.Element {
	root := cib.New("cib").Append(configuration)
	for _, name := range slices.Sorted(maps.Keys(p)) {
		if p[name] != "" {
			root = change.SetProperty(root, name, p[name], time.Time{})
		} else if section := root.Path("configuration", "crm_config"); section != nil {
			root = change.With(root, section, change.DeleteAll(section, change.Attr{Tag: "cluster_property_set", Name: name}))
		}
	}
	return root.Child("configuration")
}
