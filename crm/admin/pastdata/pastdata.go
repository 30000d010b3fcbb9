// Package pastdata keeps an old configuration from deciding where the data of a template's service is. Only crm template
// copies data between the storage and a machine. A rollback, or a file, would change the mounts without that copy, and
// the service would go on with outdated or empty directories.
package pastdata

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/control/catalog"
	"systole/crm/view/lists"
	"systole/resources/plaintext"
)

// dataPlace is where one configuration has the data of a site.
type dataPlace struct {
	catalog.Stored
	device     string   // of the storage; "" if the configuration does not have that resource
	mounts     []string // the directories that the template service mounts from the storage
	isPrepared bool     // some node may run the site
}

// dataPlaces returns the places of all sites that have values or mounts in a CIB.
func dataPlaces(root *cib.Element, now time.Time) map[catalog.Site]dataPlace {
	places := map[catalog.Site]dataPlace{}
	for site, stored := range catalog.StoredSites(root.Child("configuration")) {
		places[site] = dataPlace{Stored: stored}
	}
	view := effective.Read(root, now)
	for _, r := range view.Resources() {
		params := view.Params(r, nil)
		if site, isMount := catalog.SiteOfMount(r.ID, params["device"]); isMount {
			place := places[site]
			place.mounts = append(place.mounts, params["directory"])
			places[site] = place
		}
	}
	for site, place := range places {
		if storage, exists := view.Resource(site.ID(catalog.Data)); exists {
			place.device = view.Params(storage, nil)["device"]
		}
		places[site] = place
	}
	return places
}

// Refuse returns an error if a change would give a service another copy of its data. force overrides that only
// for a service that comes or goes as a whole, since crm template can make every other change.
func Refuse(before, after *cib.Element, force bool, now time.Time) error {
	current, wanted := dataPlaces(before, now), dataPlaces(after, now)
	sites := maps.Clone(current)
	maps.Copy(sites, wanted)
	nodes := effective.Read(before, now).Nodes()
	byKey := func(a, b catalog.Site) int { return strings.Compare(a.Key(), b.Key()) }
	var errs []error
	for _, site := range slices.SortedFunc(maps.Keys(sites), byKey) {
		from := current[site]
		from.isPrepared = slices.ContainsFunc(nodes, func(node effective.Attributes) bool {
			return node[string(site.Attribute())] != ""
		})
		errs = append(errs, from.refuseChange(site, wanted[site], force))
	}
	if err := errors.Join(errs...); err != nil {
		return errors.Join(exit.With(exit.Unsafe, err), errors.New("nothing was committed"))
	}
	return nil
}

// RefuseReplacement is [Refuse] for an operation that is about to replace a part of a running cluster's CIB.
func RefuseReplacement(ctx context.Context, cluster *source.Source, op cib.Op, force bool) error {
	if op.Kind != cib.OpReplace || !cluster.Live() {
		return nil
	}
	before, err := cluster.Read(ctx)
	if err != nil {
		return err
	}
	after, err := before.Apply([]cib.Op{op}, nil, cib.Stamp{})
	if err != nil {
		return nil // the daemon refuses the operation too, and says why
	}
	return Refuse(before.Root(), after.Root(), force, time.Now())
}

func subtract(dirs, others []string) []string {
	return lists.Filter(dirs, func(dir string) bool { return !slices.Contains(others, dir) })
}

func (from dataPlace) refuseChange(site catalog.Site, to dataPlace, force bool) error {
	// The storage has the current data of exactly these directories, even if the owner has deleted their resources.
	var onStorage []string
	if from.isPrepared {
		onStorage = from.Dirs()
	}
	gained := subtract(subtract(to.mounts, from.mounts), onStorage)
	lost := slices.DeleteFunc(subtract(from.mounts, to.mounts), func(dir string) bool {
		isOwnersMount := len(from.Values) > 0 && !slices.Contains(onStorage, dir)
		return !from.isPrepared || isOwnersMount
	})
	const mountsOldCopy = "%s would mount %s from its storage, which may lack the newest data; "
	const hidesData = "%s would no longer mount %s, whose data is on its storage; "
	const changeFirst = "first run %s, which copies the data, and then repeat this command"
	name, changeDirs := site.Group(), site.Command("--apply")+" dirs="+strings.Join(to.mounts, ",")
	if exports := to.Values[catalog.ExportsValue]; exports != "" && exports != from.Values[catalog.ExportsValue] {
		changeDirs += " exports=" + exports
	}
	changesDevice := from.device != "" && to.device != "" && from.device != to.device
	switch {
	case changesDevice && from.Values[catalog.StorageValue] != to.Values[catalog.StorageValue]: // not the owner's edit
		return exit.Errorf(exit.Unsafe, "%s would be back on %s, but its data is on %s; make the other changes "+
			"with crm configure edit", name, to.device, from.device)
	case len(gained) > 0 && from.mounts == nil:
		if force && !from.isPrepared {
			return nil
		}
		return exit.Errorf(exit.Unsafe, mountsOldCopy+"to bring the service into the cluster, set it up again "+
			"with %s and all its values, on a blank disk or another export",
			name, plaintext.And(gained), site.Command("--apply"))
	case len(lost) > 0 && to.mounts == nil:
		if force && to.device == "" {
			return nil
		}
		return exit.Errorf(exit.Unsafe, hidesData+changeFirst, name, plaintext.And(lost), site.Command("--remove"))
	case len(gained) > 0:
		return exit.Errorf(exit.Unsafe, mountsOldCopy+changeFirst, name, plaintext.And(gained), changeDirs)
	case len(lost) > 0:
		return exit.Errorf(exit.Unsafe, hidesData+changeFirst, name, plaintext.And(lost), changeDirs)
	}
	return nil
}
