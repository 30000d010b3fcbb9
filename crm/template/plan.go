package template

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"systole/crm/exit"
	"systole/crm/inspect"
)

// This file compares what a site needs with what the machines have. A machine that has everything gets no step, so a second
// run changes nothing. No step may destroy data: only a blank disk is written to, and only one machine ever creates the site's data.

// Plan is what is left to do for a site.
type Plan struct {
	Steps  map[string][]Step // by node, in their order
	Loaded bool              // the cluster has the site's configuration
	// Creator is the node that creates the passwords and the data. There is none once the site is loaded.
	Creator string
}

// Step is one change of a machine: it writes a file, or runs a script with sh -e.
type Step struct {
	What   string // for people
	File   File   // with an absolute path
	Script string
}

// Questions are what must be known of the machines for [Site.Plan].
func (s Site) Questions() inspect.Questions {
	n, q := s.needs, s.template.Questions()
	q.Units = slices.Concat(q.Units, n.stopped, n.disabled)
	q.Users = append(q.Users, n.users...)
	q.Modules, q.Ports, q.Hosts = append(slices.Clone(n.modules), "softdog"), slices.Sorted(maps.Keys(n.ports)), n.hosts
	q.Files = append(q.Files, mirrorDevice, s.values["storage_1"], s.values["storage_2"], s.values["watchdog"])
	for _, p := range n.packages {
		q.Files = append(q.Files, p.files...)
	}
	for _, f := range n.files {
		q.Files = append(q.Files, f[1])
	}
	for _, a := range n.addresses {
		q.Addresses = append(q.Addresses, netip.MustParseAddr(a))
	}
	return q
}

// Loaded says whether the cluster has a site that was made with this template.
func (t *Template) Loaded(c Cluster) bool {
	return len(c.saved()) > 0 && slices.Contains(c.Resources, t.pair.main)
}

// Plan returns the steps, or all reasons why the site cannot run on these machines.
func (s Site) Plan(c Cluster) (Plan, error) {
	p := &planner{Site: s, cluster: c, plan: Plan{Steps: map[string][]Step{}, Loaded: s.template.Loaded(c)}}
	if p.plan.Loaded {
		p.unchanged()
	} else {
		p.plan.Creator = p.creator()
		p.fencing()
		p.freeNames()
	}
	for _, node := range s.Nodes {
		if _, member := c.machine(node); !member {
			p.refuse("nodes: %s is not a member that runs resources; crm cluster status lists the members", node)
		}
	}
	if p.problems == nil {
		p.sameUsers()
		for _, m := range c.Machines {
			p.prepare(m)
		}
	}
	return p.plan, exit.With(exit.Unsatisfied, errors.Join(p.problems...))
}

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
	p.plan.Steps[m.Node] = append(p.plan.Steps[m.Node], s)
}

// unchanged refuses answers that would give another configuration than the one that was loaded.
func (p *planner) unchanged() {
	before, err := p.template.Render(p.cluster.saved(), p.values["today"])
	if err != nil || before.Script() != p.Script() {
		p.refuse("the cluster has this site already, with other values (they are in %s); change a site that runs with crm configure edit", p.answers.Path)
	}
}

func (p *planner) freeNames() {
	for line := range strings.Lines(p.Script()) {
		if f := strings.Fields(line); len(f) > 1 && slices.Contains([]string{"primitive", "group", "clone", "rsc_template"}, f[0]) && slices.Contains(p.cluster.Resources, f[1]) {
			p.refuse("the cluster has a resource %s already, and the site needs that name; rename it with crm configure rename", f[1])
		}
	}
}

func (p *planner) fencing() {
	switch way := p.values["fencing"]; {
	case way == "configured" && !p.cluster.Devices:
		p.refuse("fencing=configured, but the cluster has no fence device; configure one first, or give bmc=ADDRESS,ADDRESS")
	case way != "configured" && p.cluster.Devices:
		p.refuse("fencing=%s, but the cluster has fence devices; give fencing=configured, or delete them", way)
	case way == "watchdog" && p.cluster.Voters < 3:
		p.refuse("fencing=watchdog needs a third voter, because only a majority can rely on a watchdog; add one with crm cluster join --witness")
	}
}

func (p *planner) sameUsers() {
	a, _ := p.cluster.machine(p.Nodes[0])
	b, _ := p.cluster.machine(p.Nodes[1])
	for _, name := range p.needs.users {
		if x, y := a.Users[name], b.Users[name]; x != y && x != "" && y != "" {
			p.refuse("the user %s has the number %s on %s and %s on %s, but must own the same files on both; give it one number with usermod -u", name, x, a.Node, y, b.Node)
		}
	}
}

// prepare plans for one machine. One that does not run the site needs only the watchdog.
func (p *planner) prepare(m inspect.Machine) {
	side := slices.Index(p.Nodes, m.Node) + 1
	if side > 0 {
		p.software(m)
		p.network(m, side)
		p.units(m)
		p.files(m)
		p.storage(m, side)
	}
	if device := p.values["watchdog"]; device != "" && !m.Watchdog {
		if _, has := m.Files[device]; !has && !m.Modules["softdog"] {
			p.refuse("%s has no %s, and its kernel has no softdog; load the driver of its watchdog, or give fencing=none", m.Node, device)
		}
		p.add(m, Step{What: "let systoled feed the watchdog " + device, Script: p.values.render("watchdog.sh")})
	}
	if side > 0 && m.Answers != p.answers.Text && (m.Answers == "" || !p.plan.Loaded || p.plan.Steps[m.Node] != nil) {
		p.add(m, Step{What: "save the answers in " + p.answers.Path, File: p.answers})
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
		p.refuse("%s lacks packages; on Debian: apt install %s", m.Node, strings.Join(missing, " "))
	}
	for _, name := range p.needs.users {
		if m.Users[name] == "" && missing == nil { // else a package will create it
			p.refuse("%s has no user %s; create it with useradd --system", m.Node, name)
		}
	}
	for _, name := range p.needs.modules {
		if !m.Modules[name] {
			p.refuse("the kernel of %s has no module %s; install a kernel that has it (Debian's cloud kernels have fewer modules)", m.Node, name)
		}
	}
	if _, has := m.Units[p.needs.unit]; !has && p.needs.unit != "" {
		p.refuse("%s has no unit %s, or it is masked; install it there, or give service=UNIT", m.Node, p.needs.unit)
	}
}

func (p *planner) network(m inspect.Machine, side int) {
	has := func(address string) bool {
		return slices.ContainsFunc(m.Nets, func(n inspect.Net) bool { return n.Address.Addr().String() == address })
	}
	if own := p.values[fmt.Sprint("mirror_", side)]; own != "" && !has(own) {
		p.refuse("%s does not have the address %s; give mirror=ADDRESS,ADDRESS in the order %s", m.Node, own, p.values["nodes"])
	}
	if p.plan.Loaded { // the addresses and ports are the site's own
		return
	}
	for _, a := range p.needs.addresses {
		network, nic := netOf(m, a).Address, p.values["interface"]
		switch address := netip.MustParseAddr(a); {
		case has(a):
			p.refuse("%s has the address %s already; choose a free one, or remove it there", m.Node, a)
		case slices.Contains(m.Taken, address):
			p.refuse("%s sees another machine answer for %s; choose a free address", m.Node, a)
		case a == p.values["address"] && nic != "auto" && !slices.ContainsFunc(m.Nets, func(n inspect.Net) bool { return n.Device == nic }):
			p.refuse("%s has no NIC %s with an address; give another interface=", m.Node, nic)
		case a == p.values["address"] && nic != "auto" && network.IsValid() && netOf(m, a).Device != nic:
			p.refuse("%s is in the network of %s on %s; give interface=%[2]s", a, netOf(m, a).Device, m.Node)
		case !network.IsValid() && (a != p.values["address"] || nic == "auto"):
			p.refuse("%s is in no network of %s", a, m.Node)
		case network.IsValid() && address.Is4() && (address == network.Masked().Addr() || !network.Contains(address.Next())):
			p.refuse("%s is the first or last address of %s's network %s, which no machine can have", a, m.Node, network.Masked())
		}
	}
	for _, port := range slices.Sorted(maps.Keys(p.needs.ports)) {
		for _, program := range m.Ports[port] {
			if !slices.Contains(p.needs.ports[port], program) || !m.Units[program].Active { // else a step stops it
				p.refuse("%s listens on port %d of %s, which the site needs; stop and disable it", program, port, m.Node)
			}
		}
	}
	for _, host := range m.Silent {
		p.refuse("%s gets no answer from %s; check the address and the firewall", m.Node, host)
	}
}

func (p *planner) units(m inspect.Machine) {
	var stop []string
	for _, name := range p.needs.stopped {
		if u := m.Units[name]; u.Name == name && (u.Enabled || u.Active) { // an alias is on the list under its own name too
			stop = append(stop, name)
		}
	}
	if stop != nil {
		list := strings.Join(stop, " ")
		p.add(m, Step{What: "stop and disable " + list + ", because the cluster starts the site's servers", Script: "systemctl --quiet disable --now " + list})
	}
	for _, name := range p.needs.disabled {
		if m.Units[name].Enabled {
			p.add(m, Step{What: "disable " + name + " without stopping it, because the cluster starts it from now on", Script: "systemctl --quiet disable " + name})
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

// mirrorDevice is the site's device of DRBD.
const mirrorDevice = "/dev/drbd0"

func (p *planner) storage(m inspect.Machine, side int) {
	creates := m.Node == p.plan.Creator
	before, _ := storage.parse(saved(m)["storage"]) // a machine that was never prepared has none
	if p.values["storage_kind"] == "nfs" && creates && before.text != p.values["storage"] {
		p.add(m, Step{What: "create the database and WordPress's content in " + p.values["storage"], Script: p.values.render("create.sh")})
	}
	if p.values["storage_kind"] != "disk" {
		return
	}
	name := p.values[fmt.Sprint("storage_", side)]
	disk, found := p.disk(side)
	_, mirrors := m.Files[mirrorDevice]
	remedy := "it has no blank disk: add one, erase one with wipefs --all, or give storage=SERVER:/EXPORT"
	if blank := blankDisks(m); blank != nil {
		remedy = "its blank disks are " + strings.Join(blank, ", ")
	}
	switch {
	case !found:
		p.refuse("%s has no disk %s; %s", m.Node, name, remedy)
	case disk.Use != "" && before.parts[fmt.Sprint(side)] == name: // it was prepared for this site
	case disk.Use != "":
		p.refuse("%s of %s %s; %s", name, m.Node, disk.Use, remedy)
	case disk.Size < smallestDisk:
		p.refuse("%s of %s has %d MiB, and the site needs at least %d; %s", name, m.Node, disk.Size>>20, smallestDisk>>20, remedy)
	case mirrors && !p.plan.Loaded:
		p.refuse("%s has a %s already, which the site needs; take that resource of DRBD down", m.Node, mirrorDevice)
	case creates:
		p.add(m, Step{What: "format the blank disk " + name + " as a mirror, and create the database and WordPress's content on it", Script: p.values.with("disk", name).render("create.sh")})
	default:
		p.add(m, Step{What: "format the blank disk " + name + " as the mirror's other side", Script: "drbdadm create-md --force site"})
	}
}

// disk is the one that a side of the mirror is to have.
func (p *planner) disk(side int) (inspect.Disk, bool) {
	m, _ := p.cluster.machine(p.Nodes[side-1])
	for _, d := range m.Disks {
		if d.Path == m.Files[p.values[fmt.Sprint("storage_", side)]].Path {
			return d, true
		}
	}
	return inspect.Disk{}, false
}

// creator is the same whichever machine asks, so that two runs at once do not both create data. It has the smaller
// disk, because DRBD refuses a second side that cannot hold what the first has.
func (p *planner) creator() string {
	first, _ := p.disk(1)
	if second, _ := p.disk(2); second.Size < first.Size {
		return p.Nodes[1]
	}
	return p.Nodes[0]
}
