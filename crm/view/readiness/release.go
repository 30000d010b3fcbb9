package readiness

import (
	"slices"

	"systole/resources"
)

// This file says which file systems a node must be able to release, and what would stop before them.

// UnmountTasks returns a check of the kind [Unmountable] for each managed file system of a node.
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
	for _, t := range c.ActiveResources(node) {
		switch {
		case t.MountPoint != "":
			dirs = append(dirs, t.MountPoint)
		case Mounts(t.Agent):
			dirs = append(dirs, MountPoint(t.Agent, nil))
		case t.Agent.Type == "nfsserver":
			dirs = append(dirs, "/var/lib/nfs")
		}
	}
	return dirs
}

// MayRelease says whether the stop of a resource that depends on a file system may take a holder with it. Another vendor's agent
// may have made anything, and a unit may have asked an engine for a container.
func (c *Cluster) MayRelease(d Task, container bool, native func(resources.AgentID) bool) bool {
	return slices.ContainsFunc(c.ActiveResources(d.Op.Node), func(t ActiveResource) bool {
		opaque := !native(t.Agent) || t.Agent.Type == "script" || container && IsUnit(t.Agent)
		return opaque && t.Resource != d.Resource && c.prerequisites(t.Resource)[d.Resource]
	})
}
