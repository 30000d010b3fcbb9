package template

import (
	"maps"
	"net/netip"
	"slices"
	"strings"

	"systole/crm/options"
	"systole/crm/service/inspect"
	"systole/resources/servers"
)

// This file finds the values of variables in what is known of the cluster. Each function returns "" rather than a guess.

// Cluster is what is known of the cluster for which a site is made. The zero value is none: the site is made on paper.
type Cluster struct {
	Machines   []inspect.Machine     // all members except witnesses
	Addresses  map[string]netip.Addr // at which the members reach each other
	Voters     int
	Devices    bool // it has fence devices
	Runs       bool // it has other resources
	Options    options.Options
	Resources  []string                     // the ids of all that it has
	Groups     map[string][]string          // their members
	Attributes map[string]map[string]string // of each node
	URL        string                       // of a site that lamp-pair has made
	Here       string                       // the node on which the template runs
	Units      map[string]Managed           // the units that are resources, without ".service"
	Mounts     map[string]string            // by directory: the resource that mounts it
	NFSServer  string                       // the resource that runs the kernel's NFS server
	VirtualIPs map[string]string            // by resource
}

// Managed is the resource of a unit.
type Managed struct {
	ID    string
	Clone string // the clone around it, if any
}

// Questions are what must be known of the machines to find values.
func (t *Template) Questions() inspect.Questions {
	q := inspect.Questions{Template: t.key(), Units: slices.Clone(usualServices), Users: slices.Clone(webUsers), Files: append([]string{t.activeSign()}, databases...)}
	q.Files = append(q.Files, usualData()...)
	q.Files = append(q.Files, debianWordPress+versionFile, SubstituteSign)
	q.Services = items(t.subject["units"])
	q.Dirs = t.subject.directories()
	q.Ports = []uint16{httpPort, httpsPort}
	for _, web := range slices.Sorted(maps.Keys(webs)) {
		for _, p := range webs[web] {
			q.Files = append(q.Files, p.files...)
		}
	}
	return q
}

// saved reads the answers with which a machine was prepared.
func (t *Template) saved(text string) map[string]string {
	answers := map[string]string{}
	if t.Name == lampPair && text != "" {
		answers["edition"] = firstEdition // which did not save its number
		answers["app"] = packagedApp
	}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), "="); ok {
			answers[name] = value
		}
	}
	if answers["app"] == "own" && answers["webroot"] == "" { // 1.1.0 had no other
		answers["webroot"] = "."
	}
	t.implyAfterCrash(answers) // 1.0.0 did not save it
	return answers
}

// latest are the answers with which a machine was prepared last.
func (t *Template) latest(c Cluster) map[string]string {
	if len(c.Machines) == 0 {
		return nil
	}
	return t.saved(c.lastPrepared().Answers)
}

func (c Cluster) lastPrepared() inspect.Machine {
	return slices.MaxFunc(c.Machines, func(a, b inspect.Machine) int { return a.Answered.Compare(b.Answered) })
}

func (c Cluster) machine(node string) (inspect.Machine, bool) {
	i := slices.IndexFunc(c.Machines, func(m inspect.Machine) bool { return m.Node == node })
	if i < 0 {
		return inspect.Machine{Node: node}, false
	}
	return c.Machines[i], true
}

// each asks both machines of the site, and returns their answers with a comma between them, or "" unless both have one.
func (c Cluster) each(v values, ask func(inspect.Machine) string) string {
	first, _ := c.machine(v["nodes_1"])
	second, _ := c.machine(v["nodes_2"])
	if a, b := ask(first), ask(second); a != "" && b != "" {
		return a + "," + b
	}
	return ""
}

// agreed is the answer that both machines give.
func (c Cluster) agreed(v values, ask func(inspect.Machine) string) string {
	if a, b, _ := strings.Cut(c.each(v, ask), ","); a == b {
		return a
	}
	return ""
}

// single is the only candidate that fits.
func single(candidates []string, fits func(string) bool) string {
	if candidates = slices.DeleteFunc(slices.Clone(candidates), func(s string) bool { return !fits(s) }); len(candidates) == 1 {
		return candidates[0]
	}
	return ""
}

// first is the first candidate that a machine has.
func first[V any](candidates []string, has map[string]V) string {
	for _, c := range candidates {
		if _, ok := has[c]; ok {
			return c
		}
	}
	return ""
}

// netOf returns the network of a machine that contains an address.
func netOf(m inspect.Machine, address string) inspect.Net {
	a, _ := netip.ParseAddr(address)
	for _, n := range m.Nets {
		if n.Address.Contains(a) && !n.Address.IsSingleIP() {
			return n
		}
	}
	return inspect.Net{}
}

func findNodes(c Cluster, _ values) string {
	if len(c.Machines) != 2 {
		return ""
	}
	return c.Machines[0].Node + "," + c.Machines[1].Node
}

func findInterface(c Cluster, v values) string {
	a, b, _ := strings.Cut(c.each(v, func(m inspect.Machine) string { return netOf(m, v["address"]).Device }), ",")
	if a != b {
		return "auto"
	}
	return a
}

func findTiebreaker(c Cluster, v values) string {
	return c.agreed(v, func(m inspect.Machine) string {
		for _, g := range m.Gateways {
			if netOf(m, v["address"]).Address.Contains(g) {
				return g.String()
			}
		}
		return ""
	})
}

var usualServices = servers.Units(servers.Web)

// findService takes the one that runs, or else the one that is installed.
func findService(c Cluster, v values) string {
	on := func(is func(inspect.Unit, bool) bool) string {
		return single(usualServices, func(name string) bool {
			return slices.ContainsFunc(c.Machines, func(m inspect.Machine) bool { u, has := m.Units[name]; return is(u, has) })
		})
	}
	if name := on(func(u inspect.Unit, _ bool) bool { return u.Active }); name != "" {
		return name
	}
	return on(func(_ inspect.Unit, has bool) bool { return has })
}

// findForward goes by where all real servers are: in the network of the virtual IP, or in another one of the directors.
func findForward(c Cluster, v values) string {
	return c.agreed(v, func(m inspect.Machine) string {
		backends := strings.Split(v["servers"], ",")
		theirs := netOf(m, backends[0])
		switch {
		case theirs.Device == "" || slices.ContainsFunc(backends, func(s string) bool { return netOf(m, s) != theirs }):
			return ""
		case theirs == netOf(m, v["address"]):
			return "dr"
		}
		return "masq"
	})
}

func findCheck(_ Cluster, v values) string {
	if v["port"] == "80" {
		return "/"
	}
	return ""
}

// findDisks takes the blank disks, if each machine has exactly one.
func findDisks(c Cluster, v values) string {
	return c.each(v, func(m inspect.Machine) string {
		if blank := blankDisks(m); len(blank) == 1 {
			return blank[0]
		}
		return ""
	})
}

// smallestDisk has room for an empty database. It keeps out partitions of boot loaders, which have no signature either.
const smallestDisk = 400 << 20

func blankDisks(m inspect.Machine) (names []string) {
	for _, d := range m.Disks {
		if d.Use == "" && d.Size >= smallestDisk {
			names = append(names, d.Name)
		}
	}
	return names
}

func findMirror(c Cluster, v values) string {
	return c.each(v, func(m inspect.Machine) string {
		if a := c.Addresses[m.Node]; a.IsGlobalUnicast() {
			return a.String()
		}
		return ""
	})
}

func findHostnames(c Cluster, v values) string {
	return c.each(v, func(m inspect.Machine) string { return m.Hostname })
}

func findDRBD(c Cluster, v values) string {
	return c.agreed(v, func(m inspect.Machine) string { major, _, _ := strings.Cut(m.DRBD, "."); return major })
}

// findWeb leaves the choice to a person only if both servers are installed. Without any it takes Apache, and the plan lists the packages.
func findWeb(c Cluster, v values) string {
	has := func(web string) bool {
		return slices.ContainsFunc(c.Machines, func(m inspect.Machine) bool { return first(webs[web][0].files, m.Files) != "" })
	}
	switch {
	case !has("nginx"):
		return "apache"
	case !has("apache"):
		return "nginx"
	}
	return ""
}

var webUsers = []string{"www-data", "apache"}

func findWebUser(c Cluster, v values) string {
	return c.agreed(v, func(m inspect.Machine) string { return first(webUsers, m.Users) })
}

func findDatabase(c Cluster, v values) string {
	return c.agreed(v, func(m inspect.Machine) string { return first(databases, m.Files) })
}
