package cluster

import (
	"maps"
	"slices"
	"strings"

	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/control/catalog"
)

// This file readies the sites in a backup (the services that crm template has set up) for a restore. Their resources
// stay, with the owner's edits. But a new machine that has the name of a lost one must not count as prepared for them.

// restoreSites returns the backup's CIB for this machine, without its status, and the command that completes each site.
func restoreSites(root *cib.Element, o RestoreOptions) (_ *cib.Element, commands []string) {
	configuration := root.Child("configuration")
	sites := catalog.StoredSites(configuration)
	for _, site := range catalog.WithoutValues(root, o.Now) {
		sites[site] = catalog.Stored{} // it has resources, but no stored values
	}
	byKey := func(a, b catalog.Site) int { return strings.Compare(a.Key(), b.Key()) }
	for _, site := range slices.SortedFunc(maps.Keys(sites), byKey) {
		commands = append(commands, site.Command("--apply"))
		switch _, hasSurvived := o.PreparedFor[site.Key()]; {
		case hasSurvived:
		case len(sites[site].Values) == 0:
			// An owner may have loaded such a site by hand, without a record, so it keeps its attributes. The empty
			// set tells the template that the resources are its own.
			configuration = site.Store(configuration, catalog.Stored{})
		default: // a new machine, so the node attributes that mark the site as prepared are removed
			configuration = catalog.WithoutAttributes(configuration, site.Attributes())
		}
	}
	return root.WithChildren(configuration), commands
}

// checkDataPlaces refuses a backup from before the last change of a site's directories or storage, if this machine is
// still prepared for the site. The site would start at once, on outdated or empty directories.
func checkDataPlaces(root *cib.Element, o RestoreOptions) error {
	sites := catalog.StoredSites(root.Child("configuration"))
	for _, key := range slices.Sorted(maps.Keys(o.PreparedFor)) {
		site, _ := catalog.SiteOf(key)
		old, current := sites[site], o.PreparedFor[key]
		if len(old.Values) > 0 && dataPlace(old) != dataPlace(current) {
			const outdated = "nothing was restored: the backup has %s with %s, but this machine has it with %s, " +
				"so it would start without its newest data; restore a newer backup, or use crm -F, " +
				"and correct those values with %s"
			return refuse(int(exit.Unsafe), outdated,
				site.Group(), dataPlace(old), dataPlace(current), site.Command("--apply"))
		}
	}
	return nil
}

// dataPlace describes where a site has its data. It leaves out a mirror's disks, which the machines' own files name.
func dataPlace(site catalog.Stored) string {
	place := "its data on " + site.Values[catalog.StorageValue]
	if strings.HasPrefix(site.Values[catalog.StorageValue], "/") {
		place = "its data on a mirror"
	}
	if dirs := site.Dirs(); len(dirs) > 0 {
		place += " (" + strings.Join(dirs, ",") + ")"
	}
	return place
}
