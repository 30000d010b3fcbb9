package readiness

import (
	"path"
	"slices"
	"strings"

	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/control/catalog"
	"systole/crm/control/risk"
	"systole/crm/planning/status"
	"systole/resources"
	"systole/resources/servers"
)

// This file describes a primitive as a server, from the configuration. crm/service/standby/usage finds the rest on the machine.

// Workload is a primitive as one node runs it, or would run it.
type Workload struct {
	// Op is its validate-all there.
	resources.Op
	Server servers.Server
	// Config are the configuration files that its agent reads. Listed are the paths in same-files of it, its group or its clone.
	Config, Listed []string
	// ForeignStorage is true if it depends on ZFS or an unknown agent, which may mount something at a path that we do not know.
	ForeignStorage bool
	Runs, Managed  bool // whether it runs on that node now, and whether the cluster manages it there
}

// IsServer reports whether an agent runs server processes, as opposed to setting up an address or a mount, or running a check.
func IsServer(agent resources.AgentID) bool {
	isUnit := knownToSystemd(agent) && !Mounts(agent)
	return isUnit || risk.Server(agent).Title != ""
}

// IsSite reports whether an agent only monitors a web application, such as WordPress, that another resource's server runs.
func IsSite(agent resources.AgentID) bool {
	return agent.Provider == "systole" && catalog.WatchesWebApp(agent)
}

// Workloads returns the primitives that a node runs or may run.
func (c *Cluster) Workloads(node string) (all []Workload) {
	n, known := c.s.Node(node)
	if !known {
		return nil
	}
	for _, r := range c.probedOn(n) {
		runs := slices.ContainsFunc(n.Active, func(i status.ResID) bool { return c.s.Resources[i].BaseID == r.BaseID })
		if runs || c.eligible.Allows(r.Index, n.Index) {
			all = append(all, Workload{Op: c.validateAll(r, n), Server: risk.Server(agentOf(r)), Config: c.filesOn(r, n.Index), Listed: c.mergedSetting(r).Paths,
				ForeignStorage: c.hasForeignStorage(r), Runs: runs, Managed: r.Managed && !n.Maintenance})
		}
	}
	return all
}

func (c *Cluster) hasForeignStorage(r *status.Resource) bool {
	for id := range c.prerequisites(r.BaseID) {
		first, configured := c.ev.Resource(id)
		if !configured {
			continue
		}
		agent := first.Agent()
		if agent.Class == resources.ClassOCF && (agent.Type == "ZFS" || risk.Of(agent) == risk.Unknown) {
			return true
		}
	}
	return false
}

// activeNodeOfClone returns the active node of a cloned unit, which is the one with the virtual IP that depends on the unit.
// It returns "" without such an address, and for a database, whose instances have settings of their own.
func (c *Cluster) activeNodeOfClone(r *status.Resource) string {
	if !IsUnit(agentOf(r)) || !c.cloned(r) || risk.IsDatabase(agentOf(r).Type) {
		return ""
	}
	for _, vip := range c.VirtualIPs() {
		if c.prerequisites(vip.Resource)[r.BaseID] {
			return vip.Node
		}
	}
	return ""
}

// Unmonitored reports whether a primitive is a service that has no recurring monitor.
func Unmonitored(v *effective.View, id string) bool {
	r, configured := v.Resource(id)
	if !configured || r.Kind != model.Primitive || !IsServer(r.Agent()) || slices.Contains([]string{".timer", ".path"}, path.Ext(r.Type)) {
		return false
	}
	return !effective.Monitored(r.Resource)
}

// Unmonitored calls the function [Unmonitored] for this cluster.
func (c *Cluster) Unmonitored(id string) bool { return Unmonitored(c.ev.View, id) }

// HasAgent reports whether any primitive has an agent or a unit of that name.
func (c *Cluster) HasAgent(name string) bool {
	return slices.ContainsFunc(c.ev.Resources(), func(r effective.Resource) bool { return strings.TrimSuffix(r.Type, ".service") == name })
}
