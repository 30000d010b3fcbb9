package service

import (
	"fmt"
	"maps"
	"slices"

	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/datastep"
	"systole/crm/setup/template/form"
	"systole/crm/view/lists"
)

// This file plans the update of a service. What must be copied is derived from the CIB and never from the saved answers,
// so a repeated update cannot put old files over a directory that is in use.

// UpdatedAnswers implements [template.Updater].
func (v *Values) UpdatedAnswers(t *template.Template, c template.Cluster, changes form.Answers) (form.Answers, error) {
	answers := maps.Clone(changes)
	answers[template.NameVariable] = v.Name
	v.moveNewTimers(answers, t.LatestAnswers(c))
	members := finder{v, c}.members()
	if changes[unitsVariable] != "" && members != "" { // a unit such as postgresql may have new instances
		answers[membersVariable] = members
	}
	_, err := t.Choose(answers, c, nil)
	return answers, err
}

// Follow implements [template.Follower].
func (v *Values) Follow(changes form.Answers, rename func(string) string) {
	changes.Add(fromVariable, rename(v.From))
}

// HasWorkLeft implements [template.LocalWorker]. An update that was killed may have left the service stopped.
func (v *Values) HasWorkLeft(c template.Cluster, m inspect.Machine) bool {
	return v.IsActive(m) && v.isPaused(c) || v.hasOldCopies(c, m)
}

func (v *Values) isPaused(c template.Cluster) bool {
	return slices.ContainsFunc(c.Groups[v.Names().Group()], func(id string) bool { return slices.Contains(c.Paused, id) })
}

// PlanUpdate implements [template.Updater].
func (v *Values) PlanUpdate(common *template.Planner, u template.Update, plan *template.UpdatePlan) {
	p, from := planner{common, v}, u.From.Values.(*Values)
	plan.Warnings = v.Warnings(p.Cluster)
	take := v.takeOverUnits(nil, "leave %s to the cluster")
	if gone := template.Without(from.Taken(), v.Taken()); len(gone) > 0 {
		take.What += "; " + commaList(gone) + " will stay stopped and disabled"
		take.Script += texts.Render("unmask", unitRelease{Freed: gone})
	}
	// With the same answers, the update is that to a new release, which may have other steps.
	mayBeUnfinished := func(parts func(*Values) []string) bool {
		stored := u.Stored.Values.(*Values)
		return u.From.Answers == u.To.Answers || !slices.Equal(parts(from), parts(v)) || !slices.Equal(parts(stored), parts(v))
	}
	if mayBeUnfinished((*Values).Taken) || mayBeUnfinished((*Values).memberUnits) {
		plan.After = []template.Step{take}
	}
	afterTaking := len(plan.After) // the service resumes there, so that no later step prolongs the outage
	hasOwnCopies := len(v.dirsToSetAside()) > 0 || len(from.dirsToSetAside()) > 0
	if hasOwnCopies && (mayBeUnfinished((*Values).Mounted) || v.hasOldCopies(p.Cluster, p.Cluster.Machine(p.Cluster.Here))) {
		plan.After = append(plan.After, p.setAsideStep(p.Side(p.Cluster.Here)))
	}
	if v.changesOnlyJobs(u) {
		plan.Effect = "The service is not interrupted."
	}
	if u.Active {
		plan.After = append(plan.After, from.givenBack(v.Jobs)...)
	}
	if mustResume := u.Active && v.isPaused(p.Cluster); u.PeerUpdated && !mustResume { // the other machine changes the storage and the CIB
		return
	}

	here, mounted, units := p.Side(p.Cluster.Here), p.mountedNow(), p.newUnits()
	added, dropped := template.Without(v.Mounted(), mounted), template.Without(mounted, v.Mounted())
	// The owner has deleted the resource of such a directory. Its data is still on the storage, and not here.
	added = slices.DeleteFunc(added, func(dir string) bool {
		isStillInValues := slices.Contains(u.Stored.Values.(*Values).Mounted(), dir)
		return isStillInValues && v.isSetAside(here.Machine, dir) && v.isOnStorage(p.Cluster, dir)
	})
	p.checkUpdate(units)
	plan.Warnings = append(plan.Warnings, p.checkClients(u)...)
	p.checkJobsOf(added)
	p.checkMovable(added, dropped)
	p.checkAddedDirs(added, mounted, u.Given[fromVariable])
	if mounted == nil {
		p.Refuse("the group %s has none of the template's directories left; use crm configure edit", v.Names().Group())
		return
	}
	plan.After = append(plan.After, p.configurationSteps(u, units, dropped)...)
	pause, resume := p.pause(here, mounted)
	// If the list of resources changes, the service is stopped meanwhile, with its storage still mounted. After an
	// interrupted update, only the cluster's values show that it changes.
	wanted := v.servingIDs(u.To)
	needsPause := !slices.Equal(v.servingIDs(u.From), wanted) || !slices.Equal(v.servingIDs(u.Stored), wanted)
	if needsPause || v.isPaused(p.Cluster) {
		plan.After = slices.Insert(plan.After, afterTaking, resume)
	}
	if !needsPause {
		return
	}
	plan.Effect = "The service is stopped for this change."
	pause.Downtime = p.downtime(here.Machine, slices.Concat(added, dropped))
	plan.Before = []template.Step{pause}
	plan.Undo = []template.Step{resume}
	unmounted := template.Without(from.Mounted(), slices.Concat(mounted, v.Mounted()))
	peer := p.PeerSide(here)
	if withPeer := p.leftWith(peer, here, unmounted); len(withPeer) > 0 {
		plan.After = slices.Insert(plan.After, afterTaking+1, p.retireStep(here, peer.Node, commaList(withPeer), withPeer))
		unmounted = template.Without(unmounted, withPeer)
	}
	copied, retired := p.leaving(here, dropped, unmounted)
	if len(added)+len(copied) > 0 {
		isLocalNow := func(dir string) bool { return !overlapsAny(dir, mounted) }
		ahead, discard := p.copyAhead(here, lists.Filter(added, isLocalNow), copied)
		plan.Before, plan.Undo = []template.Step{ahead, pause}, append(plan.Undo, discard)
	}
	if len(copied) > 0 {
		plan.Before = append(plan.Before, p.copyOut(here, copied))
		plan.Undo = append(plan.Undo, planner{common, from}.setAsideStep(here))
	}
	if len(retired) > 0 {
		plan.After = slices.Insert(plan.After, afterTaking+1, p.retireStep(here, here.Node, commaList(retired), retired))
	}
	if len(units) > 0 {
		plan.Before = append(plan.Before, v.takeOverUnits(units, "stop and disable %s"))
		plan.Undo = append(plan.Undo, unitRelease{Values: v, Freed: units}.restore(here.Machine))
	}
	if len(added) > 0 {
		plan.Before = append(plan.Before, template.Step{
			What:   "copy " + commaList(added) + " of " + here.Node + " to the storage, where it has changed since",
			Action: datastep.CopyIn{Service: p.serviceOn(here), Dirs: added},
		})
	}
}

// leftWith returns the unmounted directories that an interrupted update has copied back to the peer, before the service moved here.
func (p planner) leftWith(peer, here template.Side, unmounted []string) []string {
	return lists.Filter(unmounted, func(dir string) bool {
		return p.v.isOnStorage(p.Cluster, dir) && p.v.hasGotBack(peer.Machine, dir) && !p.v.hasGotBack(here.Machine, dir)
	})
}

// leaving returns the directories that an update copies back to this machine, and those that it renames on the storage.
// The update unmounts those in dropped. Those in unmounted are in the machine's record, but no longer in the
// configuration: an update was interrupted after its commit, or an older configuration has come back.
func (p planner) leaving(here template.Side, dropped, unmounted []string) (copied, retired []string) {
	for _, dir := range slices.Concat(dropped, unmounted) {
		switch {
		case !p.v.isOnStorage(p.Cluster, dir): // it has been handed back already
		case slices.Contains(dropped, dir), p.v.isSetAside(here.Machine, dir):
			copied, retired = append(copied, dir), append(retired, dir)
		case p.v.hasGotBack(here.Machine, dir):
			retired = append(retired, dir)
		default: // the owner has deleted its resource, and the service has used the local files since
		}
	}
	return copied, slices.DeleteFunc(retired, func(dir string) bool { return withinAny(dir, p.v.Mounted()) })
}

// checkAddedDirs refuses to copy a new directory from this machine if the peer seems to have the real data. chosen is the value
// of from=; if it names this machine, the check is skipped.
func (p planner) checkAddedDirs(added, mounted []string, chosen string) {
	here := p.Cluster.Machine(p.Cluster.Here)
	peer := p.Cluster.Machine(p.PeerOf(here.Node))
	advice := fmt.Sprintf("to use the files of %s, run crm -w resource move %s %[1]s and crm resource clear %[2]s, "+
		"and repeat this command", peer.Node, p.Names().Group())
	for _, dir := range added {
		if p.v.isSetAside(here, dir) {
			p.Refuse("%s on %s is an empty mount point, because that machine has missed an update; first run %s",
				dir, here.Node, p.Names().Command("--apply"))
		}
	}
	switch chosen {
	case here.Node: // the owner has confirmed this machine's files
	case peer.Node:
		if len(added) > 0 {
			p.Refuse("from: an update copies only from the active machine; %s", advice)
		}
	case "":
		for _, dir := range added {
			dirs := []string{dir}
			switch {
			case withinAny(dir, mounted): // it is on the storage, and the peer has only an outdated original
			case p.wentElsewhere(here, peer, dir):
				p.Refuse("%s was handed back to another machine, so the files of %s may be outdated; %s; "+
					"to use those of %[2]s, add from=%[2]s", dir, here.Node, advice)
			case likelySource(here, peer, dirs) != here.Node:
				p.Refuse("%s has %s on %s, but %s on %s; %s; to use those of %[5]s, add from=%[5]s",
					dir, formatSize(dataOn(peer, dirs)), peer.Node, formatSize(dataOn(here, dirs)), here.Node, advice)
			}
		}
	default: // a script may still name a machine that has been replaced since
		if len(added) > 0 {
			p.Refuse("from: %s is not one of the machines %s", chosen, p.NodeList())
		}
	}
}

// newUnits returns the units that the cluster does not run for this service yet.
func (p planner) newUnits() []string {
	units := slices.DeleteFunc(p.v.memberUnits(), func(unit string) bool {
		return slices.Contains(p.Cluster.Groups[p.Names().Group()], p.Cluster.Units[unit].ID)
	})
	if p.v.Exports != nil && p.Cluster.NFSServer == "" {
		units = append(units, nfsUnit)
	}
	return units
}

func (p planner) checkUpdate(newUnits []string) {
	p.CheckUnits(newUnits)
	p.checkNFSServer()
	for _, node := range p.Nodes.List() {
		p.CheckSoftware(p.Cluster.Machine(node), p.Needs)
	}
}
