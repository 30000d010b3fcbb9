package readiness

import (
	"slices"

	"systole/crm/control/catalog"
	"systole/crm/planning/status"
	"systole/crm/readiness/accounts"
	"systole/crm/view/lists"
)

// This file says whose accounts must be the same on the nodes that may mount a file system.

// storageOf returns what decides the accounts that are compared for a resource; nil if none are. A service of the
// template has one list for all of its directories, which belongs to its volume.
func (c *Cluster) storageOf(r *status.Resource, services catalog.Index) []accounts.Storage {
	if agentOf(r).Type != "Filesystem" {
		return nil
	}
	service, _ := services.Of(r.BaseID)
	if service.Site.Template == catalog.ServiceTemplate && !Covers(c.Exceptions(), accounts.PasswdFile) {
		whole := c.storageOfService(service)
		if r.BaseID == service.Site.ID(catalog.Data) && whole.Dirs != nil {
			return []accounts.Storage{whole}
		}
		if r.BaseID == service.Site.ID(catalog.Data) || slices.Contains(whole.Dirs, c.mountPoint(r, status.NoNode)) {
			return nil
		}
	}
	if !r.IsActive() || c.mountPoint(r, r.Active[0]) == "" {
		return nil
	}
	dirs := []string{c.mountPoint(r, r.Active[0])}
	return []accounts.Storage{{Key: r.BaseID, Holder: c.s.NameOf(r.Active[0]), Dirs: dirs, NumbersOnly: true}}
}

// storageOfService leaves out the NFS exports, because their files belong to the accounts of the clients.
func (c *Cluster) storageOfService(service catalog.Service) accounts.Storage {
	s := accounts.Storage{Key: service.Site.Key()}
	var exported, holders []string
	for _, r := range service.Primitives() {
		switch dir := c.mountPoint(r, status.NoNode); {
		case agentOf(r).Type == "exportfs":
			exported = append(exported, c.ev.Params(r.Index, status.NoNode)["directory"])
		case IsUnit(agentOf(r)):
			s.Units = append(s.Units, agentOf(r).Type)
		case dir != "" && r.BaseID != service.Site.ID(catalog.Data):
			s.Dirs, holders = append(s.Dirs, dir), append(holders, "")
			if r.IsActive() {
				holders[len(holders)-1] = c.s.NameOf(r.Active[0])
			}
		}
	}
	if holders = slices.Compact(holders); len(holders) == 1 { // all directories are mounted, and on one node
		s.Holder = holders[0]
	}
	s.Dirs = lists.Filter(s.Dirs, func(dir string) bool { return !slices.Contains(exported, dir) })
	return s
}
