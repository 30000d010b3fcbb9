package template

import (
	"slices"
	"strings"

	"systole/crm/control/controller"
	"systole/crm/options"
	"systole/crm/service/inspect"
	"systole/resources/servers"
)

// This file prepares the machines of a farm for their roles. A further machine saves no answers: it gets copies of the pair's files.

// role is the node attribute that lets the cluster use a machine for one part of a farm. The machine sets it when it is prepared.
type role string

const (
	shareRole role = "lamp-share"
	webRole   role = "lamp-web"
	phpRole   role = "lamp-php"
)

// roles are in the order in which they are given and withdrawn.
var roles = []role{shareRole, webRole, phpRole}

func (v values) has(node string, r role) bool {
	list := map[role]string{shareRole: "nodes", webRole: "web_nodes", phpRole: "php_nodes"}[r]
	return v.isFarm() && slices.Contains(items(v[list]), node)
}

func (c Cluster) has(node string, r role) bool { return c.Attributes[node][string(r)] != "" }

func (r role) String() string {
	return map[role]string{shareRole: "for sharing the site", webRole: "as a web machine", phpRole: "for PHP"}[r]
}

// filesOf are the patterns of the configuration that a role needs.
func (v values) filesOf(r role) string {
	return map[role]string{webRole: v["web_files"], phpRole: v["php_files"]}[r]
}

// roleNeeds are what a farm asks of one machine.
func (v values) roleNeeds(node string) needs {
	n := needs{apparmor: lampRules(v)}
	if v.has(node, shareRole) && v["storage_kind"] == "disk" {
		n.packages = append(n.packages, debian{"nfs-kernel-server", []string{"/usr/sbin/rpc.nfsd"}})
		n.modules = append(n.modules, "nfsd")
	}
	directsWhenActive := v.has(node, shareRole) && v["directors"] == "none"
	if directsWhenActive || slices.Contains(items(v["directors"]), node) {
		n.modules = append(n.modules, "ip_vs")
	}
	server, interpreter := webs[v["web"]][0], webs[v["web"]][1]
	if v.has(node, webRole) {
		n.packages = append(n.packages, server)
		n.stopped = slices.Concat(servers.Apache.Units, servers.Nginx.Units)
	}
	if v.has(node, phpRole) || v.has(node, webRole) && v["web"] == "apache" {
		n.packages = append(n.packages, interpreter, mysqlDriver)
	}
	if v.has(node, webRole) || v.has(node, phpRole) {
		n.packages = append(n.packages, nfsClient)
		n.users = []string{v["web_user"]}
		n.stopped = slices.Concat(n.stopped, []string{"mariadb.socket"}, servers.MySQL.Units)
	}
	return n
}

func (v values) farmQuestions(q inspect.Questions) inspect.Questions {
	for _, node := range items(v["everyone"]) {
		n := v.roleNeeds(node)
		q.Modules = sortedSet(append(q.Modules, n.modules...))
		for _, p := range n.packages {
			q.Files = append(q.Files, without(p.files, q.Files)...)
		}
	}
	return q
}

// farm plans for all machines, after the steps that they have as a pair.
func (p *planner) farm() {
	if !p.values.isFarm() {
		return
	}
	if r := p.cluster.NFSServer; r != "" && r != "share-nfs" && p.values["storage_kind"] == "disk" {
		p.refuse("a farm needs the kernel's NFS server, which the resource %s runs; a cluster can have only one of the two", r)
	}
	for _, at := range p.values.places(p.values["everyone"]) {
		switch m, member := p.cluster.machine(at.Node); {
		case !member:
			p.refuse("%s is not a cluster member that runs resources; join it, or leave it out of webs=, php= and directors=", at.Node)
		case m.Error != "": // the others do without it
		case !at.fits(m):
			p.refuse("%s does not have the address %s on %s; run %s on the active machine, or correct machines=", at.Node, at.Address, at.NIC, p.template.Command("--update"))
		case m.Groups == nil: // as up to release 1.1.0
			p.refuse("%s runs a release of Systole that cannot be part of a farm; upgrade it first", m.Node)
		default:
			p.farmMachine(m)
		}
	}
}

func (p *planner) farmMachine(m inspect.Machine) {
	own := &planner{Site: p.Site, cluster: p.cluster, plan: p.plan}
	own.needs = p.values.roleNeeds(m.Node)
	own.software(m)
	lacking := slices.DeleteFunc(slices.Clone(roles), func(r role) bool { return !p.values.has(m.Node, r) || p.cluster.has(m.Node, r) })
	if slices.Contains(p.values.further(), m.Node) {
		own.furtherMachine(m, lacking)
	}
	p.problems = append(p.problems, own.problems...)
	if slices.Contains(lacking, shareRole) && p.values["storage_kind"] == "disk" {
		p.add(m, Step{What: "stop and mask nfs-server, which the cluster will run instead", Script: p.values.render("takenfs.sh")})
	}
	if slices.Contains(lacking, shareRole) || slices.Contains(lacking, webRole) {
		p.add(m, Step{What: "let " + m.Node + " answer the certificate authority", Script: p.values.render("challenges.sh")})
	}
	for _, r := range lacking {
		p.add(m, r.giveTo(m.Node))
	}
}

func (r role) giveTo(node string) Step {
	return Step{What: "let the cluster use " + node + " " + r.String(), Script: setAttribute(node, string(r), "prepared")}
}

func setAttribute(node, name, value string) string {
	return "crm node attribute " + node + " set " + name + " " + value
}

func (p *planner) furtherMachine(m inspect.Machine, lacking []role) {
	if p.plan.Loaded && p.cluster.needsFencing(m.Node) {
		p.add(m, dispense(m.Node))
	}
	if len(lacking) == 0 {
		return
	}
	source := p.cluster.lastPrepared()
	if source.Answers != p.answers.Text && m.Node == p.cluster.Here {
		p.refuse("%s gets its files from the pair; run this command on %s first", m.Node, p.Nodes[0])
	}
	if source.Answers == "" {
		source, _ = p.cluster.machine(p.Nodes[0])
	}
	if user := p.values["web_user"]; m.Users[user] != "" && m.Users[user] != source.Users[user] {
		p.refuse("the user %s has UID %s on %s but %s on %s; run usermod -u %[2]s %[1]s on %[5]s", user, source.Users[user], source.Node, m.Users[user], m.Node)
	}
	p.apparmor(m)
	p.units(m)
	for _, r := range lacking {
		v := p.values.with("source", source.Node).with("here", m.Node).with("paths", p.values.filesOf(r))
		p.add(m, Step{What: "copy from " + source.Node + ": " + v["paths"], Script: v.render("copy.sh")})
	}
}

// needsFencing says that nobody has decided otherwise for a node.
func (c Cluster) needsFencing(node string) bool {
	return c.Attributes[node][controller.NeedsFencing] == ""
}

func dispense(node string) Step {
	return Step{What: "let the cluster carry on without fencing " + node + ", which holds no data", Script: setAttribute(node, controller.NeedsFencing, "false")}
}

// crashSettings keep further votes from changing what a crash does. waits says that the data is to wait for a person.
func (s Site) crashSettings(c Cluster, waits bool) (steps []Step) {
	chosen := c.Options.UnfencedTakeover() != options.TakeoverUnchosen
	if waits && !chosen && (c.Voters <= 2 || s.values.further() != nil) {
		steps = append(steps, Step{
			What:   "keep waiting for your confirmation after a crash, also with more than two machines (unfenced-takeover=confirm)",
			Script: "crm configure property unfenced-takeover=confirm",
		})
	}
	for _, node := range s.values.further() {
		if c.needsFencing(node) {
			steps = append(steps, dispense(node))
		}
	}
	return steps
}

// Members are all machines of the site.
func (s Site) Members() []string { return slices.Concat(s.Nodes, s.values.further()) }

// Awaited are the primitives that must run once this machine is prepared: somewhere, and here.
func (s Site) Awaited(c Cluster) (somewhere, here []string) {
	if !s.values.isFarm() {
		return s.Named("primitive"), nil
	}
	further := slices.Contains(s.values.further(), c.Here)
	if further && s.values.has(c.Here, phpRole) {
		here = append(here, "farm-php")
	}
	if further && s.values.has(c.Here, webRole) {
		here = append(here, "farm-web")
	}
	mayLackMachines := func(id string) bool { return strings.HasPrefix(id, "farm-") || id == "real" || id == "share-route" }
	return slices.DeleteFunc(s.Named("primitive"), mayLackMachines), here
}
