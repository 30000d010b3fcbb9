package template

import (
	"net/netip"
	"slices"
	"strings"

	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/crm/setup/template/form"
)

// Pair holds the settings that all templates share: the virtual IP, the machines (usually two), storage and fencing. Each
// template embeds it in its [Values], and includes [Pair.AddressVariables] and [Pair.FencingVariables] in its variables.
type Pair struct {
	Name    string // distinguishes several sites of one template; may be empty
	Address netip.Addr
	Nodes   Nodes
	NIC     string // empty if each machine takes the one on the network of the address

	Storage Storage // zero for a site without data
	Fencing Fencing

	Tiebreaker netip.Addr // a host to ping before a takeover; may be zero
	Notify     string     // a mail address; may be empty
	MailServer string

	template  catalog.Template
	noun      string
	anyNumber bool
}

// Workload is the kind of state that fails over with a site's virtual IP. It decides what a takeover must wait for.
type Workload int

const (
	StatelessWorkload      Workload = iota // the address need not wait for fencing
	SingleInstanceWorkload                 // a unit that runs on one machine at a time
	StatefulWorkload                       // a service with data on the site's storage
)

// Stateless reports whether only the address moves.
func (s Workload) Stateless() bool { return s == StatelessWorkload }

// Stores reports whether the site has storage.
func (s Workload) Stores() bool { return s == StatefulWorkload }

func (p *Pair) Common() *Pair { return p }

// Names returns the naming scheme of the site's resources, files and commands.
func (p *Pair) Names() catalog.Site { return catalog.Site{Template: p.template, Name: p.Name} }

func (p *Pair) Noun() string { return p.noun }

func (p *Pair) PeerOf(node string) string {
	if p.Nodes.First == node {
		return p.Nodes.Second
	}
	return p.Nodes.First
}

// NodeList returns the value of the variable nodes, such as "a,b".
func (p *Pair) NodeList() string { return strings.Join(p.Nodes.List(), ",") }

const (
	addressVariable    = "address"
	interfaceVariable  = "interface"
	tiebreakerVariable = "tiebreaker"
)

// NewAddress returns the address in changes, if it differs from the site's.
func (p *Pair) NewAddress(changes form.Answers) (_ netip.Addr, differs bool) {
	address, err := netip.ParseAddr(changes[addressVariable])
	return address, err == nil && address != p.Address
}

// AddressParams returns extra parameters for the virtual IP resource, each after a space. Templates may override it.
func (Pair) AddressParams() string { return "" }

// AddressVariables returns address, nodes and interface. The argument says when the machines can change.
func (p *Pair) AddressVariables(c Cluster, nodes form.Update) []form.Variable {
	return []form.Variable{{
		Name: addressVariable, Value: form.Bind(&p.Address, form.Exclusive(form.Address)),
		Meaning: "the virtual IP that clients connect to; choose an unused address",
		Default: "10.77.0.100", Asked: form.Required, Update: form.Changeable,
	}, p.nodesVariable(c, nodes), {
		Name: interfaceVariable, Value: form.Bind(&p.NIC, form.ZeroAs("auto", form.Device)),
		Meaning: `the NIC for the virtual IP; "auto" selects the NIC on the same network as that address`,
		Default: "eth0", Asked: form.Required, Update: form.Changeable, DependsOn: addressVariable,
		Find: func() string { return p.findNIC(c) }, FoundBy: "detected: the machines' networks",
	}}
}

var (
	mailOrNone = form.ZeroAs("none", form.Matching[string]("a mail address, or none",
		`^[A-Za-z0-9][A-Za-z0-9._+-]*@[A-Za-z0-9.-]+$`, "admin@example.org"))
	mailServer = form.Matching[string]("a host, or HOST:PORT",
		`^[A-Za-z0-9][A-Za-z0-9.-]*(:[1-9][0-9]{0,4})?$`, "mail.example.org")
)

// FencingVariables returns the variables for fencing and notification. Variables are set in order, so the caller must list these
// after the variables on which the result of workload depends.
func (p *Pair) FencingVariables(c Cluster, workload func() Workload) []form.Variable {
	return append(p.Fencing.variables(c, workload), form.Variable{
		Name: tiebreakerVariable, Value: form.Bind(&p.Tiebreaker, form.Or("none", form.Address)),
		Meaning: "a host that answers pings, usually the gateway; a machine that has lost contact with the other " +
			"machine takes over only if it can still reach this host",
		Default: "none", Asked: form.Never, DependsOn: addressVariable, Update: form.Changeable,
		Find: func() string { return p.findTiebreaker(c) }, FoundBy: "detected: the default gateway",
	}, form.Variable{
		Name: "notify", Value: form.Bind(&p.Notify, mailOrNone),
		Meaning: "the email address that receives problem notifications",
		Default: "none", Asked: form.Never, Update: form.Changeable,
	}, form.Variable{
		Name: "mail-server", Value: form.Bind(&p.MailServer, mailServer),
		Meaning: "the mail server for these notifications",
		Default: "localhost", Asked: form.Never, Update: form.Changeable,
	})
}

// valuesOf returns a value for each of the site's machines, or nil if the value is empty for any of them.
func (p *Pair) valuesOf(c Cluster, valueOf func(inspect.Machine) string) (all []string) {
	for _, node := range p.Nodes.List() {
		all = append(all, valueOf(c.Machine(node)))
	}
	if slices.Contains(all, "") {
		return nil
	}
	return all
}

func (p *Pair) joinedValues(c Cluster, valueOf func(inspect.Machine) string) string {
	return strings.Join(p.valuesOf(c, valueOf), ",")
}

// CommonValue returns the value that all of the site's machines have, or "" if they differ.
func (p *Pair) CommonValue(c Cluster, valueOf func(inspect.Machine) string) string {
	if different := Union(p.valuesOf(c, valueOf)); len(different) == 1 {
		return different[0]
	}
	return ""
}

func (p *Pair) findNIC(c Cluster) string {
	nic := func(m inspect.Machine) string { return NetOf(m, p.Address).Device }
	if len(Union(p.valuesOf(c, nic))) > 1 {
		return "auto"
	}
	return p.CommonValue(c, nic)
}

func (p *Pair) findTiebreaker(c Cluster) string {
	return p.CommonValue(c, func(m inspect.Machine) string {
		for _, g := range m.Gateways {
			if NetOf(m, p.Address).Address.Contains(g) {
				return g.String()
			}
		}
		return ""
	})
}

// valueFor returns the element of both that belongs to a node of the pair.
func valueFor[T any](p *Pair, both form.Both[T], node string) T {
	if node == p.Nodes.First {
		return both.First
	}
	return both.Second
}
