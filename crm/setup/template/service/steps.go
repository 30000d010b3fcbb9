package service

import (
	"fmt"
	"slices"
	"strings"

	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/datastep"
)

// This file builds the steps that --apply, --update and --remove share.

// planner is the common planner with this template's values.
type planner struct {
	*template.Planner
	v *Values
}

func commaList(names []string) string { return strings.Join(names, ", ") }

// serviceOn describes the service for the steps that run on one machine.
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

// takeOverUnits returns a step that stops the units in stopped, and disables all units that the cluster takes over. what is the
// step's description, with a %s for the list of disabled units.
func (v *Values) takeOverUnits(stopped []string, what string) template.Step {
	script := texts.Render("take.sh", struct {
		*Values
		Stopped []string
	}{v, stopped})
	return template.Step{What: fmt.Sprintf(what, commaList(v.Taken())), Script: script}
}

// unitRelease is the data for release.sh, which returns the units in Freed to systemd, and enables or starts some.
type unitRelease struct {
	*Values
	Freed, Enabled, Started []string
	// RemoveDropIns is true if the entire service leaves the cluster, so that its systemd drop-in files are removed too.
	RemoveDropIns bool
}

// restore returns an undo step that puts the freed units back into the state that they have on m now.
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

// pause returns a step that stops the service except for its storage, and a step that starts it again.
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

// copyAhead returns the step that copies directories to the storage and back while the service runs, and the step that undoes it.
func (p planner) copyAhead(s template.Side, in, out []string) (ahead, discard template.Step) {
	ahead.What = "copy " + commaList(slices.Concat(in, out)) + " in advance, while " + p.Name + " still runs"
	ahead.Action = datastep.CopyAhead{Service: p.serviceOn(s), In: in, Out: out}
	discard.What = "delete the unfinished copies"
	discard.Action = datastep.DiscardCopies{Service: p.serviceOn(s), Out: out}
	return ahead, discard
}

// copyOut returns the step that gives a machine the current files of some directories, once the service is paused.
func (p planner) copyOut(s template.Side, dirs []string) template.Step {
	return template.Step{
		What:   "copy " + commaList(dirs) + " back to " + s.Node + ", where it has changed since; " + p.keptAs(dirs),
		Action: datastep.CopyOut{Service: p.serviceOn(s), Dirs: dirs},
	}
}

// keptAs says where a machine's own files of some directories are kept.
func (p planner) keptAs(dirs []string) string {
	text := "the old files are kept as " + dirs[0] + ".before-" + p.Name
	if len(dirs) > 1 {
		text += ", and so on"
	}
	return text
}

// retireStep renames directories on the storage, or all for nil, once the node receiver has their data.
func (p planner) retireStep(s template.Side, receiver, description string, dirs []string) template.Step {
	return template.Step{
		What:   "rename " + description + " on the storage, so that no earlier configuration can mount the outdated copy",
		Action: datastep.Retire{Service: p.serviceOn(s), Dirs: dirs, Receiver: receiver},
	}
}
