package service

import (
	"slices"
	"strings"

	"systole/crm/control/catalog"
	"systole/crm/setup/template"
	"systole/crm/setup/template/form"
)

// This file defines the variables of crm template service: the NAME=VALUE settings with which a user puts systemd
// units and their directories under the cluster. Each has a field in Values, and a [form.Variable] that binds it.
//
// A variable takes the first value that it finds:
//
//  1. the one on the command line, or else the one that was saved for the service
//  2. what Infer concludes from other variables
//  3. what Find detects on the machines; FoundBy is the origin that the user then sees
//  4. the answer to a prompt, which offers the guess of Suggest, unless Asked is form.Never
//  5. Default, or what Derive computes in its place. With form.Required, Default is only an example for the help.

// Values holds the variables of one service. The Meaning of each entry below explains its field.
type Values struct {
	template.Pair
	Exports []string
	Units   []string // as the owner has named them
	Dirs    []string
	Except  []string // patterns of paths that the units write, but that need not fail over
	From    string   // the machine whose data the service keeps
	Members []Member // the units that the cluster runs for Units

	Jobs     []string // the cron files and timers that follow the service
	JobFiles []string // the scripts and other files that they need

	// Only with exports.
	Clients       []string
	ExportOptions string

	SameSSH      bool
	AddressFirst bool
	Port         uint16 // 0 if none is known
	Check        template.Check
	MountOptions string // only on disks
}

const (
	exportsVariable = catalog.ExportsValue
	unitsVariable   = "units"
	dirsVariable    = catalog.DirsValue
	fromVariable    = "from"
	membersVariable = "members"
	clientsVariable = "clients"
)

// Variables returns all variables, in the order in which they get their values.
func (v *Values) Variables(c template.Cluster) []form.Variable {
	f := finder{v, c}
	return slices.Concat(v.subjectVariables(f), v.AddressVariables(c, form.ForNewMachine), v.serverVariables(f),
		v.jobVariables(f), v.storageVariables(c), v.Fencing.CrashVariables(c), v.FencingVariables(c, v.Workload))
}

var (
	directories = form.Or("none", form.List("directories", form.Directory))
	pattern     = form.Matching[string]("an absolute path or pattern",
		`^(/\.?[\w+@*?-][\w.+@*?-]*)+/?$`, "/var/lib/app")
	nodeName = form.Matching[string]("a node", `^\w[\w.-]*$`, "a")
	client   = form.Matching[string]("a network, an address or a host name", `^[\w*@:][\w.*:/-]*$`, "192.0.2.0/24")
)

// subjectVariables returns the variables that say what the service is. They decide what is inspected on the machines.
func (v *Values) subjectVariables(f finder) []form.Variable {
	return []form.Variable{{
		Name: template.NameVariable, Value: form.Bind(&v.Name, template.SiteName),
		Meaning: "what the cluster calls the service",
		Default: "app", Asked: form.Required, BeforeInspection: true,
	}, {
		Name: exportsVariable, Value: form.Bind(&v.Exports, directories),
		Meaning: "the directories to serve by NFS",
		Default: "none", Asked: form.Never, BeforeInspection: true, Update: form.Changeable,
	}, {
		Name: unitsVariable, Value: form.Bind(&v.Units, form.Or("none", form.List("units", form.Unit))),
		Meaning: "the service's systemd units, in the order in which they start",
		Default: "app", Asked: form.Required, BeforeInspection: true, Update: form.Changeable,
		Find: f.noUnits, FoundBy: "default",
	}, {
		Name: dirsVariable, Value: form.Bind(&v.Dirs, directories),
		Meaning: "the directories that fail over with the units",
		Default: "/var/lib/app", Asked: form.Required, BeforeInspection: true, Update: form.Changeable,
		Find: f.dirs, FoundBy: "detected: where such units keep their data", Suggest: f.suggestedDirs,
	}, {
		Name: "except", Value: form.Bind(&v.Except, form.Or("none", form.List("paths or patterns", pattern))),
		Meaning: "what the units write on each machine and need not take along, and the jobs that stay with their machine",
		Default: "none", Asked: form.Never, BeforeInspection: true, Update: form.Changeable,
	}}
}

// serverVariables returns the variables that say whose data is kept, and how clients are served.
func (v *Values) serverVariables(f finder) []form.Variable {
	withExports := form.Condition{Text: "exports", Holds: func() bool { return v.Exports != nil }}
	return []form.Variable{{
		Name: fromVariable, Value: form.Bind(&v.From, nodeName),
		Meaning: "the machine whose data the service keeps; " +
			"you must choose if the other machine has more than this one",
		Default: "{nodes.1}", Derive: func() string { return v.Nodes.First }, Asked: form.Required,
		Find: f.source, FoundBy: "detected: the other machine has no more data",
		Update: form.ForOneRun, DescribesMachines: true,
	}, {
		Name: membersVariable, Value: form.Bind(&v.Members, members),
		Default: "{units}", Derive: v.unitList, Asked: form.Never, Internal: true,
		Find: f.members, DependsOn: unitsVariable, DescribesMachines: true,
	}, {
		Name: clientsVariable, Value: form.Bind(&v.Clients, form.List("networks or hosts", client)),
		Meaning: "who may mount the exports",
		Default: "10.77.0.13", Asked: form.Required, When: withExports, Update: form.Changeable,
	}, {
		Name: "export-options", Value: form.Bind(&v.ExportOptions, form.MountOptions),
		Meaning: "the options of the exports, as in exports(5)",
		Default: "rw,sync,no_subtree_check", Asked: form.Never, When: withExports, Update: form.Changeable,
	}, {
		Name: "address-first", Value: form.Bind(&v.AddressFirst, form.YesOrNo),
		Meaning: "whether the address starts before the units, so that they can bind to it",
		Default: "no", Asked: form.Never, Update: form.Changeable,
	}, {
		Name: template.PortVariable, Value: form.Bind(&v.Port, form.Or("none", form.Port)),
		Meaning: "the port to which clients connect, and on which the last unit is checked",
		Default: "none", Asked: form.Never, Update: form.Changeable, DependsOn: unitsVariable,
		Infer: f.usualPort, Find: f.port,
	},
		v.Check.Variable(f.check, form.Changeable),
		v.sshVariable(f.c),
	}
}

func (v *Values) storageVariables(c template.Cluster) []form.Variable {
	return slices.Concat([]form.Variable{
		v.StorageVariable(c, template.AnySource, "where the directories are stored: a blank disk in each machine "+
			"(mirrored by DRBD), a blank disk that both share, or an NFS export"),
		{
			Name: "mount-options", Value: form.Bind(&v.MountOptions, form.MountOptions),
			Meaning: "ext4's mount options; add sync for a program that acknowledges writes without syncing them",
			Default: "noatime", Asked: form.Never, Update: form.Changeable,
			When: form.Condition{Text: "storage on disks", Holds: func() bool { return v.Storage.OnDisks() }},
		},
	}, v.MirrorVariables(c), []form.Variable{v.MinorVariable(c), v.NFSVariable(), v.UUIDVariable()})
}

func (v *Values) unitList() string {
	return form.ZeroAs("none", form.List("units", form.Unit)).Format(v.Units)
}

// Member is a unit that the cluster runs, after units= has been expanded.
type Member struct {
	Unit     string
	Umbrella string // the unit in units= that stands for it, as postgresql does for postgresql@17-main; may be empty
}

// String is UNIT, or UNIT/UMBRELLA.
func (m Member) String() string { return strings.TrimSuffix(m.Unit+"/"+m.Umbrella, "/") }

var (
	memberText = form.Matching[string]("a unit", `^\w[\w.@-]*(/\w[\w.@-]*)?$`, "app")
	memberList = form.List("units", form.Kind[Member]{Format: Member.String, Parse: func(s string) (Member, error) {
		text, err := memberText.Parse(s)
		unit, umbrella, _ := strings.Cut(text, "/")
		return Member{unit, umbrella}, err
	}})
	members = form.Or("none", memberList)
)
