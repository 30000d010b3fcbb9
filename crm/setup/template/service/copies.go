package service

import (
	"slices"

	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/datastep"
	"systole/crm/setup/template/form"
)

// This file finds out which copy of a directory is the service's data. It asks the storage and the machines, because
// the configuration may be one of the past, as after a restore.

func (v *Values) storedPath(dir string) string { return datastep.StoredPath(v.Volume().Mount, dir) }

func (v *Values) returnedPath(node, dir string) string {
	return datastep.ReturnedPath(v.Volume().Mount, node, dir)
}

const anyNode = "*"

// oldCopy returns where a machine keeps its own files of a directory. They outlast the service.
func (v *Values) oldCopy(dir string) string { return dir + ".before-" + v.Name }

// dirsIn returns the directories and exports that some saved answers name.
func dirsIn(answers string) []string { return catalog.Stored{Values: form.Read(answers)}.Dirs() }

// copyFiles returns the paths that show the copies of each directory which the service has, or has had until now.
func (v *Values) copyFiles(c template.Cluster) (files []string) {
	dirs := v.Mounted()
	for dir, id := range c.Mounts {
		if id == v.DirID(dir) {
			dirs = append(dirs, dir)
		}
	}
	for _, m := range c.Machines {
		dirs = append(dirs, dirsIn(m.Answers)...)
	}
	for _, dir := range template.Union(dirs) {
		files = append(files, v.storedPath(dir), v.oldCopy(dir), v.asideFile(dir))
		for _, node := range append(v.Nodes.List(), anyNode) {
			files = append(files, v.returnedPath(node, dir))
		}
	}
	return append(files, v.anyAsideFile())
}

// isOnStorage reports whether a machine sees a directory on the storage. None does while the service is stopped.
func (v *Values) isOnStorage(c template.Cluster, dir string) bool {
	return c.Any(func(m inspect.Machine) bool { return template.HasFile(m, v.storedPath(dir)) })
}

// isSetAside reports whether a machine's own directory is only a mount point.
func (v *Values) isSetAside(m inspect.Machine, dir string) bool {
	return template.HasFile(m, v.asideFile(dir))
}

// hasGotBack reports whether a directory on the storage was copied back to a machine.
// One in /etc is never set aside, so only that copy can have displaced the machine's own files.
func (v *Values) hasGotBack(m inspect.Machine, dir string) bool {
	return template.HasFile(m, v.oldCopy(dir)) && !v.isSetAside(m, dir)
}

// wentElsewhere reports whether a directory has left the service before, and its data did not go to the active machine.
func (p planner) wentElsewhere(active, peer inspect.Machine, dir string) bool {
	if template.HasFile(active, p.v.returnedPath(anyNode, dir)) {
		return !template.HasFile(active, p.v.returnedPath(active.Node, dir))
	}
	return p.v.isOnStorage(p.Cluster, dir) && p.v.hasGotBack(peer, dir) && !p.v.hasGotBack(active, dir)
}

// checkStored refuses a configuration that mounts a directory which the storage no longer has.
func (p planner) checkStored() {
	if !p.Cluster.Any(p.v.IsActive) {
		return
	}
	for _, dir := range p.mountedNow() {
		if slices.Contains(p.v.Mounted(), dir) && !p.v.isOnStorage(p.Cluster, dir) {
			p.Refuse("the storage of %s does not have %s, whose data may have been handed back to a machine; "+
				"first run %s with a dirs= that leaves it out", p.Name, dir, p.Names().Command("--apply"))
		}
	}
}

// checkNotRemoved refuses to use the storage again while a machine runs the service as --remove has left it.
func (p planner) checkNotRemoved() {
	remedy := "run " + p.Names().Command("--remove")
	if p.Loaded { // that command would take the storage for current, as long as a node is admitted
		remedy = "run crm node attribute NODE delete " + string(p.Attribute) + " for both machines, " + remedy
	}
	for _, node := range p.Nodes.List() {
		m := p.Cluster.Machine(node)
		hasHadService := slices.ContainsFunc(p.v.Mounted(), func(dir string) bool { return p.v.hasGotBack(m, dir) })
		hasUnits := slices.ContainsFunc(p.v.Taken(), func(unit string) bool {
			return m.Units[unit].Enabled || m.Units[unit].Active
		})
		keepsStorage := p.Lost && p.v.IsActive(m) // the cluster has not mounted it
		peer := p.Cluster.Machine(p.PeerOf(node))
		isNewSetup := peer.Answers != "" && p.Admits(peer.Node) // the owner has chosen the peer's data since
		if m.Answers == "" && !isNewSetup && (hasHadService && hasUnits || keepsStorage) {
			p.Refuse("%s has taken %s out of the cluster, and has run it by itself since, so the configuration is "+
				"outdated; to keep the data of %[1]s, %[3]s, and then set the service up with from=%[1]s",
				node, p.Name, remedy)
		}
	}
}

// refuseUnfinishedRemoval refuses a command that would contradict the --remove which a machine has begun.
func (p planner) refuseUnfinishedRemoval(node string) {
	p.Refuse("%s has begun to take %s back; finish that there with %s", node, p.Name, p.Names().Command("--remove"))
}
