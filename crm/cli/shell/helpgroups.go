package shell

import (
	"slices"
	"strings"
)

// This file groups the commands in the help of a level under headings.

// helpGroup is a heading in the help, with the comma-separated names of its commands in the order of typical use.
type helpGroup struct{ title, names string }

// helpGroups holds the groups of the levels that are too long for one list, by the level's path.
var helpGroups = map[string][]helpGroup{
	"": {
		{"Set up", "cluster, template, configure, alert, console"},
		{"Look", "health, status, monitor, explain, history events, history, verify, analyze, simulate, ra, report"},
		{"Operate", "resource, node, maintenance, site, database, lvs"},
		{"Migrate", "import"},
	},
	"cluster": {
		{"Set up", "init, token, join, form, fencing, link"},
		{"Look", "status, diff, timing"},
		{"Operate", "drill, copy, start, stop, restart, enable, disable, backup, rotate-keys"},
		{"Repair or take apart", "restore, recover, address, remove, leave"},
	},
	"resource": {
		{"Look", "status, locate, operations, failcount, constraints, scores"},
		{"Operate", "start, stop, restart, reload, move, ban, clear, promote, demote"},
		{"Repair", "cleanup, refresh, maintenance, unmanage, manage, trace, untrace"},
		{"Change settings", "param, meta, secret, utilization"},
	},
	"configure": {
		{"Look", "show, get-property, verify, simulate, diff, history"},
		{"Edit", "edit, set, modgroup, default-timeouts, rename, delete, load, save, commit, refresh, rollback"},
		{"Define resources", "primitive, monitor, group, clone, ms, bundle, rsc_template, tag"},
		{"Define constraints", "location, colocation, order, rsc_ticket"},
		{"Define settings", "property, rsc_defaults, op_defaults, node, fencing_topology, alert, role, acl_target, acl_group"},
	},
	"template": {
		{"Set up two machines", "vip, service, lamp-pair, lvs-pair"},
		{"Look", "list, show"},
	},
}

// helpSection is a helpGroup whose names have been resolved to commands.
type helpSection struct {
	title    string
	commands []*Command
}

// helpSections returns each public command of a level once. Commands that are in no group come last.
func (c *Command) helpSections() []helpSection {
	var all []helpSection
	rest, restTitle := c.public(), "Commands"
	for _, group := range helpGroups[strings.Join(c.path(), " ")] {
		section := helpSection{title: group.title}
		for name := range strings.SplitSeq(group.names, ", ") {
			i := slices.IndexFunc(rest, func(s *Command) bool { return s.Name == name })
			section.commands = append(section.commands, rest[i])
			rest = slices.Delete(rest, i, i+1)
		}
		all = append(all, section)
		restTitle = "Other commands"
	}
	if len(rest) > 0 {
		all = append(all, helpSection{restTitle, rest})
	}
	return all
}

// public returns the subcommands that are not Internal.
func (c *Command) public() []*Command {
	return slices.DeleteFunc(slices.Clone(c.Sub), func(s *Command) bool { return s.Internal })
}
