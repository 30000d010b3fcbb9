package template

import (
	"net/netip"

	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
)

// Design is what a template says about one site. It needs a Configuration and a Serving; the rest may be zero. What
// follows from the [Pair], such as the files and packages of the storage, is added to it.
type Design struct {
	// Configuration is the text for crm -f.
	Configuration string
	// Assumed has statements for the resources that the configuration refers to, and that the cluster has already.
	Assumed string
	Files   []SiteFile
	// SameFiles are patterns of the files that a replacement copies from its peer.
	SameFiles []string
	// Secrets are passwords that nobody has to choose, each "RESOURCE PARAMETER".
	Secrets []string

	Needs
	// Enable are the steps that come before the distribution's servers are stopped.
	Enable []Step
	// Attribute is the node attribute without which the cluster leaves a machine alone.
	Attribute catalog.Attribute

	Volume       Volume
	SmallestDisk int64 // in bytes
	// MayShareDisk says that the template also takes one disk that both machines see.
	MayShareDisk bool

	// Grows says that the site is meant to get further machines, whose votes must not change what a crash does.
	Grows bool
	// ExtraMachines are the site's machines besides the pair. They hold no data, and save no answers.
	ExtraMachines []ExtraMachine
	// OptionalResources are primitives that may run nowhere although the site works.
	OptionalResources []string

	// NeedsNewRelease says that release 1.2.0 would misread the answers, although it knows all their variables.
	NeedsNewRelease bool

	// Caveat is the first line of [Site.Price].
	Caveat     string
	Acceptance Acceptance
	// Serving says who answers where. It is printed only if the condition of that name is true.
	Serving string
	// Afterwards says what a person does when the site is loaded. It claims nothing.
	Afterwards string
	// ClientPorts is empty if they are not known.
	ClientPorts []ClientPort
	// Directors is zero for a site without LVS.
	Directors Directors
	// Trials are the checks in the configuration.
	Trials []Trial
}

// Needs are what a site asks of a machine.
type Needs struct {
	Packages  []Package
	Programs  []string // the owner's own, by path
	Modules   []string
	Users     []string            // that packages create
	Ports     []Port              // on which the site listens
	Addresses []netip.Addr        // that the cluster will have
	Routed    []netip.Addr        // those of the addresses that need not be in a network of the machine
	Hosts     []string            // that must answer, as in inspect.Questions
	Units     []string            // that the cluster runs
	Stopped   []string            // units whose servers the cluster runs in their place
	Disabled  []string            // units that must not start at boot
	AppArmor  map[string][]string // the rules that a program needs if it is confined
	AgentFile string              // a file that an agent will write, and does not overwrite
}

// Package is one of Debian's. It is installed if one of the patterns matches a file, whatever the distribution.
type Package struct {
	Name  string
	Files []string
}

// InstalledOn says whether a machine has the package.
func (p Package) InstalledOn(m inspect.Machine) bool { return First(p.Files, m.Files) != "" }

// HasFile says whether a machine has a file that it was asked for.
func HasFile(m inspect.Machine, path string) bool {
	_, has := m.Files[path]
	return has
}

// Port is a TCP port.
type Port struct {
	Number uint16
	// Units may listen there before the site is loaded, because a step stops them.
	Units []string
}

// File is a text and its path.
type File struct {
	Path string `json:"path"`
	Text string `json:"text"`
}

// SiteFile is a file that both machines get. Its path is absolute.
type SiteFile struct {
	File
	Check string // a script that fails if the file is not valid
}

// ExtraMachine is a machine that adds capacity.
type ExtraMachine struct {
	Node string
	// Roles are the attributes that it has once it is prepared, and Runs the primitives that it then runs.
	Roles []catalog.Attribute
	Runs  []string
}

// Acceptance is a risk that only a person at a terminal can accept. It is zero if there is none.
type Acceptance struct {
	Question      string
	Configuration string // for a person who agrees
}

// AddQuestions adds the questions by which it is known whether a machine meets the needs.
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
