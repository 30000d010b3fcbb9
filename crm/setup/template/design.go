package template

import (
	"net/netip"

	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
)

// This file defines what a template hands to the code that all templates share. A template, such as lamp-pair, turns a
// user's answers (its NAME=VALUE settings) into a site: one highly available service on a pair of machines.

// Design is a template's description of one site: its CIB configuration, its files, and what it needs of the machines.
// [Values.Design] returns it, with at least Configuration and SuccessMessage.
// [newSite] adds what storage and fencing need.
type Design struct {
	// Configuration is the text for crm -f.
	Configuration string
	// ExistingResources defines the existing resources that Configuration refers to,
	// so that it can be verified offline.
	ExistingResources string
	// Files are written on both machines.
	Files []SiteFile
	// SameFiles are patterns of the files that a replacement machine copies from its peer.
	SameFiles []string
	// Secrets are the passwords to generate, each named as "RESOURCE PARAMETER".
	Secrets []string

	Needs
	// PrepareSteps are template-specific preparation steps.
	// They run just before the units in Needs.Stopped are stopped.
	PrepareSteps []Step
	// Attribute is the node attribute that marks a machine as prepared. The cluster runs the site only on those.
	Attribute catalog.Attribute

	Volume       Volume // the file system that fails over
	SmallestDisk int64  // in bytes
	// MayShareDisk is true if the template also takes one disk that both machines see.
	MayShareDisk bool

	// IsFarm is true if the site can have ExtraMachines besides the pair of machines that hold the data.
	IsFarm bool
	// ExtraMachines are the site's machines besides the pair. They hold no data, and do not save the answers.
	ExtraMachines []ExtraMachine
	// OptionalResources are primitives that need not run anywhere for the site to work.
	OptionalResources []string

	// IsMisreadByOldReleases is true if release 1.2.0 knows all variables in the answers, but would render them
	// wrongly. What that release wrote is then not reconstructed as the base of an update.
	IsMisreadByOldReleases bool

	// Caveat is a limitation of the site. It is printed first in [Site.FailoverSummary].
	Caveat     string
	Acceptance Acceptance
	// SuccessMessage, such as "nginx answers at 192.0.2.10", is printed only if clients are served.
	SuccessMessage string
	// Afterwards has the instructions for the owner once the site is loaded. It must not claim that anything works.
	Afterwards string
	// ClientPorts are the ports to open in the firewall. It is empty if they are not known.
	ClientPorts []ClientPort
	// Directors is zero for a site without LVS.
	Directors Directors
	// SharedPorts are the TCP ports of each machine of a farm that only the addresses in SharedWith must reach.
	SharedPorts map[string][]uint16
	SharedWith  []netip.Addr
	// Trials are the configuration's health checks, which are tested before anything is changed.
	Trials []Trial
	// Pages asks for the pages that the cluster will watch at the site's address. It is zero if the site has a monitor for them.
	Pages inspect.PagesQuestion
}

// Needs is what a site requires of each of its machines.
type Needs struct {
	Packages  []Package
	Programs  []string            // the owner's own programs, by path
	Modules   []string            // kernel modules
	Users     []string            // user accounts that the Packages create
	Ports     []Port              // on which the site listens
	Addresses []netip.Addr        // virtual IPs, which must be unused
	Routed    []netip.Addr        // the Addresses that may be outside the machine's subnets
	Hosts     []string            // hosts that must be reachable, as HOST or HOST:PORT
	Units     []string            // systemd units that the cluster runs as resources
	Stopped   []string            // units to stop and disable, because agents run those servers instead
	Disabled  []string            // units that must not start at boot
	AppArmor  map[string][]string // by program: the rules that it needs if it is confined
	AgentFile string              // a file that must not exist, because an agent will create it
}

// Package is a Debian package. On any distribution, it counts as installed if one of the patterns in Files matches.
type Package struct {
	Name  string
	Files []string
}

func (p Package) InstalledOn(m inspect.Machine) bool { return First(p.Files, m.Files) != "" }

// HasFile reports whether a machine has a file. The path must have been in the inspection's questions.
func HasFile(m inspect.Machine, path string) bool {
	_, has := m.Files[path]
	return has
}

// Port is a TCP port that must be free for the site.
type Port struct {
	Number uint16
	// Units may be listening there before the site is loaded, because a step stops them.
	Units []string
}

// File is a text file with its path.
type File struct {
	Path string `json:"path"`
	Text string `json:"text"`
}

// SiteFile is a file that both machines get. Its path is absolute.
type SiteFile struct {
	File
	Check string // a script that fails if the file is not valid
}

// ExtraMachine is a member of a farm besides the pair.
type ExtraMachine struct {
	Node string
	// Roles are the node attributes that the machine gets when it is prepared.
	// Runs are the primitives that it then runs.
	Roles []catalog.Attribute
	Runs  []string
}

// Acceptance is a risk that the owner must accept at a prompt, or with a variable. It is zero if the site has none.
type Acceptance struct {
	Question string
	Variable string // it gets the value "yes" if the owner agrees
	Refusal  string // the error for a run with --yes, which accepts no risk
}

// AddQuestions extends an inspection, so that its result shows whether a machine meets the needs.
func (n Needs) AddQuestions(q *inspect.Questions) {
	for _, p := range n.Packages {
		q.Files = append(q.Files, p.Files...)
	}
	for _, p := range n.Ports {
		q.Ports = append(q.Ports, p.Number)
	}
	q.Files = append(append(q.Files, n.Programs...), n.AgentFile)
	q.Modules = Union(q.Modules, n.Modules)
	q.Users = Union(q.Users, n.Users)
	q.Units = Union(q.Units, n.Units, n.Stopped, n.Disabled)
	q.Addresses = append(q.Addresses, n.Addresses...)
	q.Hosts = append(q.Hosts, n.Hosts...)
}
