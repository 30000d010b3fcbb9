package readiness

import (
	"slices"
	"strings"

	"systole/resources"
)

// This file describes the resources that run on a node: what they use there, and what they have mounted.

// ActiveResource is a primitive that runs on a node. Each string is "" if it does not apply.
type ActiveResource struct {
	Resource string
	Agent    resources.AgentID
	// Modules is a shell pattern for the kernel modules it uses. Helper is a program that it may need, such as mount.nfs.
	Modules, Helper string
	MountPoint      string
	CertbotDir      string // where certbot would keep its certificates
}

// modules has the kernel modules by agent type. A director loads the module of its scheduler only when it is promoted.
var modules = map[string]string{"drbd": "drbd*", "ipvs": "ip_vs*", "nfsserver": "nfsd", "controld": "dlm"}

// ActiveResources returns the primitives that run on a node.
func (c *Cluster) ActiveResources(node string) (all []ActiveResource) {
	n, known := c.s.Node(node)
	if !known {
		return nil
	}
	for _, i := range n.Active {
		r := &c.s.Resources[i]
		active := ActiveResource{Resource: r.BaseID, Agent: agentOf(r), Modules: modules[agentOf(r).Type], MountPoint: c.mountPoint(r, n.Index)}
		if webDirs(active.Agent) != nil {
			active.CertbotDir = "/etc/letsencrypt"
		}
		if active.MountPoint != "" {
			fstype := strings.Replace(c.ev.Params(i, n.Index)["fstype"], "nfs4", "nfs", 1)
			active.Modules = fstype
			active.Helper = "mount." + fstype
			active.CertbotDir = active.MountPoint + "/letsencrypt"
		}
		all = append(all, active)
	}
	return all
}

// Fenceable returns the sorted names of the nodes that can be fenced; none if fencing is off or the cluster is in maintenance.
func (c *Cluster) Fenceable() (nodes []string) {
	if !c.s.Options.Fencing || !c.s.HaveFencing || c.s.Options.Maintenance {
		return nil
	}
	for _, i := range c.s.NodesByName {
		if runsAgents(&c.s.Nodes[i]) && !c.s.Nodes[i].Maintenance {
			nodes = append(nodes, c.s.NameOf(i))
		}
	}
	return nodes
}

// Online reports whether a node is known to be running.
func (c *Cluster) Online(node string) bool {
	n, known := c.s.Node(node)
	return known && n.Online && !n.Unclean && !n.Unproven
}

// UnmountTasks returns an [Unmountable] check for each managed file system that is mounted on a node.
func (c *Cluster) UnmountTasks(node string) (tasks []Task) {
	n, known := c.s.Node(node)
	if !known || n.Maintenance {
		return nil
	}
	for _, i := range n.Active {
		if r := &c.s.Resources[i]; r.Managed && !r.Orphan && c.mountPoint(r, n.Index) != "" {
			tasks = append(tasks, Task{Key: Key{Unmountable, r.BaseID}, Op: c.validateAll(r, n)})
		}
	}
	return tasks
}

// OwnMounts returns the directories on which the resources of a node have mounted something.
func (c *Cluster) OwnMounts(node string) (dirs []string) {
	for _, active := range c.ActiveResources(node) {
		switch {
		case active.MountPoint != "":
			dirs = append(dirs, active.MountPoint)
		case Mounts(active.Agent):
			dirs = append(dirs, MountPoint(active.Agent, nil))
		case active.Agent.Type == "nfsserver":
			dirs = append(dirs, "/var/lib/nfs")
		}
	}
	return dirs
}

// MayRelease reports whether an outside process that keeps the task's file system busy may end when a dependent resource stops.
// That is possible if the resource is a script or a third-party agent, which may have started anything, or if the process is in a
// container and the resource is a unit, which may have started that container.
func (c *Cluster) MayRelease(task Task, container bool, native func(resources.AgentID) bool) bool {
	return slices.ContainsFunc(c.ActiveResources(task.Op.Node), func(active ActiveResource) bool {
		opaque := !native(active.Agent) || active.Agent.Type == "script" || container && IsUnit(active.Agent)
		return opaque && active.Resource != task.Resource && c.prerequisites(active.Resource)[task.Resource]
	})
}
