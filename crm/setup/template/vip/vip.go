// Package vip is the template of one virtual IP in front of a systemd unit, or of a server that the cluster does not
// run. It copies no data.
package vip

import (
	"embed"
	"fmt"
	"net/netip"
	"slices"

	"systole/agents/support/check"
	"systole/crm/control/catalog"
	"systole/crm/control/risk"
	"systole/crm/readiness"
	"systole/crm/service/inspect"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
)

//go:embed texts
var files embed.FS

var texts = template.NewTexts(files)

var Template = &template.Template{
	Name:  catalog.VIPTemplate,
	Short: "Any number of machines: one virtual IP in front of a systemd unit, a container or a primary; copies no data",
	Noun:  "site",
	Main:  []catalog.Resource{catalog.Server},
	New:   func() template.Values { return &Values{} },

	AnyNumber: true,
}

// Values holds the variables of one site. The Meaning of each entry in Variables explains its field.
type Values struct {
	template.Pair
	// Unit is empty if the cluster does not run the server.
	Unit string
	Runs Runs
	// Clone is the ID of another site's clone that already runs the unit, or "".
	Clone string
	Port  uint16
	Check template.Check
	// Follow applies only if Unit is empty.
	Follow Follow
	Claim  Claim

	AcceptsSeparateData bool
}

// Runs says where the unit runs.
type Runs string

// With OnBoth, the unit runs on all machines. With Once, it runs only on the machine that has the virtual IP.
const (
	OnBoth Runs = "both"
	Once   Runs = "once"
)

const (
	unitVariable   = "service"
	followVariable = "follow"
)

func (v *Values) Variables(c template.Cluster) []form.Variable {
	name := []form.Variable{{
		Name: template.NameVariable, Value: form.Bind(&v.Name, template.SiteName),
		Meaning: "a name that tells this virtual IP from the cluster's other sites",
		Default: "none", Asked: form.Never, BeforeInspection: true,
	}}
	f := finder{v, c}
	withUnit := form.Condition{Text: "a unit as service", Holds: func() bool { return v.Unit != "" }}
	return slices.Concat(name, v.AddressVariables(c, form.Changeable), []form.Variable{{
		Name: unitVariable, Value: form.Bind(&v.Unit, form.Or("none", form.Unit)),
		Meaning: `the systemd unit that serves clients on the virtual IP; with "none", the cluster starts and stops ` +
			`no server, and the check decides where the virtual IP may be`,
		Default: "nginx", Asked: form.Required,
		Find: f.unit, FoundBy: "detected: the only web server here; for a container, use none",
	}, {
		Name: "runs", Value: form.Bind(&v.Runs, form.OneOf(OnBoth, Once)),
		Meaning: `where the unit runs: "both" runs it on all machines, so that only the virtual IP moves; ` +
			`"once" runs it only on the machine that has the virtual IP`,
		Default: string(OnBoth), Asked: form.Never, When: withUnit,
	}, {
		Name: template.CloneVariable, Value: form.Bind(&v.Clone, template.CloneKind),
		Default: "new", Asked: form.Never, Internal: true, Find: f.clone, DependsOn: unitVariable,
	}, {
		Name: template.PortVariable, Value: form.Bind(&v.Port, form.Port),
		Meaning: "the port to which clients connect; the check asks it too, unless it has a port of its own",
		Default: "80", Asked: form.Never, Infer: f.inferPort, Find: f.port,
		DependsOn: unitVariable, Update: form.Changeable,
	},
		v.Check.Variable(f.check, form.Changeable),
		{
			Name: followVariable, Value: form.Bind(&v.Follow, form.OneOf(AnyServer, Primary)),
			Meaning: `"primary" if the check passes on only one machine by design; ` +
				`that is the default for Patroni's pages, such as /primary`,
			Default: string(AnyServer), Derive: f.follow, Asked: form.Never, DependsOn: template.CheckVariable,
			Update: form.Changeable,
			When:   form.Condition{Text: "service=none", Holds: func() bool { return v.Unit == "" }},
		},
		v.Claim.Variable(),
		{
			Name: risk.AcceptSeparate, Value: form.Bind(&v.AcceptsSeparateData, form.YesOrNo),
			Meaning: `"yes" if the unit is a database that replicates its data by itself, or whose copies may differ`,
			Default: "no", Asked: form.Never, When: withUnit, Update: form.Changeable,
		},
	}, v.FencingVariables(c, v.Workload))
}

func (v *Values) Workload() template.Workload {
	if v.Runs == Once {
		return template.SingleInstanceWorkload
	}
	return template.StatelessWorkload
}

// Checked returns the health check, with auto resolved.
func (v *Values) Checked() template.Check {
	if v.Unit == "" && v.Check == template.AutoCheck {
		return template.AliveCheck
	}
	return v.Check.ForUnit(v.Unit)
}

// AddressMeta returns the meta attribute client-ports for the virtual IP resource. It returns "" if the port is the default, 80,
// or if the health check already names the port.
func (v *Values) AddressMeta() string {
	spec := v.Checked().Spec()
	if v.Port == httpPort || spec.AsksTarget() && spec.Kind != check.Ping {
		return ""
	}
	return fmt.Sprintf(" %s=%d", readiness.ClientPorts, v.Port)
}

// clientPorts returns the ports to open, or nil if the port is only the default and no check confirms it.
func (v *Values) clientPorts() []template.ClientPort {
	if v.Port == httpPort && !v.Checked().Spec().AsksTarget() {
		return nil
	}
	return template.ClientPorts(v.Port, v.Check)
}

func (v *Values) pagesQuestion(units ...string) inspect.PagesQuestion {
	return inspect.PagesQuestion{
		Nodes: v.Nodes.List(), At: netip.AddrPortFrom(v.Address, v.Port), Check: string(v.Checked()),
		HasOnlyThatPort: v.AddressMeta() != "", Units: units,
	}
}

// configuration renders the crm script. meta has extra meta attributes for the unit, each after a space.
func (v *Values) configuration(meta string) string {
	return texts.Render("vip.crm", struct {
		*Values
		Meta string
	}{v, meta})
}

func (v *Values) Design() (template.Design, error) {
	if v.Unit == "" {
		return v.unmanagedDesign()
	}
	d := template.Design{
		Configuration:  v.configuration(""),
		SuccessMessage: v.Unit + " answers at " + v.Address.String(),
		Caveat: "This template copies no data: whatever " + v.Unit +
			" stores on one machine is missing on the other after a failover.",
		IsMisreadByOldReleases: len(v.Nodes.List()) != 2,
	}
	d.Programs = v.Claim.programs()
	d.ClientPorts = v.clientPorts()
	d.Pages = v.pagesQuestion(template.UnitName(v.Unit))
	if v.Clone == "" {
		d.Units = []string{v.Unit}
		d.Disabled = []string{v.Unit}
		d.Trials = template.Trial{Check: v.Checked(), At: netip.AddrPortFrom(v.Address, v.Port), Unit: v.Unit}.IfChecked()
	} else {
		d.ExistingResources = texts.Render("assumed.crm", v)
	}
	if v.Clone == "" && risk.IsDatabase(v.Unit) {
		v.requireAcceptance(&d)
	}
	return d, nil
}

// requireAcceptance makes a design depend on the owner's word that each machine may have its own database.
func (v *Values) requireAcceptance(d *template.Design) {
	if v.AcceptsSeparateData {
		d.Configuration = v.configuration(" " + risk.AcceptSeparate + "=true")
		return
	}
	d.Acceptance = template.Acceptance{
		Question: fmt.Sprintf("Each machine has its own database, so %s.\n"+
			"Does %s replicate its data by itself, or may the databases differ", consequence, v.Unit),
		Refusal:  separateDataRefusal(v.Unit),
		Variable: risk.AcceptSeparate,
	}
}

const consequence = "after a failover, clients would not see what they wrote before"

func separateDataRefusal(database string) string {
	return fmt.Sprintf("%s has separate data on each machine, so %s; to fail over with the data, use crm template "+
		"service; if the database replicates itself, specify %s=yes", database, consequence, risk.AcceptSeparate)
}

// databaseLaunchers are programs that start a database server as their child.
var databaseLaunchers = []string{"mysqld_safe", "mariadbd-safe", "mysqld_multi", "mariadbd-multi", "pg_ctl", "pg_ctlcluster"}

// checkProgram refuses a database under a unit name that does not reveal it. [Values.Design] knows only the name.
func (v *Values) checkProgram(p *template.Planner) {
	if v.Clone != "" || v.AcceptsSeparateData || risk.IsDatabase(v.Unit) {
		return
	}
	for _, m := range p.Cluster.Machines {
		for _, service := range m.Services[template.UnitName(v.Unit)] {
			for _, program := range service.Programs {
				if risk.IsDatabase(program) || slices.Contains(databaseLaunchers, program) {
					p.Refuse("%s", separateDataRefusal(v.Unit+", which runs "+program+","))
					return
				}
			}
		}
	}
}

// Plan implements [template.Values].
func (v *Values) Plan(p *template.Planner) {
	if !p.Loaded {
		v.Claim.check(p)
		v.checkProgram(p)
	}
	p.CheckCluster()
	p.PrepareMachines(nil)
}

func (v *Values) Warnings(template.Cluster) []string {
	warnings := v.Claim.warnings(v.Names().ID(catalog.VIP))
	if v.FollowsPrimary() && v.Port == patroniPort {
		warnings = append(warnings, fmt.Sprintf(`port=%d is Patroni's API, so nothing tests whether clients reach the database; `+
			`specify port=5432 check="%s port=%[1]d"`, v.Port, v.Check))
	}
	return warnings
}
