package template

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	"systole/crm/cli/template/datastep"
	"systole/crm/exit"
	"systole/crm/service/inspect"
)

// This file compares what a site needs with what the machines have. A machine that has everything gets no step, so a second
// run changes nothing.

// Plan is what is left to do for a site.
type Plan struct {
	Steps  map[string][]Step // by node, in their order
	Loaded bool              // the cluster has the site's configuration
	// Creator is the node that creates the passwords and the data. There is none once the site is loaded.
	Creator string
	// Properties are set just before the configuration is loaded.
	Properties []Step
	// Handover is nil unless a running service passes to the cluster.
	Handover *Handover
}

// Pending are the nodes on which the template has yet to run, apart from one that [Plan.LoadsOn].
func (p Plan) Pending() []string {
	if p.Handover == nil {
		return slices.Sorted(maps.Keys(p.Steps))
	}
	if p.Handover.Awaits != nil {
		return p.Handover.Awaits
	}
	return []string{p.Creator}
}

// LoadsOn says whether a node is to load the configuration now.
func (p Plan) LoadsOn(node string) bool {
	if p.Handover == nil {
		return !p.Loaded && len(p.Steps) == 0
	}
	return node == p.Creator && p.Steps[node] == nil && p.Handover.Awaits == nil
}

// Step is one change of a machine: it writes a file, runs a script with sh -e, or carries out an action.
type Step struct {
	What   string // for people
	File   File   // with an absolute path
	Script string
	// Archive is the WordPress of which the action needs a new site in [Staging].
	Archive string
	Action  datastep.Action

	_ [0]func() // forbids ==, which would panic on an action that has a list
}

// Equal says whether two steps do the same.
func (s Step) Equal(other Step) bool { return reflect.DeepEqual(s, other) }

// Questions are what must be known of the machines for [Site.Plan]. c has the answers to the template's questions.
func (s Site) Questions(c Cluster) inspect.Questions {
	n, q := s.needs, s.template.Questions()
	q.Units = slices.Concat(q.Units, n.stopped, n.disabled, s.values.takenUnits())
	users, groups := s.accounts(c)
	q.Users = append(q.Users, users...)
	q.Groups = groups
	if s.template.Name == serviceName {
		q.Files = append(q.Files, s.values["mark"]+".fstab")
		q.Volumes = []string{s.values["storage_1"], s.values["storage_2"]}
	}
	q.Modules, q.Ports, q.Hosts = append(slices.Clone(n.modules), "softdog"), slices.Sorted(maps.Keys(n.ports)), n.hosts
	q.Files = append(q.Files, s.values["device"], s.values["mark"], n.foreign, s.values["storage_1"], s.values["storage_2"], s.values["watchdog"], s.values.archiveFile())
	for _, p := range n.packages {
		q.Files = append(q.Files, p.files...)
	}
	for _, f := range n.files {
		q.Files = append(q.Files, f.path)
	}
	for _, a := range n.addresses {
		q.Addresses = append(q.Addresses, netip.MustParseAddr(a))
	}
	return s.values.farmQuestions(q)
}

// Loaded says whether the cluster has a site that was made with this template.
func (t *Template) Loaded(c Cluster) bool {
	has := func(id string) bool { return slices.Contains(c.Resources, t.prefix()+id) }
	onlyAddress := t.site != "" && has("vip")
	return len(t.latest(c)) > 0 && (onlyAddress || slices.ContainsFunc(t.pair.main, has))
}

// Plan returns the steps, or all reasons why the site cannot run on these machines.
func (s Site) Plan(c Cluster) (Plan, error) {
	p := s.planner(c)
	for _, node := range s.Nodes {
		if _, member := c.machine(node); !member {
			return Plan{}, exit.Errorf(exit.Unsatisfied, "nodes: %s is not a cluster member that runs resources; crm cluster status lists the members", node)
		}
	}
	if !p.plan.Loaded {
		p.plan.Creator = cmp.Or(s.values["from"], p.lampCreator())
		p.fencing()
		p.options()
		p.freeNames()
		p.freeUnits(slices.Concat(p.needs.units, p.needs.stopped))
	}
	p.sameAccounts()
	for _, m := range c.Machines {
		p.prepare(m)
	}
	p.farm()
	if p.plan.Loaded {
		p.unchanged()
		return p.plan, p.err()
	}
	if s.template.Name == serviceName {
		p.handOver()
	}
	p.plan.Properties = append(p.plan.Properties, s.crashSettings(c, s.values["after_crash"] == "wait")...)
	return p.plan, p.err()
}

func (s Site) planner(c Cluster) *planner {
	return &planner{Site: s, cluster: c, plan: Plan{Steps: map[string][]Step{}, Loaded: s.template.Loaded(c)}}
}

func (p *planner) err() error { return exit.With(exit.Unsatisfied, errors.Join(p.problems...)) }

// planner collects the steps and the problems.
type planner struct {
	Site
	cluster  Cluster
	plan     Plan
	problems []error
}

func (p *planner) refuse(format string, args ...any) {
	p.problems = append(p.problems, fmt.Errorf(format, args...))
}

func (p *planner) add(m inspect.Machine, s Step) {
	if !slices.ContainsFunc(p.plan.Steps[m.Node], s.Equal) {
		p.plan.Steps[m.Node] = append(p.plan.Steps[m.Node], s)
	}
}

// unchanged refuses answers that would have no effect: the configuration of a loaded site stays, and so do the files that it has.
func (p *planner) unchanged() {
	before, err := p.template.Render(p.template.latest(p.cluster), p.values["today"])
	if err != nil || before.Script() != p.Script() || before.answers != p.answers && len(p.plan.Steps) == 0 {
		remedy := "crm configure edit"
		if p.template.Updates() {
			remedy = "--update or " + remedy
		}
		p.refuse("this site is already configured in the cluster, but with different values (see %s); use %s to change a running site", p.answers.Path, remedy)
	}
}

// prepare plans for one machine. One that does not run the site needs only the watchdog.
func (p *planner) prepare(m inspect.Machine) {
	i := slices.Index(p.Nodes, m.Node)
	if m.Error != "" && (i >= 0 || p.values["fencing"] == "watchdog") {
		p.refuse("%s cannot be checked: %s", m.Node, m.Error)
		return
	}
	if i >= 0 && p.halfUpdated(m) {
		p.refuse("%s has yet to be updated; run %s there", m.Node, p.template.Command("--update"))
	}
	if i >= 0 { // what may still fail comes before what stops a server
		p.software(m)
		p.network(m, i+1)
		p.bmc(m, 1-i)
		p.apparmor(m)
		p.files(m)
		p.peerFiles(m)
		if p.template.stores() {
			p.template.pair.storage(p, i)
		}
		p.units(m)
	}
	if device := p.values["watchdog"]; p.lacksWatchdog(m) {
		if _, has := m.Files[device]; !has && !m.Modules["softdog"] {
			p.refuse("%s has no %s, and its kernel has no softdog module; load the driver for that machine's hardware watchdog, or specify fencing=none", m.Node, device)
		}
		p.add(m, Step{What: "let systoled feed the watchdog " + device, Script: p.values.render("watchdog.sh")})
	}
	if i >= 0 && p.lacksAnswers(m) {
		p.add(m, p.saveAnswers())
	}
	if i >= 0 && p.leftAlone(m) {
		p.add(m, Step{What: "let the cluster use " + m.Node + " for the " + p.template.Noun(), Script: "crm node attribute " + m.Node + " set " + p.needs.attribute + " prepared"})
	}
}

func (p *planner) lacksWatchdog(m inspect.Machine) bool {
	return p.values["watchdog"] != "" && !m.Watchdog
}

// lacksAnswers says that a machine is being prepared. One of a loaded site that needs nothing else keeps its answers.
func (p *planner) lacksAnswers(m inspect.Machine) bool {
	settled := p.plan.Loaded && m.Answers != "" && p.plan.Steps[m.Node] == nil
	return m.Answers != p.answers.Text && !settled
}

func (s Site) saveAnswers() Step {
	return Step{What: "save the answers in " + s.answers.Path, File: s.answers}
}

func (s Site) enable() Step {
	return Step{What: "enable the site's timers, and what the web server needs", Script: s.values.render("enable.sh")}
}

// halfUpdated says that only the other machine has been updated. New answers on this one would make its old files look like the owner's edits.
func (p *planner) halfUpdated(m inspect.Machine) bool {
	own, latest := p.template.saved(m.Answers), p.template.latest(p.cluster)
	differs := func(name string) bool { return own[name] != latest[name] }
	if !p.plan.Loaded || m.Answers == "" || !p.template.Updates() || latest["edition"] == firstEdition {
		return false
	}
	return differs("edition") || slices.ContainsFunc(p.template.Changeable(), differs)
}

// leftAlone says that a machine lacks the site's attribute, and will not get it with the configuration.
func (p *planner) leftAlone(m inspect.Machine) bool {
	getsIt := !p.plan.Loaded && slices.Contains(p.Named("node"), m.Node)
	return p.needs.attribute != "" && !p.admits(m.Node) && !getsIt
}

// admits says that the cluster may run the site on a node.
func (p *planner) admits(node string) bool {
	return p.cluster.Attributes[node][p.needs.attribute] != ""
}

// peerFiles gives a replacement the files as they are today. If it has another disk, it keeps its own DRBD resource file.
func (p *planner) peerFiles(m inspect.Machine) {
	if !p.leftAlone(m) || !p.plan.Loaded {
		return
	}
	peer := p.peerOf(m.Node)
	theirs, _ := p.cluster.machine(peer)
	mirror := mirrorFileOf(p.values["group"])
	paths := without(strings.Fields(p.values["same_files"]), []string{mirror.path})
	file, has := theirs.Files[mirror.path]
	edited := has && file.Checksum != inspect.Checksum(p.text(mirror))
	if edited && p.template.latest(p.cluster)["storage"] == p.values["storage"] {
		paths = append(paths, mirror.path)
	}
	if len(paths) == 0 {
		return
	}
	list := strings.Join(paths, " ")
	p.add(m, Step{What: "copy from " + peer + ": " + list, Script: "set -f; crm cluster copy --yes --from " + peer + " --to " + m.Node + " " + list})
}

// bmc tries the peer's BMC while the answers can still be corrected.
func (p *planner) bmc(m inspect.Machine, peer int) {
	if p.values["fencing"] == "ipmi" && !p.plan.Loaded && m.Answers != p.answers.Text {
		v := p.values.with("peer", p.Nodes[peer]).with("peer_bmc", p.values[fmt.Sprint("bmc_", peer+1)])
		p.add(m, Step{What: "ask the BMC of " + p.Nodes[peer] + " for its power status", Script: v.render("bmc.sh")})
	}
}

func (p *planner) software(m inspect.Machine) {
	var missing []string
	for _, pkg := range p.needs.packages {
		if first(pkg.files, m.Files) == "" {
			missing = append(missing, pkg.name)
		}
	}
	if missing != nil {
		p.refuse("%s is missing packages; on Debian, run: apt install %s", m.Node, strings.Join(missing, " "))
	}
	for _, name := range p.needs.users {
		if m.Users[name] == "" && missing == nil { // else a package will create it
			p.refuse("%s has no user %s; create it with useradd --system", m.Node, name)
		}
	}
	for _, name := range p.needs.modules {
		if !m.Modules[name] {
			p.refuse("the kernel on %s does not have the %s module; %s", m.Node, name, moduleRemedy(m))
		}
	}
	for _, unit := range p.needs.units {
		switch u, has := m.Units[unit]; {
		case !has:
			p.refuse("%s has no systemd unit %s, or the unit is masked; install the unit on that machine, or specify another unit", m.Node, unit)
		case u.Name == "systoled":
			p.refuse("on %s, the specified unit is the cluster's own daemon (systoled), which cannot be a resource; specify another unit", m.Node)
		}
	}
	if _, has := m.Files[p.needs.foreign]; has && m.Answers == "" {
		p.refuse("%s already has the file %s, which the cluster must write itself; move or rename the existing file", m.Node, p.needs.foreign)
	}
}

func (p *planner) units(m inspect.Machine) {
	if p.needs.timers && p.lacksAnswers(m) {
		p.add(m, p.enable())
	}
	var stop []string
	for _, name := range p.needs.stopped {
		if u := m.Units[name]; u.Name == name && (u.Enabled || u.Active) { // an alias is on the list under its own name too
			stop = append(stop, name)
		}
	}
	if stop != nil {
		list := strings.Join(stop, " ")
		p.add(m, Step{What: "stop and disable " + list + " (anything currently being served will go offline); the cluster will start the site's own servers instead", Script: "systemctl --quiet disable --now " + list})
	}
	for _, name := range p.needs.disabled {
		if m.Units[name].Enabled {
			p.add(m, Step{What: "disable " + name + " without stopping it, because the cluster will start it from now on", Script: "systemctl --quiet disable " + name})
		}
	}
}

// files writes the site's files. Once it is loaded they are the administrator's, and only missing ones are written.
func (p *planner) files(m inspect.Machine) {
	for _, f := range p.Files[1:] {
		f.Path = strings.TrimPrefix(f.Path, "files")
		if old, has := m.Files[f.Path]; !has || !p.plan.Loaded && old.Checksum != inspect.Checksum(f.Text) {
			p.add(m, Step{What: "write " + f.Path, File: f})
		}
	}
}
