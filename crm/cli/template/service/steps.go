package service

import (
	"fmt"
	"strings"

	"systole/crm/cli/template"
	"systole/crm/cli/template/datastep"
	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
)

// This file has the steps that more than one of --apply, --update and --remove take.

// planner plans for one service.
type planner struct {
	*template.Planner
	v *Values
}

func commaList(names []string) string { return strings.Join(names, ", ") }

// serviceOn is the service as the steps on one machine know it.
func (p planner) serviceOn(s template.Side) datastep.Service {
	names := p.Names()
	service := datastep.Service{
		Name: p.Name, Node: s.Node, Attribute: string(p.Attribute),
		Group: names.Group(), Volume: names.ID(catalog.Data), Storage: s.Storage,
	}
	if p.Storage.IsMirrored() {
		service.Disks = names.ID("disks")
	}
	return service
}

// mountedNow are the directories that the cluster mounts for the service, in the order of its group.
func (p planner) mountedNow() (dirs []string) {
	for _, id := range p.Cluster.Groups[p.Names().Group()] {
		for dir, by := range p.Cluster.Mounts {
			if by == id && id == p.v.DirID(dir) {
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs
}

// takeOverUnits stops some units, and leaves all of the service's to the cluster. what has a %s for the latter.
func (v *Values) takeOverUnits(stopped []string, what string) template.Step {
	script := texts.Render("take.sh", struct {
		*Values
		Stopped []string
	}{v, stopped})
	return template.Step{What: fmt.Sprintf(what, commaList(v.Taken())), Script: script}
}

// unitRelease gives units back to systemd.
type unitRelease struct {
	*Values
	Freed, Enabled, Started []string
	// Whole says that the service leaves no drop-in behind.
	Whole bool
}

// restore enables and starts the freed units as far as a machine has them so now.
func (r unitRelease) restore(m inspect.Machine) template.Step {
	for _, unit := range r.Freed {
		if m.Units[unit].Enabled {
			r.Enabled = append(r.Enabled, unit)
		}
		if m.Units[unit].Active {
			r.Started = append(r.Started, unit)
		}
	}
	what := "after an error, put " + commaList(r.Freed) + " back as before, on the machine's own files"
	return template.Step{What: what, Script: texts.Render("release.sh", r)}
}

// pause stops all of the service except for its storage, and resume ends that.
func (p planner) pause(s template.Side, mounted []string) (pause, resume template.Step) {
	var ids []string
	for _, dir := range mounted {
		ids = append(ids, p.v.DirID(dir))
	}
	pause.What = "stop " + p.Name + ", and keep its storage mounted here"
	pause.Action = datastep.Pause{Service: p.serviceOn(s), First: ids[0], Dirs: mounted}
	resume.What = "let " + p.Name + " start again"
	resume.Action = datastep.Resume{Mounts: ids}
	return pause, resume
}

// copyOut pauses the service, and gives a machine the current files of some directories.
func (p planner) copyOut(s template.Side, dirs []string, pause template.Step) []template.Step {
	room := template.Step{
		What:   "check that " + s.Node + " has room for " + commaList(dirs),
		Action: datastep.CheckRoom{Service: p.serviceOn(s), Dirs: dirs},
	}
	return []template.Step{room, pause, {
		What: "copy " + commaList(dirs) + " back to " + s.Node +
			"; each old directory is kept as DIRECTORY.before-" + p.Name,
		Action: datastep.CopyOut{Service: p.serviceOn(s), Dirs: dirs},
	}}
}
