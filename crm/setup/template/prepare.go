package template

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"systole/crm/service/inspect"
)

// This file plans the steps of --apply that prepare each machine, and checks that it has the required software. A site is
// "loaded" once its configuration is in the CIB. Its "answers" are its NAME=VALUE settings, which each prepared machine saves.

// PrepareMachines plans the steps for all cluster members. The callback storage plans the storage steps of one machine; it is
// nil for a site without data.
func (p *Planner) PrepareMachines(storage func(Side)) {
	for _, m := range p.Cluster.Machines {
		inPair := slices.Contains(p.Nodes.List(), m.Node)
		switch {
		case m.Error != "" && !p.Loaded && (inPair || p.Fencing.Way == ByWatchdog):
			p.Refuse("%s cannot be checked: %s", m.Node, m.Error)
		case m.Error != "": // it is left for the next run
		case inPair:
			p.prepare(m, storage)
		default:
			p.enableWatchdog(m)
		}
	}
}

// prepare plans for one of the site's machines. Steps that may fail come before those that stop a server.
func (p *Planner) prepare(m inspect.Machine, storage func(Side)) {
	p.CheckSoftware(m, p.Needs)
	p.checkNetwork(m)
	p.testBMC(m)
	p.AllowInAppArmor(m, p.Needs)
	writesMirror := slices.Contains(p.writeFiles(m), p.MirrorFile())
	p.copyFromPeer(m)
	if p.Storage.IsMirrored() && (writesMirror || m.Answers == "") {
		p.Add(m.Node, p.ProtectMirror())
	}
	if storage != nil {
		storage(p.Side(m.Node))
	}
	if p.needsAnswersSaved(m) {
		for _, step := range p.PrepareSteps {
			p.Add(m.Node, step)
		}
	}
	p.StopUnits(m, p.Needs)
	p.enableWatchdog(m)
	p.SaveAnswers(m)
	if p.needsAttribute(m) {
		p.Add(m.Node, p.admission(m.Node))
	}
}

func (p *Planner) admission(node string) Step {
	return Step{What: "let the cluster use " + node + " for the " + p.Noun(), Action: SetAttribute(node, p.Attribute, "prepared")}
}

// AddBeforeAdmission adds a step to those of [Planner.PrepareMachines], before the one that lets the cluster use the machine.
func (p *Planner) AddBeforeAdmission(node string, s Step) {
	at := slices.IndexFunc(p.Steps[node], p.admission(node).Equal)
	if at < 0 {
		at = len(p.Steps[node])
	}
	p.Steps[node] = slices.Insert(p.Steps[node], at, s)
}

// LacksWatchdog reports whether a machine does not feed the watchdog on which the site's fencing relies.
func (p *Planner) LacksWatchdog(m inspect.Machine) bool {
	return p.Fencing.Way == ByWatchdog && !m.Watchdog
}

func (p *Planner) enableWatchdog(m inspect.Machine) {
	if !p.LacksWatchdog(m) {
		return
	}
	device := p.Fencing.Watchdog
	if !HasFile(m, device) && !m.Modules["softdog"] {
		p.Refuse("%s has no %s, and its kernel has no softdog module; "+
			"load the driver for that machine's hardware watchdog, or specify fencing=none", m.Node, device)
	}
	what := "let systoled feed the watchdog " + device
	p.Add(m.Node, Step{What: what, Script: commonTexts.Render("watchdog.sh", p.Fencing)})
}

// needsAnswersSaved reports whether the machine's record must be replaced. In a loaded site, only an update does that:
// it would otherwise mistake the machine's old files for the owner's edits.
func (p *Planner) needsAnswersSaved(m inspect.Machine) bool {
	return m.Answers != p.Answers.Text && !(p.Loaded && m.Answers != "")
}

// SaveAnswers adds the step that saves the answers, if needed. [Planner.prepare] calls it after the other steps.
func (p *Planner) SaveAnswers(m inspect.Machine) {
	if p.needsAnswersSaved(m) {
		p.Add(m.Node, p.saveAnswersStep(p.Rendered))
	}
}

// needsAttribute reports whether a machine lacks [Design.Attribute], and will not get it from the configuration.
func (p *Planner) needsAttribute(m inspect.Machine) bool {
	setByLoading := !p.Loaded && slices.Contains(p.IDs("node"), m.Node)
	wouldStartEarly := p.Lost // its resources are in the CIB already
	return p.Attribute != "" && !p.Admits(m.Node) && !setByLoading && !wouldStartEarly
}

// Admits reports whether a node has [Design.Attribute], so that the cluster may run the site there.
func (p *Planner) Admits(node string) bool { return p.Cluster.HasAttribute(node, p.Attribute) }

// writeFiles adds steps that write the site's files. A loaded site's files may be edited, so it gets only the missing ones.
// If a prepared machine and its peer both lack one, the owner has moved it.
func (p *Planner) writeFiles(m inspect.Machine) (paths []string) {
	for _, f := range p.Rendered.Files {
		old, has := m.Files[f.Path]
		hasItsSecret := f.Path == p.MirrorFile() && m.Answers == p.Answers.Text // see [Pair.ProtectMirror]
		isMoved := p.Loaded && m.Answers != "" && !HasFile(p.Cluster.Machine(p.PeerOf(m.Node)), f.Path)
		isOutdated := !p.Loaded && !hasItsSecret && old.Checksum != inspect.Checksum(f.Text)
		if !has && !isMoved || isOutdated {
			p.Add(m.Node, Step{What: "write " + f.Path, File: f})
			paths = append(paths, f.Path)
		}
	}
	return paths
}

// copyFromPeer makes a replacement machine copy its peer's current files. The DRBD file is copied only if the owner has
// edited it, and the disks have the same names as before.
func (p *Planner) copyFromPeer(m inspect.Machine) {
	if !p.needsAttribute(m) || !p.Loaded {
		return
	}
	peer, mirror := p.Cluster.Machine(p.PeerOf(m.Node)), p.MirrorFile()
	if peer.Error != "" {
		p.Refuse("%s gets its files from %s, which cannot be checked: %s", m.Node, peer.Node, peer.Error)
	}
	paths := Without(p.SameFiles, []string{mirror})
	edited := HasFile(peer, mirror) && peer.Files[mirror].Checksum != inspect.Checksum(p.Rendered.Text(mirror))
	if edited && p.Template.SavedAnswers(peer)[storageVariable] == p.Storage.Text {
		paths = append(paths, mirror)
	}
	if len(paths) > 0 {
		list := strings.Join(paths, " ")
		p.Add(m.Node, CopyStep("copy from "+peer.Node+": "+list, peer.Node, m.Node, list))
	}
}

// CopyStep returns the step that runs crm cluster copy with some further arguments.
func CopyStep(what, from, to, arguments string) Step {
	return Step{What: what, Script: "set -f; crm cluster copy --yes --from " + from + " --to " + to + " " + arguments}
}

// testBMC adds a step that queries the peer's BMC, so that a wrong address is found before the answers are saved.
func (p *Planner) testBMC(m inspect.Machine) {
	if p.Fencing.Way != ByIPMI || p.Loaded || m.Answers == p.Answers.Text {
		return
	}
	peer := p.PeerOf(m.Node)
	script := commonTexts.Render("bmc.sh", struct {
		Fencing
		Peer    string
		Address netip.Addr
	}{p.Fencing, peer, valueFor(p.Pair, p.Fencing.BMC, peer)})
	p.Add(m.Node, Step{What: "ask the BMC of " + peer + " for its power status", Script: script})
}

// CheckSoftware refuses a machine that lacks a package, a user, a module or a unit.
func (p *Planner) CheckSoftware(m inspect.Machine, n Needs) {
	if m.Error != "" { // an absent machine is checked when it gets its job
		return
	}
	var missing []string
	for _, pkg := range n.Packages {
		if !pkg.InstalledOn(m) {
			missing = append(missing, pkg.Name)
		}
	}
	if missing != nil {
		p.Refuse("%s is missing packages; there, %s", m.Node, m.Installer.Advice(strings.Join(missing, " ")))
	}
	p.CheckPrograms(m, n)
	for _, name := range n.Users {
		if m.Users[name] == "" && missing == nil { // else a package will create it
			p.Refuse("%s has no user %s; create it with useradd --system", m.Node, name)
		}
	}
	for _, name := range n.Modules {
		if m.Modules[name] {
			continue
		}
		remedy := moduleRemedy(m)
		if name == mirrorModule {
			remedy += ", or specify " + p.unmirroredOptions()
		}
		p.Refuse("the kernel on %s does not have the %s module; %s", m.Node, name, remedy)
	}
	for _, unit := range n.Units {
		switch u, has := m.Units[unit]; {
		case !has:
			p.Refuse("%s has no systemd unit %s, or the unit is masked; "+
				"install the unit on that machine, or specify another unit", m.Node, unit)
		case u.Name == "systoled":
			p.Refuse("on %s, the specified unit is the cluster's own daemon (systoled), which cannot be a resource; "+
				"specify another unit", m.Node)
		}
	}
	if HasFile(m, n.AgentFile) && m.Answers == "" {
		p.Refuse("%s already has the file %s, which the cluster must write itself; move or rename the existing file",
			m.Node, n.AgentFile)
	}
}

func moduleRemedy(m inspect.Machine) string {
	if m.Distribution == "ubuntu" {
		return "run apt install linux-modules-extra-$(uname -r) there, and do the same for each new kernel"
	}
	return "install a kernel that has it (kernels for clouds have fewer modules)"
}

// StopUnits adds the steps that stop and disable the units which the cluster will run or replace.
func (p *Planner) StopUnits(m inspect.Machine, n Needs) {
	var stop []string
	for _, name := range n.Stopped {
		// If the names differ, name is only an alias of a unit that the list also has under its real name.
		if u := m.Units[name]; u.Name == name && (u.Enabled || u.Active) {
			stop = append(stop, name)
		}
	}
	if list := strings.Join(stop, " "); list != "" {
		p.Add(m.Node, Step{
			What: "stop and disable " + list + " (anything currently being served will go offline); " +
				"the cluster will start the site's own servers instead",
			Script: disable("--now " + list),
		})
	}
	for _, name := range n.Disabled {
		if m.Units[name].Enabled {
			p.Add(m.Node, Step{
				What:   "disable " + name + " without stopping it, because the cluster will start it from now on",
				Script: disable(name),
			})
		}
	}
}

// disable returns a script that disables units. It retries without update-rc.d, which fails for some init scripts.
func disable(arguments string) string {
	command := "systemctl --quiet disable " + arguments
	return command + " || SYSTEMCTL_SKIP_SYSV=1 " + command
}

// AllowInAppArmor adds the rules that the site's servers lack where a profile confines them.
func (p *Planner) AllowInAppArmor(m inspect.Machine, n Needs) {
	// A machine that already serves the site is not refused: its administrator may have written equivalent rules.
	inService := p.Loaded && m.Answers != ""
	for _, profile := range m.Profiles {
		switch missing := Without(n.AppArmor[profile.Program], profile.Rules); {
		case len(missing) == 0:
		case profile.Local != "":
			script := commonTexts.Render("apparmor.sh", struct {
				*Pair
				Profile inspect.Profile
				Rules   string
			}{p.Pair, profile, strings.Join(missing, "\n")})
			p.Add(m.Node, Step{What: "add AppArmor rules for the site's files to " + profile.Local, Script: script})
		case !inService:
			p.Refuse("on %s, the AppArmor profile %s includes no file for local rules; "+
				"add these rules to it in %s, and reload it with apparmor_parser -r:\n    %s",
				m.Node, profile.Name, cmp.Or(profile.File, "a file in /etc/apparmor.d"),
				strings.Join(missing, "\n    "))
		}
	}
}

// CheckPrograms refuses a machine that lacks one of the owner's programs.
func (p *Planner) CheckPrograms(m inspect.Machine, n Needs) {
	for _, path := range n.Programs {
		if !HasFile(m, path) && m.Error == "" {
			p.Refuse("%s has no program %s; install it there first", m.Node, path)
		}
	}
}
