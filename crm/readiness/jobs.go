package readiness

import (
	"slices"
	"strings"

	"systole/crm/control/catalog"
)

// This file finds the services whose scheduled jobs a node must check. crm/readiness/jobs judges them.

// JobService is a service of "crm template service", as one of its machines sees it.
type JobService struct {
	Site        catalog.Site
	Dirs, Units []string
	// Follow are the jobs that follow it, and Compared the files that they need. Except has the exempted ones.
	Follow, Compared, Except []string
	// IsActive is true if the node has the service's storage.
	IsActive bool
}

// Key identifies the service's [Jobs] check.
func (v JobService) Key() Key { return Key{Jobs, v.Site.Name} }

// LeavesWith reports whether the service's storage is among some resources that stop.
func (v JobService) LeavesWith(stopped []string) bool {
	return slices.Contains(stopped, v.Site.ID(catalog.Data))
}

// JobServices returns the services for which a node is prepared; none in maintenance.
func (c *Cluster) JobServices(node string) (all []JobService) {
	n, known := c.s.Node(node)
	if !known || n.Maintenance || c.s.Options.Maintenance {
		return nil
	}
	for _, service := range catalog.Read(c.s) {
		if service.Site.Template != catalog.ServiceTemplate || !slices.Contains(service.Prepared(), node) {
			continue
		}
		v := JobService{Site: service.Site, Except: c.Exceptions()}
		for _, r := range service.Primitives() {
			agent, params := agentOf(r), c.ev.Params(r.Index, n.Index)
			switch {
			case r.BaseID == v.Site.ID(catalog.Data):
				v.IsActive = slices.Contains(r.Active, n.Index)
			case agent.Type == "jobs":
				v.Follow, v.Compared = strings.Fields(params["follow"]), c.mergedSetting(r).Paths
			case Mounts(agent) && MountPoint(agent, params) != "":
				v.Dirs = append(v.Dirs, MountPoint(agent, params))
			case IsUnit(agent):
				v.Units = append(v.Units, agent.Type)
			}
		}
		all = append(all, v)
	}
	return all
}
