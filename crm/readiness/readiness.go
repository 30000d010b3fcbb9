// Package readiness decides what must be checked to know that a node could take over a resource, and what the results mean.
//
// It does no I/O: crm/service/standby runs the checks, and crm/service/standby/samefiles reads the files. See DESIGN.md.
package readiness

import (
	"path"
	"slices"
	"strings"
	"time"

	"systole/crm/config/cib"
	"systole/crm/config/effective"
	"systole/crm/config/model"
	"systole/crm/control/catalog"
	"systole/crm/planning/scheduler/placement"
	"systole/crm/planning/status"
	"systole/crm/view/lists"
	"systole/resources"
)

// Cluster is one version of the CIB, read for its checks. Get it from [Read], run the checks that [Cluster.Tasks] lists
// for a node, and pass the result of each validate-all to [Cluster.Judge]. It never runs a check itself. It caches its
// answers, and so is not safe for concurrent use.
type Cluster struct {
	s                 *status.Status
	ev                *status.Evaluator
	eligible          placement.Eligibility
	releaseBans       []*cib.Element
	prerequisiteGraph graph                      // see prerequisites.go; nil until it is needed
	prerequisitesOf   map[string]map[string]bool // caches Cluster.prerequisites
	virtualIPs        []VirtualIP                // nil until they are needed
}

// Read reads a cib element. It sets the release bans aside, because a node that has one is expected back, and needs its checks.
func Read(root *cib.Element, now time.Time) *Cluster {
	root, bans := withoutConstraints(root, model.IsReleaseBan)
	s := status.Unpack(root, now)
	return &Cluster{s: s, ev: s.Evaluator(), eligible: placement.Eligible(s), releaseBans: bans}
}

// withoutConstraints returns a CIB without some of its constraints, and those constraints.
func withoutConstraints(root *cib.Element, drop func(*cib.Element) bool) (_ *cib.Element, dropped []*cib.Element) {
	constraints := root.Path("configuration", "constraints")
	if constraints == nil || !slices.ContainsFunc(constraints.Children(), drop) {
		return root, nil
	}
	kept := constraints.WithChildren(slices.DeleteFunc(slices.Clone(constraints.Children()), drop)...)
	replaced := func(parent, old, with *cib.Element) *cib.Element {
		return parent.ReplaceChild(slices.Index(parent.Children(), old), with)
	}
	conf := root.Child("configuration")
	return replaced(root, conf, replaced(conf, constraints, kept)), lists.Filter(constraints.Children(), drop)
}

func (c *Cluster) nodesFor(r *status.Resource) (nodes []string) {
	for _, n := range catalog.Candidates(c.s, c.eligible, r.Index) {
		if runsAgents(n) {
			nodes = append(nodes, n.Name)
		}
	}
	return nodes
}

// runsAgents reports whether a node has a daemon that runs agents. Remote nodes and witnesses do not.
func runsAgents(n *status.Node) bool { return !n.IsRemote() && !n.DiscoveryOff }

// MountPoints returns the directories on which the cluster mounts a file system, on any node.
func (c *Cluster) MountPoints() (dirs []string) {
	for i := range c.s.Resources {
		for _, n := range c.s.NodesByName {
			r := &c.s.Resources[i]
			if !Mounts(agentOf(r)) {
				break
			}
			dir := MountPoint(agentOf(r), c.ev.Params(r.Index, n))
			if dir != "" && !slices.Contains(dirs, dir) {
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs
}

// mountPoint is where a resource mounts a file system; "" if it does something else.
func (c *Cluster) mountPoint(r *status.Resource, n status.NodeID) string {
	if agentOf(r).Type != "Filesystem" {
		return ""
	}
	return MountPoint(agentOf(r), c.ev.Params(r.Index, n))
}

// Mounts reports whether an agent mounts a file system.
func Mounts(agent resources.AgentID) bool {
	return agent.Type == "Filesystem" || IsUnit(agent) && path.Ext(agent.Type) == ".mount"
}

// MountPoint returns the directory on which a Filesystem agent or a mount unit mounts; "" if that is not an absolute path.
func MountPoint(agent resources.AgentID, params map[string]string) string {
	dir := params["directory"]
	if IsUnit(agent) {
		dir = unitPath(agent.Type)
	}
	if !path.IsAbs(dir) {
		return ""
	}
	return path.Clean(dir)
}

func agentOf(r *status.Resource) resources.AgentID {
	if r.Kind != model.Primitive || r.Config == nil {
		return resources.AgentID{}
	}
	return effective.Resource{Resource: r.Config}.Agent()
}

// Within reports whether a clean path is one of the directories, or is below one.
func Within(name string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return name == dir || strings.HasPrefix(name, dir+"/") })
}
