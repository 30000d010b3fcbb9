package service

import (
	"slices"

	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/datastep"
)

// This file plans what happens to each machine's own copy of a service's directories, which is outdated once the
// storage that fails over has the data. Such a copy is "set aside": its files move to DIRECTORY.before-NAME, so that
// nothing uses them by mistake. The "source" is the machine whose copy became the service's data. Package datastep does
// the work.

// dirsToSetAside returns the directories whose old copy must not stay visible.
func (v *Values) dirsToSetAside() []string {
	return slices.DeleteFunc(v.Mounted(), datastep.StaysInPlace)
}

func (v *Values) asideFile(dir string) string { return datastep.AsideFile(v.Volume().MarkFile, dir) }

// anyAsideFile returns a pattern that matches if a machine has set some directory aside.
func (v *Values) anyAsideFile() string { return v.asideFile("/") + "*" }

// showsOldCopy reports whether a machine has yet to set a directory aside.
func (v *Values) showsOldCopy(m inspect.Machine, dir string) bool {
	record, exists := m.Files[v.asideFile(dir)]
	return !exists || record.Checksum == inspect.Checksum(datastep.Unfinished)
}

// hasOldCopies reports whether a machine still shows its own files, although the storage is seen to have their
// successors. Releases up to 1.4.0 left them in place.
func (v *Values) hasOldCopies(c template.Cluster, m inspect.Machine) bool {
	return slices.ContainsFunc(v.dirsToSetAside(), func(dir string) bool {
		return c.Mounts[dir] != "" && v.isOnStorage(c, dir) && v.showsOldCopy(m, dir)
	})
}

// setAsideStep returns the step that sets the old copies aside,
// and gives back those of directories that no longer fail over.
func (p planner) setAsideStep(s template.Side) template.Step {
	what := "leave this machine's own " + commaList(p.v.Mounted()) + " in place"
	if dirs := p.v.dirsToSetAside(); len(dirs) > 0 {
		what = "leave an empty, write-protected mount point in place of this machine's own " + commaList(dirs) + "; " + p.keptAs(dirs)
	}
	return template.Step{What: what, Action: datastep.SetAside{Service: p.serviceOn(s), Dirs: p.v.Mounted()}}
}

func (p planner) putBackStep(s template.Side) template.Step {
	what := "put back the files that were set aside in the directories that end in .before-" + p.Name
	return template.Step{What: what, Action: datastep.SetAside{Service: p.serviceOn(s), Dirs: nil}} // none stays aside
}

// planOldCopy adds the step of --apply for a machine's own files.
// The source sets its files aside only after the handover.
func (p planner) planOldCopy(s template.Side) {
	hasSetAside := template.HasFile(s.Machine, p.v.anyAsideFile())
	switch {
	case p.Loaded: // the cluster runs the service
		if p.v.hasOldCopies(p.Cluster, s.Machine) {
			p.Add(s.Node, p.setAsideStep(s))
		}
	case p.wasLoaded(): // the resources were deleted, so it is not known which copy will be used
	case s.Node == p.Creator: // the source of a new service needs its files
		if hasSetAside { // it was prepared as the standby, but from= has changed since
			p.Add(s.Node, p.putBackStep(s))
		}
	default: // the standby of a new service
		isStillVisible := func(dir string) bool { return p.v.showsOldCopy(s.Machine, dir) }
		dirsMayHaveChanged := hasSetAside && s.Answers != p.Answers.Text
		if slices.ContainsFunc(p.v.dirsToSetAside(), isStillVisible) || dirsMayHaveChanged {
			p.Add(s.Node, p.setAsideStep(s))
		}
	}
}

// oldCopyRemovalStep returns the step of --remove for a machine's own files. Those of the source are an outdated state
// of the service's data, so they stay aside. The other machine's never were that data.
func (p planner) oldCopyRemovalStep(s template.Side, result outcome) template.Step {
	isSource := s.Node == p.v.From
	if !isSource && result == idle { // idle: the service does not run on this machine after the removal
		return p.putBackStep(s)
	}
	return template.Step{What: "make the mount points writable", Action: datastep.Unprotect{Service: p.serviceOn(s)}}
}
