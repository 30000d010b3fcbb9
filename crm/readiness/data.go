package readiness

import (
	"path"
	"slices"

	"systole/crm/control/catalog"
	"systole/crm/planning/status"
)

// This file finds the services whose data is meant to fail over with them. crm/readiness/leftbehind judges whether all of it does.

// DataService is a service whose units run on file systems that the cluster mounts.
type DataService struct {
	Name string
	// Site is zero unless "crm template service" has set the service up.
	Site catalog.Site
	// Units are those that the Resources run.
	Units, Resources []string
	// Listed are the mount points of its file systems, which fail over with it. Except are the paths that may stay behind.
	Listed, Except []string
}

// Key identifies the service's [LeftBehind] check.
func (v DataService) Key() Key { return Key{LeftBehind, v.Name} }

// HasAny reports whether one of some resources runs a unit of the service.
func (v DataService) HasAny(resources []string) bool {
	return slices.ContainsFunc(v.Resources, func(id string) bool { return slices.Contains(resources, id) })
}

// DataServices returns the data services that have a unit running on a node; none in maintenance.
func (c *Cluster) DataServices(node string) (all []DataService) {
	n, known := c.s.Node(node)
	if !known || n.Maintenance || c.s.Options.Maintenance {
		return nil
	}
	for _, service := range catalog.Read(c.s) {
		laysOutItsData := service.Site != (catalog.Site{}) && service.Site.Template != catalog.ServiceTemplate
		if laysOutItsData { // a template such as lamp-pair puts all data on the shared storage itself
			continue
		}
		if v := c.dataService(service, n); v.Units != nil && v.Listed != nil {
			all = append(all, v)
		}
	}
	return all
}

func (c *Cluster) dataService(service catalog.Service, n *status.Node) DataService {
	v := DataService{Name: service.Name, Site: service.Site}
	for _, part := range service.Parts {
		v.Except = append(v.Except, ReadSetting(part.Meta[SameFiles]).Except...)
		for _, r := range part.Primitives {
			agent := agentOf(r)
			isVolume := v.Site != (catalog.Site{}) && r.BaseID == v.Site.ID(catalog.Data)
			switch {
			case isVolume, !slices.Contains(r.Active, n.Index): // skip the template's underlying volume, and what does not run here
			case Mounts(agent):
				if dir := MountPoint(agent, c.ev.Params(r.Index, n.Index)); dir != "" {
					v.Listed = append(v.Listed, dir)
				}
			case knownToSystemd(agent) && r.Managed && !c.cloned(r) && path.Ext(agent.Type) != ".socket":
				v.Units = append(v.Units, agent.Type)
				v.Resources = append(v.Resources, r.BaseID)
			}
		}
	}
	return v
}

// MountsElsewhere reports whether a node runs a resource that may have mounted something in a place that the cluster does
// not know.
func (c *Cluster) MountsElsewhere(node string) bool {
	return slices.ContainsFunc(c.Workloads(node), func(w Workload) bool { return w.Runs && w.ForeignStorage })
}
