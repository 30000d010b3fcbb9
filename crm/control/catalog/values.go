package catalog

import (
	"maps"
	"slices"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/planning/status"
)

// This file stores the values of each site (its template's NAME=VALUE settings) in a property set of the CIB:
//
//	property systole-template-vip: vip.address=192.0.2.10 vip.nodes="a,b"
//
// The site's key begins each name, because the sets of a CIB share one namespace with the cluster's properties.

const valuesSetPrefix = "systole-template-"

// ValuesID is the ID of the property set that has the site's values.
func (s Site) ValuesID() string { return valuesSetPrefix + s.Key() }

// Stored is what the cluster remembers of a site.
type Stored struct {
	// Values is empty for a site from the backup of a release that stored none.
	Values map[string]string
	// IsRebuilding is true from the first step on new machines, after all old ones were lost, until the site may start.
	IsRebuilding bool
}

// These values say where a site has its data.
const (
	StorageValue = "storage"
	DirsValue    = "dirs"
	ExportsValue = "exports"
)

// Dirs returns the directories of the template service that are on its storage, in sorted order.
func (s Stored) Dirs() []string {
	dirs := strings.Split(s.Values[DirsValue]+","+s.Values[ExportsValue], ",")
	slices.Sort(dirs)
	return slices.DeleteFunc(slices.Compact(dirs), func(dir string) bool { return dir == "" || dir == "none" })
}

// These entries of a property set are flags, not values of the site. rebuildingEntry stores [Stored.IsRebuilding].
// restoredEntry only keeps a set without values from being empty.
const (
	rebuildingEntry = "rebuilding"
	restoredEntry   = "restored"
)

// SiteOf is the inverse of [Site.Key].
func SiteOf(key string) (_ Site, isKey bool) {
	for template := range members {
		if key == string(template) {
			return Site{Template: template}, true
		}
		if name, ok := strings.CutPrefix(key, string(template)+"-"); ok && name != "" {
			return Site{template, name}, true
		}
	}
	return Site{}, false
}

// StoredSites returns what a CIB's configuration has stored for each site.
func StoredSites(configuration *cib.Element) map[Site]Stored {
	all := map[Site]Stored{}
	for set := range configuration.Child("crm_config").Each("cluster_property_set") {
		key, isValuesSet := strings.CutPrefix(set.ID(), valuesSetPrefix)
		site, isKey := SiteOf(key)
		if !isValuesSet || !isKey {
			continue
		}
		stored := Stored{Values: map[string]string{}}
		for pair := range set.Each("nvpair") {
			switch name := strings.TrimPrefix(pair.Get("name"), key+"."); name {
			case rebuildingEntry:
				stored.IsRebuilding = true
			case restoredEntry:
			default:
				stored.Values[name] = pair.Get("value")
			}
		}
		all[site] = stored
	}
	return all
}

// Store returns a configuration in which stored replaces the site's previous values.
func (s Site) Store(configuration *cib.Element, stored Stored) *cib.Element {
	entries := map[string]string{}
	maps.Copy(entries, stored.Values)
	if len(entries) == 0 {
		entries[restoredEntry] = "true"
	}
	if stored.IsRebuilding {
		entries[rebuildingEntry] = "true"
	}
	set := cib.New("cluster_property_set", "id", s.ValuesID())
	for _, entry := range slices.Sorted(maps.Keys(entries)) {
		name := s.Key() + "." + entry
		set = set.Append(cib.New("nvpair", "id", s.ValuesID()+"-"+name, "name", name, "value", entries[entry]))
	}
	return editPropertySets(configuration, func(sets []*cib.Element) []*cib.Element {
		if i := slices.IndexFunc(sets, func(e *cib.Element) bool { return e.ID() == s.ValuesID() }); i >= 0 {
			return slices.Replace(sets, i, i+1, set)
		}
		return append(sets, set)
	})
}

// Forget returns a configuration without the site's values, and without its schedule of backups.
func (s Site) Forget(configuration *cib.Element) *cib.Element {
	return editPropertySets(configuration, func(sets []*cib.Element) []*cib.Element {
		return slices.DeleteFunc(sets, func(set *cib.Element) bool {
			isOwnSchedule := s == Lamp && set.ID() == BackupSchedule
			return set.ID() == s.ValuesID() || isOwnSchedule
		})
	})
}

func editPropertySets(configuration *cib.Element, edit func([]*cib.Element) []*cib.Element) *cib.Element {
	i := configuration.IndexFunc(func(e *cib.Element) bool { return e.Name() == "crm_config" })
	if i < 0 {
		return configuration.Append(cib.New("crm_config").WithChildren(edit(nil)...))
	}
	section := configuration.Children()[i]
	return configuration.ReplaceChild(i, section.WithChildren(edit(slices.Clone(section.Children()))...))
}

// WithoutValues returns the sites that have resources in a CIB, but no stored values.
func WithoutValues(root *cib.Element, now time.Time) []Site {
	stored := StoredSites(root.Child("configuration"))
	return slices.DeleteFunc(sitesIn(status.Unpack(root, now)), func(s Site) bool { return len(stored[s].Values) > 0 })
}

// Attributes returns the node attributes that let the cluster use a machine for the site.
func (s Site) Attributes() []Attribute {
	if s == Lamp {
		return []Attribute{ShareRole, WebRole, PHPRole, s.Attribute()}
	}
	return []Attribute{s.Attribute()}
}

// WithoutAttributes returns a configuration in which no node has any of some attributes.
func WithoutAttributes(configuration *cib.Element, attributes []Attribute) *cib.Element {
	e := configuration // in a recursive call, an element of the nodes section
	// The loop runs backward, so that a deletion does not shift the children that are still to come.
	for i, child := range slices.Backward(e.Children()) {
		switch child.Name() {
		case "nodes", "node", "instance_attributes":
			e = e.ReplaceChild(i, WithoutAttributes(child, attributes))
		case "nvpair":
			if slices.Contains(attributes, Attribute(child.Get("name"))) {
				e = e.WithChildren(slices.Delete(slices.Clone(e.Children()), i, i+1)...)
			}
		}
	}
	return e
}
