package template

import (
	"slices"
	"strings"

	"systole/crm/exit"
	"systole/crm/service/inspect"
)

// This file plans crm template service --remove. It never erases the storage, and only the machine that got the data starts the service.

// Removes says whether the template can give a site back to one machine.
func (t *Template) Removes() bool { return t.Name == serviceName }

// Saved returns the site as a node was prepared for it.
func (t *Template) Saved(c Cluster, node string) (Site, error) {
	if m, _ := c.machine(node); m.Answers == "" {
		return Site{}, t.unknownOn(c, node)
	}
	return t.Render(t.latest(c), "")
}

// Existing refuses a name under which no machine has a site.
func (t *Template) Existing(c Cluster, name string) error {
	if name == "" || slices.Contains(t.sitesIn(c), name) {
		return nil
	}
	return t.named(name).unknownOn(c, c.Here)
}

func (t *Template) unknownOn(c Cluster, node string) error {
	m, _ := c.machine(node)
	if names := t.sitesIn(Cluster{Machines: []inspect.Machine{m}}); names != nil {
		return exit.Errorf(exit.NoSuch, "%s has no %s %s, only %s", node, t.Noun(), t.site, strings.Join(names, ", "))
	}
	return exit.Errorf(exit.NoSuch, "%s has no %s %s", node, t.Noun(), t.site)
}

// Return says where the data of a removed service goes.
type Return int

// The data is either copied into the machine's own directories, or its storage is mounted by /etc/fstab.
const (
	ByCopy Return = iota
	ByMount
)

// Removal takes a service out of the cluster, or clears up after that. Before deletes the resources.
type Removal struct {
	Work
	Outcome string
	Next    string // the other machine, if it has yet to clear up
}

// Removal plans for the machine on which the command runs.
func (s Site) Removal(c Cluster, by Return) (Removal, error) {
	p := s.planner(c)
	i := slices.Index(s.Nodes, c.Here)
	if i < 0 {
		return Removal{}, s.template.unknownOn(c, c.Here)
	}
	here, peer := p.side(i), p.side(1-i)
	var r Removal
	if peer.Answers != "" || peer.Error != "" {
		r.Next = peer.Node
	}
	if p.plan.Loaded {
		r.Work = p.giveBack(here, by)
	}
	runsOnPeer := slices.ContainsFunc(p.needs.units, func(unit string) bool { return peer.Units[unit].Active })
	if !p.plan.Loaded && here.mark == returned && runsOnPeer {
		p.refuse("%s has got the data of %s, but its units are running on %s; stop them there, and run this command again", here.Node, s.values["name"], peer.Node)
	}
	gotData := p.plan.Loaded || here.mark == returned
	neverLeft := here.Node == s.values["from"] && !p.wasLoaded() && !p.admits(here.Node)
	v := here.values
	v["whole"], v["freed"] = "true", v["taken"]
	v["enabled"], v["started"], v["outcome"] = "", "", "idle"
	what := "leave " + strings.Join(v.takenUnits(), ", ") + " to systemd, without starting anything"
	if gotData || neverLeft {
		v["enabled"], v["started"], v["outcome"] = v["taken"], v["taken"], "local"
		what = "enable and start " + strings.Join(v.takenUnits(), ", ")
	}
	if gotData {
		what := "make the directories on " + here.Node + " independent of the cluster"
		r.After = append(r.After, Step{What: what, Action: here.settleAction()})
	}
	_, keepsStorage := here.Files[v["mark"]+".fstab"] // as an interrupted run has chosen
	if p.plan.Loaded {
		keepsStorage = by == ByMount
	}
	if gotData && keepsStorage {
		v["outcome"] = "mounted"
	}
	v["answers"] = s.answers.Path
	r.After = append(r.After, here.step(what, "release.sh"), here.step("remove the template's files", "forget.sh"))
	r.Outcome = v.render("removed.txt")
	return r, p.err()
}

func (p *planner) giveBack(here side, by Return) (w Work) {
	made := p.template.Own(p.Named("group", "clone", "primitive"))
	ids := slices.DeleteFunc(made, func(id string) bool { return !slices.Contains(p.cluster.Resources, id) })
	if foreign := without(p.cluster.Groups[p.values["group"]], ids); len(foreign) > 0 {
		p.refuse("the group %s has members that the template has not made (%s); stop and delete them first", p.values["group"], strings.Join(foreign, ", "))
	}
	mounted := p.mountedIn(p.cluster)
	if !slices.Equal(sortedSet(mounted), p.values.directories()) {
		p.refuse("the group %s does not mount the directories that the template knows (%s); finish the last --update, or undo your edit", p.values["group"], p.values["mounted"])
		return w
	}
	slices.Reverse(ids) // a group before its members
	pause, resume := here.pause(mounted)
	w.Undo = []Step{resume}
	if !p.template.isActive(here.Machine) {
		w.Before = append(w.Before, Step{What: "move " + p.values["name"] + " to " + here.Node, Action: here.fetchAction()})
	}
	if by == ByCopy {
		w.Before = append(w.Before, here.checkRoom(mounted), pause, here.copyOut(mounted))
	} else {
		w.Before = append(w.Before, pause)
	}
	what := "delete the resources of " + p.values["name"] + ", including the address " + p.values["address"]
	w.Before = append(w.Before, Step{What: what, Action: here.deleteAction(ids, by)})
	return w
}
