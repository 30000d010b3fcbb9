package service

import (
	"slices"
	"strings"

	"systole/crm/control/catalog"
	"systole/crm/setup/template"
	"systole/crm/setup/template/datastep"
)

// This file plans --remove. It never erases the storage, and only the machine that got the data starts the service.

// outcome is what a removal leaves on one machine.
type outcome string

const (
	idle      outcome = "idle"    // the service does not run here, and the local files are outdated
	local     outcome = "local"   // the service runs here, on the machine's own directories
	onStorage outcome = "mounted" // the service runs here, on the storage
)

// fstabMark returns the path of a file that exists once --remove has run with --keep-storage.
func (v *Values) fstabMark() string { return v.Volume().MarkFile + ".fstab" }

// PlanRemoval implements [template.Values].
func (v *Values) PlanRemoval(common *template.Planner, by template.RemovalMode) (r template.Removal) {
	p := planner{common, v}
	here := p.Side(p.Cluster.Here)
	peer := p.PeerSide(here)
	if p.Loaded {
		r.Work = p.planHandBack(here, by)
	} else if here.Mark == datastep.Returned && p.runsOn(peer) {
		p.Refuse("%s has got the data of %s, but its units are running on %s; "+
			"unless %[3]s has newer files, stop them there, and run this command again", here.Node, v.Name, peer.Node)
	}
	result := p.outcomeOn(here, by)
	r.After = append(r.After, p.oldCopyRemovalStep(here, result))
	if p.getsData(here) {
		r.After = append(r.After, p.settleStep(here))
	}
	if result == onStorage {
		r.After = append(r.After, v.givenBack(nil)...)
	}
	freeing := unitRelease{Values: v, Freed: v.Taken(), RemoveDropIns: true}
	what := "leave " + commaList(v.Taken()) + " to systemd, without starting anything"
	if result != idle {
		freeing.Enabled, freeing.Started = v.Taken(), v.Taken()
		what = "enable and start " + commaList(v.Taken())
	}
	removed := struct {
		*Values
		Here, Disk, Answers, Record string
		Outcome                     outcome
	}{v, here.Node, here.Storage.Source, p.Answers.Path, p.Template.RecordFile(), result}
	r.After = append(r.After,
		template.Step{What: what, Script: texts.Render("release.sh", freeing)},
		template.Step{What: "take " + here.Node + " off the service's machines", Action: datastep.DeleteAttribute{Node: here.Node, Name: string(v.Names().Attribute())}},
		template.Step{What: "remove the template's files", Script: texts.Render("forget.sh", removed)})
	r.Outcome = texts.Render("removed.txt", removed)
	return r
}

// getsData reports whether a machine receives the service's data in this run, or has received it in an earlier one.
func (p planner) getsData(s template.Side) bool { return p.Loaded || s.Mark == datastep.Returned }

func (p planner) outcomeOn(s template.Side, by template.RemovalMode) outcome {
	keepsStorage := template.HasFile(s.Machine, p.v.fstabMark()) // an interrupted --remove had --keep-storage
	if p.Loaded && !p.isHandedBack(s) {
		keepsStorage = by == template.ByMount
	}
	// A machine that has replaced the source has its name in from=, but has neither that mark nor running units.
	isSource := s.Node == p.v.From && (s.Mark == datastep.Formatted || p.runsOn(s))
	neverLeft := isSource && !p.wasLoaded() && !p.Admits(s.Node) // --apply was abandoned before the handover
	switch {
	case p.getsData(s) && keepsStorage:
		return onStorage
	case p.getsData(s) || neverLeft:
		return local
	}
	return idle
}

// planHandBack returns the steps that move the service to this machine, stop it except for its storage, copy the data
// to the local disk unless the storage is kept, and delete the resources.
func (p planner) planHandBack(here template.Side, by template.RemovalMode) (w template.Work) {
	ids, mounted := p.OwnIDs(), p.mountedNow()
	if !p.v.IsActive(here.Machine) {
		fetch := datastep.Fetch{Service: p.serviceOn(here)}
		w.Before = []template.Step{{What: "move " + p.Name + " to " + here.Node, Action: fetch}}
	}
	switch peer := p.PeerSide(here); {
	case peer.Mark == datastep.Returned:
		p.refuseUnfinishedRemoval(peer.Node)
		return w
	case p.isHandedBack(here):
		w.Before = append(w.Before, p.leaveStorage(here, ids)...)
		return w
	case !slices.Equal(template.Union(mounted), p.v.Mounted()):
		p.Refuse("the group %s does not mount the directories that the template knows (%s); "+
			"finish the last change, or undo your edit", p.Names().Group(), strings.Join(p.v.Mounted(), ","))
		return w
	}
	p.checkStored()
	pause, resume := p.pause(here, mounted)
	w.Undo = []template.Step{resume}
	if here.Mark != datastep.Returned { // otherwise the local files may be the data already
		w.Undo = append(w.Undo, p.undoSteps(here, by)...)
	}
	// The values go with the mounts. While the cluster has them, a rollback takes the storage for current.
	var values []string
	if _, isStored := p.Cluster.Stored[p.Names()]; isStored {
		values = []string{p.Names().ValuesID()}
	}
	if by == template.ByMount {
		w.Before = append(w.Before, pause, template.Step{
			What: "delete the resources of " + p.Name + ", including the address " + p.Address.String(),
			Action: datastep.Delete{
				Service: p.serviceOn(here), Resources: append(ids, values...), KeepMounted: p.v.Mounted(),
			},
		})
		return w
	}
	members := template.Without(p.Cluster.Groups[p.Names().Group()], []string{p.Names().ID(catalog.Data)})
	handBack := template.Step{
		What:   "take " + p.Name + " and its address " + p.Address.String() + " out of the cluster",
		Action: datastep.HandBack{Service: p.serviceOn(here), Objects: append(members, values...)},
	}
	pause.Downtime = p.downtime(p.v.dataSource(p.Cluster), mounted)
	ahead, discard := p.copyAhead(here, nil, mounted)
	w.Undo = slices.Insert(w.Undo, 1, discard)
	w.Before = slices.Concat(w.Before, []template.Step{ahead, pause, p.copyOut(here, mounted), handBack},
		p.leaveStorage(here, template.Without(ids, members)))
	return w
}

// isHandedBack reports whether an interrupted removal has left only the storage in the cluster.
func (p planner) isHandedBack(here template.Side) bool {
	return here.Mark == datastep.Returned && p.mountedNow() == nil
}

// undoSteps make the storage the service's data again, after a removal has failed before its commit.
func (p planner) undoSteps(here template.Side, by template.RemovalMode) []template.Step {
	if by == template.ByMount { // nothing was copied, and [datastep.Delete] takes its mark back
		return nil
	}
	return []template.Step{sealStep(here), p.setAsideStep(here)}
}

// leaveStorage returns the last steps for a storage whose data this machine has got. ids are its resources.
func (p planner) leaveStorage(here template.Side, ids []string) []template.Step {
	return append(p.v.givenBack(nil),
		p.retireStep(here, here.Node, "the data", nil),
		template.Step{What: "stop and delete the storage's resources", Action: datastep.DeleteResources{IDs: ids}})
}

func (p planner) settleStep(here template.Side) template.Step {
	v := p.v
	settle := datastep.Settle{Service: p.serviceOn(here), Units: v.Taken(), Dirs: v.Mounted()}
	for _, dir := range v.Exports {
		settle.Exports = append(settle.Exports, datastep.Export{
			Dir: dir, Clients: v.Clients, Options: v.ExportOptions, FSID: template.UUID(v.Name, dir, "returned"),
		})
	}
	return template.Step{What: "make the directories on " + here.Node + " independent of the cluster", Action: settle}
}
