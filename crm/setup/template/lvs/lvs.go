// Package lvs is the template of two LVS directors, for real servers that need not be members of the cluster.
package lvs

import (
	"cmp"
	"embed"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"systole/agents/ipvs/table"
	"systole/crm/control/catalog"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
)

//go:embed texts
var files embed.FS

var texts = template.NewTexts(files)

var Template = &template.Template{
	Name:  catalog.LVSTemplate,
	Short: "Two machines: LVS directors for real servers that need not be members of the cluster",
	Noun:  "site",
	Main:  []catalog.Resource{directors},
	New:   func() template.Values { return &Values{} },
}

// Values holds the variables of one site. The Meaning of each entry in Variables explains its field.
type Values struct {
	template.Pair
	Servers   []netip.Addr
	Port      uint16
	Forward   Forward
	Gateway   netip.Addr // only with [NAT]
	Check     template.Check
	Scheduler table.Scheduler
	// Beside is the clone of another site's directors on the same machines, or "". A kernel has only one sync daemon, and
	// a standby's turns all forwarding off. So this site is active where that one is, and has no daemon of its own.
	Beside string
}

type Forward string

const (
	Direct Forward = "dr"
	NAT    Forward = "masq"
	Tunnel Forward = "tun"
)

const directors catalog.Resource = "directors"

const (
	serversVariable   = "servers"
	schedulerVariable = "scheduler"
)

func (v *Values) Variables(c template.Cluster) []form.Variable {
	name := []form.Variable{{
		Name: template.NameVariable, Value: form.Bind(&v.Name, template.SiteName),
		Meaning: "a name that tells this load balancer from the cluster's other sites",
		Default: "none", Asked: form.Never, BeforeInspection: true,
	}}
	return slices.Concat(name, v.AddressVariables(c, form.Changeable), []form.Variable{{
		Name: template.CloneVariable, Value: form.Bind(&v.Beside, template.CloneKind),
		Default: "new", Asked: form.Never, Internal: true, Find: func() string { return v.findDirectors(c) },
	}, {
		Name: serversVariable, Value: form.Bind(&v.Servers, form.List("addresses", form.Exclusive(form.Address))),
		Meaning: "the real servers",
		Default: "10.77.0.13,10.77.0.14", Asked: form.Required, Update: form.Changeable,
	}, {
		Name: template.PortVariable, Value: form.Bind(&v.Port, form.Port),
		Meaning: "the port to which clients connect, and on which the real servers listen",
		Default: "80", Infer: template.UsualPort,
	}, {
		Name: "forward", Value: form.Bind(&v.Forward, form.OneOf(Direct, NAT, Tunnel)),
		Meaning: "how packets reach the real servers: by direct routing, NAT or a tunnel",
		Default: string(Direct), Asked: form.Required, DependsOn: serversVariable,
		Find: func() string { return v.CommonValue(c, v.detectForward) }, FoundBy: "detected: the real servers' network",
	}, {
		Name: "gateway", Value: form.Bind(&v.Gateway, form.Exclusive(form.Address)),
		Meaning: "the real servers' default gateway: a free address in their network; " +
			"this address moves with the virtual IP",
		Default: "10.78.0.254", Asked: form.Required,
		When: form.Condition{Text: "forward=masq", Holds: func() bool { return v.Forward == NAT }},
	}, {
		Name: template.CheckVariable, Value: form.Bind(&v.Check, checkKind),
		Meaning: `a page such as /health or https:/readyz, which must return status 200, or any other health check; ` +
			`"tcp" tests only the connection`,
		Default: "tcp", Asked: form.Never, Find: v.findPage, DependsOn: template.PortVariable, Update: form.Changeable,
	}, {
		Name: schedulerVariable, Value: form.Bind(&v.Scheduler, form.Scheduler),
		Meaning: "the scheduling algorithm that selects a real server",
		Default: "wlc", Asked: form.Never, Update: form.Changeable,
	}}, v.FencingVariables(c, v.Workload))
}

// detectForward chooses direct routing if all real servers are in the virtual IP's subnet, and NAT if they are in one
// other subnet of the director. Otherwise it returns "".
func (v *Values) detectForward(m inspect.Machine) string {
	serverNet := template.NetOf(m, v.Servers[0])
	elsewhere := func(server netip.Addr) bool { return template.NetOf(m, server) != serverNet }
	switch {
	case serverNet.Device == "" || slices.ContainsFunc(v.Servers, elsewhere):
		return ""
	case serverNet == template.NetOf(m, v.Address):
		return string(Direct)
	}
	return string(NAT)
}

// findDirectors returns the clone of another site whose directors run on this site's machines, or "".
func (v *Values) findDirectors(c template.Cluster) string {
	for _, other := range c.Sites(catalog.LVSTemplate) {
		values := c.ValuesOf(other)
		isFirst := values[template.CloneVariable] == "" && c.Has(other.ID(directors))
		if other != v.Names() && isFirst && v.sharesMachineWith(values[template.NodesVariable]) {
			return other.ID(directors)
		}
	}
	return ""
}

func (v *Values) sharesMachineWith(nodes string) bool {
	return len(template.Without(v.Nodes.List(), strings.Split(nodes, ","))) < len(v.Nodes.List())
}

// Syncs reports whether the standby keeps a copy of the connection table.
func (v *Values) Syncs() bool { return v.NIC != "" && v.Beside == "" }

// findPage detects the variable check: on port 80, the directors fetch the page "/". A refusal passes, as in a farm: the owner
// may have closed the site for the directors, and not for everybody.
func (v *Values) findPage() string {
	if v.Port == 80 {
		return "http path=/ status=200-499"
	}
	return ""
}

// Questions implements [template.Values]. A machine reports its networks without being asked.
func (v *Values) Questions(template.Cluster) inspect.Questions {
	return inspect.Questions{Modules: []string{v.schedulerModule()}}
}

func (v *Values) schedulerModule() string { return "ip_vs_" + string(v.Scheduler) }

func (v *Values) Workload() template.Workload { return template.StatelessWorkload }

func (v *Values) Design() (template.Design, error) {
	d := template.Design{Configuration: texts.Render("lvs-pair.crm", v), Afterwards: texts.Render("lvs-pair.txt", v)}
	d.SuccessMessage = "The site answers at " + v.Address.String()
	d.Modules = []string{"ip_vs"}
	d.Directors = template.Directors{Nodes: v.Nodes.List(), Sync: v.Syncs()}
	if v.Beside != "" {
		d.ExistingResources = texts.Render("assumed.crm", v)
	}
	service := inspect.VirtualService{Address: netip.AddrPortFrom(v.Address, v.Port)}
	for _, server := range v.Servers {
		at := netip.AddrPortFrom(server, v.Port)
		d.Trials = append(d.Trials, template.Trial{Check: v.Checked(), At: at})
		if v.Forward == NAT {
			service.Masqueraded = append(service.Masqueraded, at)
		}
	}
	for _, protocol := range v.Protocols() {
		service.Protocol = protocol
		d.ClientPorts = append(d.ClientPorts, template.ClientPort(fmt.Sprint(v.Port, "/", service.Protocol)))
		d.Directors.Services = append(d.Directors.Services, service)
	}
	if v.Forward == NAT {
		d.Addresses = []netip.Addr{v.Gateway}
	}
	return d, nil
}

// Plan implements [template.Values].
func (v *Values) Plan(p *template.Planner) {
	p.CheckCluster()
	v.checkOtherDirectors(p)
	p.PrepareMachines(nil)
}

// checkOtherDirectors refuses machines that are directors already, unless both are, for one site of this template.
func (v *Values) checkOtherDirectors(p *template.Planner) {
	for _, other := range p.Cluster.Sites(catalog.LVSTemplate) {
		nodes := p.Cluster.ValuesOf(other)[template.NodesVariable]
		isSamePair := slices.Equal(template.Union(strings.Split(nodes, ",")), template.Union(v.Nodes.List()))
		if other.ID(directors) == v.Beside && !isSamePair && !p.Loaded && !p.Lost {
			p.Refuse("nodes: %s has its directors on %s; specify these two machines, or two others", other.Key(), nodes)
		}
	}
	farm := p.Cluster.ValuesOf(catalog.Lamp)
	farmDirectors := cmp.Or(farm["directors"], farm[template.NodesVariable])
	if farmDirectors == "none" {
		farmDirectors = farm[template.NodesVariable]
	}
	if p.Cluster.Has(catalog.Lamp.ID(catalog.ShareIP)) && v.sharesMachineWith(farmDirectors) && !p.Loaded {
		p.Refuse("nodes: the farm has its directors on %s; specify two other machines", farmDirectors)
	}
}
