package template

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file has a service's part of an update. What must be copied follows from the cluster's configuration and never from the saved
// answers, so an update that is repeated cannot put old files over a directory that is in use.

func serviceUpdating() *updating {
	changeable := []string{"units", "dirs", "exports", "clients", "export-options", "address", "interface", "address-first", "port", "check", "mount-options"}
	adding := []string{"dirs", "exports"}
	return &updating{changeable: changeable, adding: adding, answers: serviceAnswers, plan: serviceWork}
}

func serviceAnswers(t *Template, c Cluster, changes map[string]string) (map[string]string, error) {
	answers := maps.Clone(changes)
	answers["name"] = t.site
	if members := findMembers(c, t.subject); changes["units"] != "" && members != "" { // an umbrella may have others behind it by now
		answers["members"] = members
	}
	return answers, t.Complete(answers, c, nil)
}

// mountedIn are the directories that the cluster mounts for a service now, in the order of its group.
func (s Site) mountedIn(c Cluster) (dirs []string) {
	for _, id := range c.Groups[s.values["group"]] {
		for dir, by := range c.Mounts {
			if by == id && id == s.values.dirID(dir) {
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs
}

func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(s string) bool { return slices.Contains(some, s) })
}

// pause stops all of a service except for its storage, and resume ends that.
func (s side) pause(mounted []string) (pause, resume Step) {
	pause = Step{What: "stop " + s.values["name"] + ", and keep its storage mounted here", Action: s.pauseAction(mounted)}
	return pause, Step{What: "let " + s.values["name"] + " start again", Action: s.resumeAction(mounted)}
}

func (s side) copyOut(dirs []string) Step {
	what := "copy " + strings.Join(dirs, ", ") + " back to " + s.Node +
		"; each old directory is kept as DIRECTORY.before-" + s.values["name"]
	return Step{What: what, Action: s.copyOutAction(dirs)}
}

func (s side) checkRoom(dirs []string) Step {
	what := "check that " + s.Node + " has room for " + strings.Join(dirs, ", ")
	return Step{What: what, Action: s.checkRoomAction(dirs)}
}

func serviceWork(u Update, c Cluster) (w Work, err error) {
	p := u.To.planner(c)
	here := p.side(slices.Index(p.Nodes, c.Here))
	peer, _ := c.machine(p.peerOf(c.Here))
	take := p.take(nil, "leave %s to the cluster")
	if gone := without(u.From.values.takenUnits(), p.values.takenUnits()); len(gone) > 0 {
		take.What += "; " + strings.Join(gone, ", ") + " will stay stopped and disabled"
		take.Script += p.values.with("freed", strings.Join(gone, " ")).render("unmask")
	}
	if peer.Answers == p.answers.Text { // it has done the rest
		return Work{After: []Step{take}}, nil
	}
	mounted := p.mountedIn(c)
	added, dropped := without(p.values.directories(), mounted), without(mounted, p.values.directories())
	units := p.newUnits()
	p.checkUpdate(u.From, units)
	p.movable(added, dropped)
	p.compareAdded(added, mounted, u.source)
	if mounted == nil {
		p.refuse("the group %s has none of the template's directories left; use crm configure edit", p.values["group"])
		return w, p.err()
	}
	pause, resume := here.pause(mounted)
	w.After = []Step{take, resume}
	if slices.Equal(u.From.Named("primitive"), p.Named("primitive")) {
		return w, p.err()
	}
	w.Before, w.Undo = []Step{pause}, []Step{resume}
	if len(dropped) > 0 {
		w.Before = []Step{here.checkRoom(dropped), pause, here.copyOut(dropped)}
	}
	if len(units) > 0 {
		w.Before = append(w.Before, p.take(units, "stop and disable %s"))
		w.Undo = append(w.Undo, p.restore(here.Machine, units, false))
	}
	if len(added) > 0 {
		what := "copy " + strings.Join(added, ", ") + " of " + here.Node + " to the storage; the originals stay"
		w.Before = append(w.Before, Step{What: what, Action: here.copyInAction(added)})
	}
	return w, p.err()
}

// compareAdded refuses to copy a directory from this machine if its data seems to be on the other, unless the owner
// has chosen this one.
func (p *planner) compareAdded(added, mounted []string, chosen string) {
	here, _ := p.cluster.machine(p.cluster.Here)
	peer, _ := p.cluster.machine(p.peerOf(here.Node))
	usePeers := fmt.Sprintf("to use the files of %s, run crm -w resource move %s %[1]s and crm resource clear %[2]s, "+
		"and repeat this command there", peer.Node, p.values["group"])
	switch chosen {
	case here.Node:
	case peer.Node:
		if len(added) > 0 {
			p.refuse("from: an update copies only from the active machine; %s", usePeers)
		}
	case "":
		for _, dir := range added {
			dirs := []string{dir}
			isOnStorage := withinAny(dir, mounted) // the peer has only an outdated original
			if !isOnStorage && likelySource(here, peer, dirs) != here.Node {
				p.refuse("%s has %s on %s, but %s on %s; %s; to use those of %[5]s, add from=%[5]s",
					dir, amount(dataOn(peer, dirs)), peer.Node, amount(dataOn(here, dirs)), here.Node, usePeers)
			}
		}
	default:
		p.refuse("from: %s is not one of the machines %s", chosen, p.values["nodes"])
	}
}

// newUnits are those that the cluster does not run for this service yet.
func (p *planner) newUnits() []string {
	units := slices.DeleteFunc(p.values.memberUnits(), func(unit string) bool {
		return slices.Contains(p.cluster.Groups[p.values["group"]], p.cluster.Units[unit].ID)
	})
	if p.values["exports_any"] == "yes" && p.cluster.NFSServer == "" {
		units = append(units, nfsUnit)
	}
	return units
}

func (p *planner) checkUpdate(from Site, newUnits []string) {
	p.sameAccounts()
	p.freeUnits(newUnits)
	p.freeNFSServer()
	moves := p.values["address"] != from.values["address"] && p.cluster.VirtualIPs[p.values["prefix"]+"vip"] != p.values["address"]
	for _, node := range p.Nodes {
		m, _ := p.cluster.machine(node)
		p.software(m)
		if moves {
			p.freeAddresses(m)
		}
	}
}
