package service

import (
	"fmt"
	"maps"
	"slices"

	"systole/crm/setup/template"
	"systole/crm/setup/template/datastep"
)

// This file plans --apply, which moves a running service and its data into the cluster. The source machine (from=) formats the
// storage and copies its directories there. Each machine records the state of its storage as a [datastep.Mark], so that storage
// which the cluster may have used is never overwritten.

// Plan implements [template.Values].
func (v *Values) Plan(common *template.Planner) {
	p := planner{common, v}
	if !p.Loaded {
		p.Creator = v.From
	}
	p.CheckCluster()
	p.planAccounts()
	if p.Loaded || p.Lost || p.wasLoaded() {
		p.checkNotRemoved()
	}
	p.planJobs()
	p.PrepareMachines(p.prepareStorage)
	if p.Loaded {
		p.checkStored()
	} else {
		p.handOver()
	}
	p.planConfiguration()
}

// wasLoaded reports whether the service has been in the cluster before, so that the storage may have newer data.
func (p planner) wasLoaded() bool {
	return slices.ContainsFunc(p.Nodes.List(), func(node string) bool {
		mark := p.Side(node).Mark
		isOrigin := p.Cluster.Attributes[node][string(p.Attribute)] == datastep.Origin
		return mark == datastep.HasData || mark == datastep.Returned || isOrigin && !p.Lost
	}) || p.hasSurvivingDisk()
}

// hasSurvivingDisk reports whether the shared disk of a lost service still has its file system.
func (p planner) hasSurvivingDisk() bool {
	source := p.Side(p.v.From)
	return p.Lost && p.Storage.Kind == datastep.Shared && source.HasVolume() && source.Mark != datastep.Formatted
}

// prepareStorage plans one machine's side of the storage, and stops the units on the machine that is not the source.
func (p planner) prepareStorage(s template.Side) {
	// Save the answers before formatting. Afterwards, a repeated run could no longer detect storage= as the blank disk.
	if !p.Loaded {
		p.SaveAnswers(s.Machine)
	}
	isSource := s.Node == p.Creator
	isServedFromStorage := p.Cluster.Any(p.v.IsActive) && p.mountedNow() != nil
	switch {
	case p.Loaded && s.Mark == datastep.Returned && !isServedFromStorage:
		p.refuseUnfinishedRemoval(s.Node)
	case p.Loaded && (s.Mark == datastep.Formatted || s.Mark == datastep.Returned): // an earlier run was interrupted
		p.Add(s.Node, sealStep(s))
	case isSource:
		p.planSourceSide(s)
	case s.Mark == datastep.Formatted:
		p.Refuse("the storage was set up for the data of %s; specify from=%[1]s, or start again with %s",
			s.Node, p.Names().Command("--remove"))
	case p.Storage.Kind == datastep.Shared:
		p.checkSameDisk(s, p.PeerSide(s))
	default:
		p.PlanSecondSide(s)
	}
	if !isSource && !p.Admits(s.Node) { // the cluster does not use this machine for the service yet
		p.Add(s.Node, p.v.takeOverUnits(p.v.Taken(), "stop and disable %s"))
	}
	p.planOldCopy(s)
}

func sealStep(s template.Side) template.Step {
	const what = "record that the data now lives on the storage"
	return template.Step{What: what, Action: datastep.Seal{Storage: s.Storage}}
}

// volumeSize returns the largest file system that fits on both disks, in bytes.
func (p planner) volumeSize() int64 {
	return min(p.Side(p.Nodes.First).Capacity(), p.Side(p.Nodes.Second).Capacity())
}

func (p planner) planSourceSide(s template.Side) {
	name, format := s.Storage.Source, datastep.Format{Service: p.serviceOn(s), KeepsExisting: p.Lost}
	switch {
	case s.Mark == datastep.Formatted || s.Mark == datastep.HasData: // never format again
	case p.hasSurvivingDisk():
		p.Add(s.Node, sealStep(s))
	case p.wasLoaded():
	case s.Mark == datastep.SecondHalf:
		p.Refuse("%s on %s was set up as the second half of the mirror; "+
			"to use the data of %[2]s, specify a blank disk with storage=", name, s.Node)
	case p.Storage.IsNFS() && p.Lost:
		p.Add(s.Node, template.Step{What: "keep the service's data in " + name + ", if it is still there", Action: format})
	case p.Storage.IsNFS():
		p.Add(s.Node, template.Step{What: "check that " + name + " is writable and unused", Action: format})
	case p.MayFormat(s):
		format.SizeKiB = p.volumeSize() >> 10
		p.Add(s.Node, template.Step{What: "format the blank disk " + name, Action: format})
	}
}

// checkSameDisk refuses storage=shared: if the two machines evidently see different disks.
func (p planner) checkSameDisk(s, first template.Side) {
	switch {
	case s.Disk.Path == "":
		p.Refuse("%s has no disk %s; if it has another name there, specify storage=shared:DISK,DISK",
			s.Node, s.Storage.Source)
	case first.Disk.Path == "": // refused for that side already
	case s.Disk.Size != first.Disk.Size || s.HasVolume() != first.HasVolume():
		p.Refuse(`%s on %s and %s on %s are not the same disk; to mirror them, leave out "shared:"`,
			first.Storage.Source, first.Node, s.Storage.Source, s.Node)
	}
}

// handOver sets [template.Plan.Handover]: the machines that must be prepared before the source loads the configuration, and the
// steps that copy the source's data, unless the storage already has data.
func (p planner) handOver() {
	source := p.Side(p.Creator)
	p.Handover = &template.Handover{Work: template.Work{After: []template.Step{sealStep(source)}}}
	if len(p.v.dirsToSetAside()) > 0 {
		p.Handover.After = append(p.Handover.After, p.setAsideStep(source))
	}
	p.Handover.After = append(p.Handover.After, p.jobSteps(source.Machine)...)
	for _, m := range p.Cluster.Machines {
		wouldRunUnprepared := p.LacksWatchdog(m) || p.Admits(m.Node) && p.Steps[m.Node] != nil
		isOtherSource := p.Template.SavedAnswers(m)[fromVariable] == m.Node // its job replaces that record
		if m.Node != source.Node && (wouldRunUnprepared || isOtherSource) {
			p.Handover.Awaits = append(p.Handover.Awaits, m.Node)
		}
	}
	p.checkNFSServer()
	if p.wasLoaded() {
		p.Handover.Data = "The service keeps the data that is on the storage already. Nothing is copied."
		if p.Lost { // the units of a new machine have run on files that never were the service's data
			p.Handover.Before = append(p.checkStoredSteps(source), p.v.takeOverUnits(p.v.Taken(), "stop and disable %s"))
		} else {
			p.checkUnusedSince(source, p.PeerSide(source))
		}
		return
	}
	p.fill(source, p.PeerSide(source))
}

// checkStoredSteps asks the storage of a lost service for its directories. Only the cluster may mount a mirror.
func (p planner) checkStoredSteps(source template.Side) []template.Step {
	if p.Storage.IsMirrored() {
		return nil
	}
	check := datastep.CheckStored{Service: p.serviceOn(source), Dirs: p.v.Mounted()}
	return []template.Step{{What: "check that the storage has " + commaList(check.Dirs), Action: check}}
}

// fill plans the steps that stop the units and copy the source's directories to the storage.
func (p planner) fill(source, peer template.Side) {
	dirs, units := p.v.Mounted(), p.v.Taken()
	var own []string // the mounts of a lost service are in the CIB already
	if p.Lost {
		own = p.mountedNow()
	}
	p.checkMovable(dirs, own)
	data, size := dataOn(source.Machine, dirs), p.volumeSize()
	if size > 0 && data.Bytes > size/10*9 { // leave 10% for the file system's overhead
		p.Refuse("%s has %s of data, which does not fit on a disk of %d MiB; specify a larger one with storage=",
			source.Node, formatSize(data), size>>20)
	}
	fill := datastep.Fill{Service: p.serviceOn(source), Units: units, Dirs: dirs}
	if p.Storage.IsMirrored() && peer.Disk.Size < source.Disk.Size {
		fill.ShrinkToKiB = size >> 10
	}
	h := p.Handover
	h.Data = fmt.Sprintf("The service keeps the data of %s (%s), and not that of %s (%s). No files are deleted on either machine.",
		source.Node, formatSize(data), peer.Node, formatSize(dataOn(peer.Machine, dirs)))
	h.Data += p.describeJobs(source.Machine)
	h.Before = []template.Step{{
		What:   "copy " + commaList(dirs) + " to the storage; then stop " + commaList(units) + ", and copy the last changes",
		Action: fill, Downtime: p.downtime(source.Machine, dirs),
	}, p.v.takeOverUnits(nil, "disable %s, which the cluster starts from now on")}
	h.Undo = []template.Step{unitRelease{Values: p.v, Freed: units, RemoveDropIns: true}.restore(source.Machine)}
}

// runsOn reports whether systemd runs one of the service's units on a machine.
func (p planner) runsOn(s template.Side) bool {
	return slices.ContainsFunc(p.Units, func(unit string) bool { return s.Units[unit].Active })
}

// checkUnusedSince refuses to reuse the storage of an earlier setup if the service may have run on local files since.
func (p planner) checkUnusedSince(source, peer template.Side) {
	wasReturned := source.Mark == datastep.Returned || peer.Mark == datastep.Returned
	ranLocally := p.runsOn(source) || p.runsOn(peer)
	sourceLacksData := source.Mark == template.Unmarked || source.Mark == datastep.SecondHalf
	switch stored := dirsIn(p.Cluster.LastPrepared().Answers); {
	case sourceLacksData && peer.Mark == datastep.HasData && !wasReturned:
		p.Refuse("%s has been in the cluster before, and only %s knows its storage; to use that data, specify from=%[2]s",
			p.Name, peer.Node)
	case ranLocally && !wasReturned && !sourceLacksData:
		p.Refuse("%s has been in the cluster before, and its units now run on local files; if the storage has the "+
			"newer data, stop them, and run this command again; otherwise run %s", p.Name, p.Names().Command("--remove"))
	case wasReturned || sourceLacksData:
		p.Refuse("%s has been in the cluster before, and its storage may differ from the local files; "+
			"to start again from those, run %s", p.Name, p.Names().Command("--remove"))
	case stored != nil && !slices.Equal(stored, dirsIn(p.Answers.Text)):
		p.Refuse("%s has been in the cluster before, and its storage has %s; "+
			"bring it back with those directories, and change them afterwards", p.Name, commaList(stored))
	}
}

func (p planner) checkNFSServer() {
	if other := p.Cluster.NFSServer; p.v.Exports != nil && other != "" && other != p.Names().ID(nfsServer) {
		p.Refuse("a machine can run only one NFS server, and the cluster has %s; "+
			"add the exports to its service with exports=", other)
	}
}

// checkMovable refuses directories that cannot move to the storage. leaving are the mounts that this update removes.
func (p planner) checkMovable(dirs, leaving []string) {
	source := p.v.dataSource(p.Cluster)
	staying := template.Without(slices.Sorted(maps.Keys(p.Cluster.Mounts)), leaving)
	for _, dir := range dirs {
		for _, mounted := range staying {
			if mounted != "" && overlapsAny(dir, []string{mounted}) {
				p.Refuse("%s overlaps %s, which the resource %s mounts; specify another directory",
					dir, mounted, p.Cluster.Mounts[mounted])
			}
		}
		if _, exists := source.Dirs[dir]; !exists {
			p.Refuse("%s has no directory %s; create it there with the right owner, or correct its name",
				source.Node, dir)
		}
		for _, node := range p.Nodes.List() {
			if blocker := p.Cluster.Machine(node).Dirs[dir].Blocker; blocker != "" && !overlapsAny(dir, leaving) {
				p.Refuse("%s on %s %s", dir, node, blocker)
			}
		}
	}
}
