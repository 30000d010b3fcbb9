package template

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"systole/crm/service/inspect"
)

// This file plans how a running service passes to the cluster. Storage that the cluster may have used is never written over.

// Handover takes a service from the plan's creator, which then loads the configuration without waiting for its peer.
type Handover struct {
	Work
	// Data says whose data will be used.
	Data string
	// Awaits are the nodes that must be prepared first.
	Awaits []string
}

// origin is the value of the node attribute that the creator gets with the configuration. It outlasts the resources.
const origin = "origin"

// wasLoaded says that the storage may have writes which the local directories lack.
func (p *planner) wasLoaded() bool {
	return slices.ContainsFunc([]side{p.side(0), p.side(1)}, func(s side) bool {
		return s.mark == hasData || s.mark == returned || p.cluster.Attributes[s.Node][p.needs.attribute] == origin
	})
}

func (p *planner) serviceStorage(i int) {
	s := p.side(i)
	if !p.plan.Loaded && p.lacksAnswers(s.Machine) { // after the next step, the disk cannot be detected again
		p.add(s.Machine, p.saveAnswers())
	}
	isSource := s.Node == p.plan.Creator
	switch {
	case p.plan.Loaded && (s.mark == formatted || s.mark == returned):
		p.add(s.Machine, s.seal())
	case isSource:
		p.firstSide(i)
	case s.mark == formatted:
		p.refuse("the storage was set up for the data of %s; specify from=%[1]s, or start again with %s", s.Node, p.template.Command("--remove"))
	case p.values["storage_kind"] == "shared":
		p.sameDisk(s, p.side(1-i))
	default:
		p.secondSide(i)
	}
	if !isSource && !p.admits(s.Node) {
		p.add(s.Machine, p.take(p.values.takenUnits(), "stop and disable %s; the files of this machine stay, but are no longer used"))
	}
}

func (s side) seal() Step {
	return Step{What: "record that the data now lives on the storage", Action: s.sealAction()}
}

// take stops some units, and leaves all of the service's to the cluster.
func (s Site) take(stopped []string, what string) Step {
	script := s.values.with("stopped", strings.Join(stopped, " ")).render("take.sh")
	return Step{What: fmt.Sprintf(what, strings.Join(s.values.takenUnits(), ", ")), Script: script}
}

// volumeSize fits on both sides.
func (p *planner) volumeSize() int64 {
	return min(mirrorSize(p.side(0).disk), mirrorSize(p.side(1).disk))
}

func (p *planner) firstSide(i int) {
	s := p.side(i)
	format := s.formatAction(p.volumeSize())
	switch {
	case s.mark == formatted || p.wasLoaded():
	case s.mark == secondHalf:
		p.refuse("%s on %s was set up as the empty half of the mirror; to use the data of %[2]s, erase that disk with wipefs --all", s.name, s.Node)
	case p.values["storage_kind"] == "nfs":
		p.add(s.Machine, Step{What: "check that " + s.name + " is writable and unused", Action: format})
	case p.mayFormat(i):
		p.add(s.Machine, Step{What: "format the blank disk " + s.name, Action: format})
	}
}

// sameDisk refuses two disks that are said to be one.
func (p *planner) sameDisk(s, first side) {
	switch {
	case s.disk.Path == "":
		p.refuse("%s has no disk %s; if it has another name there, specify storage=shared:DISK,DISK", s.Node, s.name)
	case first.disk.Path == "":
	case s.disk.Size != first.disk.Size || s.hasVolume() != first.hasVolume():
		p.refuse("%s on %s and %s on %s are not the same disk; to mirror them, leave out \"shared:\"", first.name, first.Node, s.name, s.Node)
	}
}

func (p *planner) handOver() {
	i := slices.Index(p.Nodes, p.plan.Creator)
	source, peer := p.side(i), p.side(1-i)
	h := &Handover{Work: Work{After: []Step{source.seal()}}}
	p.plan.Handover = h
	for _, m := range p.cluster.Machines {
		wouldRunUnprepared := p.lacksWatchdog(m) || p.admits(m.Node) && p.plan.Steps[m.Node] != nil
		if m.Node != source.Node && wouldRunUnprepared {
			h.Awaits = append(h.Awaits, m.Node)
		}
	}
	p.freeNFSServer()
	if p.wasLoaded() {
		h.Data = "The service keeps the data that is on the storage already. Nothing is copied."
		p.unusedSince(source, peer)
		return
	}
	if p.cluster.Here == source.Node && p.template.saved(peer.Answers)["from"] == peer.Node {
		p.refuse("both machines are set to use their own data; on %s, run %s from=%s first", peer.Node, p.template.Command("--apply"), source.Node)
	}
	dirs := p.values.directories()
	p.movable(dirs, nil)
	data := dataOn(source.Machine, dirs)
	if size := p.volumeSize(); size > 0 && data.Bytes > size/10*9 {
		p.refuse("%s has %s of data, which does not fit on a disk of %d MiB; specify a larger one with storage=", source.Node, amount(data), size>>20)
	}
	h.Data = fmt.Sprintf("The service keeps the data of %s (%s), and not that of %s (%s). It is down while the data is copied. The originals stay on both machines.",
		source.Node, amount(data), peer.Node, amount(dataOn(peer.Machine, dirs)))
	units := p.values.takenUnits()
	what := "stop " + strings.Join(units, ", ") + ", and copy " + strings.Join(dirs, ", ") + " to the storage"
	h.Before = []Step{
		{What: what, Action: source.fillAction(peer, p.volumeSize())},
		p.take(nil, "disable %s, which the cluster starts from now on"),
	}
	h.Undo = []Step{p.restore(source.Machine, units, true)}
}

// unusedSince refuses to go back to the storage if the service has gone on without it.
func (p *planner) unusedSince(source, peer side) {
	runs := func(unit string) bool { return source.Units[unit].Active || peer.Units[unit].Active }
	wentOn := slices.ContainsFunc(p.needs.units, runs) || source.mark == returned || peer.mark == returned
	if wentOn || source.mark == unmarked || source.mark == secondHalf {
		p.refuse("%s has been in the cluster before, and its storage may differ from the local files; to start again from those, run %s on both machines",
			p.values["name"], p.template.Command("--remove"))
	}
}

// restore enables and starts units as far as a machine has them so now. With whole, the service leaves no drop-in behind.
func (s Site) restore(m inspect.Machine, units []string, whole bool) Step {
	v := s.values.with("whole", fmt.Sprint(whole)).with("freed", strings.Join(units, " "))
	v["enabled"], v["started"] = "", ""
	for _, unit := range units {
		if m.Units[unit].Enabled {
			v["enabled"] += " " + unit
		}
		if m.Units[unit].Active {
			v["started"] += " " + unit
		}
	}
	return Step{What: "after an error, put " + strings.Join(units, ", ") + " back as before, on the machine's own files", Script: v.render("release.sh")}
}

func (p *planner) freeNFSServer() {
	if other := p.cluster.NFSServer; p.values["exports_any"] == "yes" && other != "" && other != p.values["prefix"]+"nfs" {
		p.refuse("a machine can run only one NFS server, and the cluster has %s; add the exports to its service with --update", other)
	}
}

// movable checks the directories that are to be added to the storage. Those in leaving are mounted now, but will not be then.
func (p *planner) movable(dirs, leaving []string) {
	source := p.cluster.source(p.values)
	for _, dir := range dirs {
		overlaps := func(other string) bool { return within(dir, other) || within(other, dir) }
		for _, mounted := range slices.Sorted(maps.Keys(p.cluster.Mounts)) {
			if mounted != "" && overlaps(mounted) && !slices.Contains(leaving, mounted) {
				p.refuse("%s overlaps %s, which the resource %s mounts; specify another directory", dir, mounted, p.cluster.Mounts[mounted])
			}
		}
		if _, exists := source.Dirs[dir]; !exists {
			p.refuse("%s has no directory %s; create it there with the right owner, or correct its name", source.Node, dir)
		}
		for _, node := range p.Nodes {
			m, _ := p.cluster.machine(node)
			if obstacle := m.Dirs[dir].Obstacle; obstacle != "" && !slices.ContainsFunc(leaving, overlaps) {
				p.refuse("%s on %s %s", dir, node, obstacle)
			}
		}
	}
}
