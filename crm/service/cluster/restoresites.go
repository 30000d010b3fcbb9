package cluster

import (
	"maps"
	"slices"
	"strings"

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
		switch {
		case slices.Contains(o.PreparedFor, site.Key()): // the machine has survived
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
