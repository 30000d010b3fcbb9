package tools

import (
	"strings"
	"time"

	"github.com/spf13/pflag"

	"systole/crm/admin/source"
	"systole/crm/api/exit"
	"systole/crm/cli/tools/cmdline"
)

// resourceCall holds the options of crm_resource, which [CrmResource] describes. Its commands are in the files
// resource_*.go.
type resourceCall struct {
	resource, node         string
	meta, utilization      bool
	set, nvpair, value     string
	recursive              bool
	operation, interval    string
	lifetime               string
	promoted, expired      bool
	typ                    string
	timeout                time.Duration
	quiet, force           bool
	class, provider, agent string
	overrides              map[string]string // parameters that take the place of configured ones
}

// These lists of options are accepted by several commands.
const (
	attributeOptions = "resource node meta utilization set-name nvpair"
	moveOptions      = "resource node lifetime promoted"
	agentOptions     = "resource timeout"
)

// These options narrow a change. Commands that cannot honour them refuse them: ignoring them would change more than was asked.
const (
	agentSelectors   = "class provider agent"
	narrowingOptions = "node meta utilization set-name nvpair operation interval lifetime promoted expired"
)

var resourceCommands = []cmdline.Command{
	{Name: "list", Short: "L", Help: "list resources with their state", Takes: "resource", ReadOnly: true},
	{Name: "list-raw", Short: "l", Help: "list the ids of all primitives, including each clone instance", ReadOnly: true},
	{
		Name: "list-operations", Short: "O", Help: "list the operations since each resource last started or stopped",
		Takes: "resource node", ReadOnly: true,
	},
	{Name: "list-all-operations", Short: "o", Help: "list all operations", Takes: "resource node", ReadOnly: true},
	{Name: "list-options", Help: "list the options of this `type`: fencing or primitive", Takes: "all", ReadOnly: true},
	{Name: "list-standards", Help: "list the agent classes", ReadOnly: true},
	{Name: "list-ocf-providers", Help: "list the providers of OCF agents", ReadOnly: true},
	{Name: "list-agents", Help: "list the agents of a `class[:provider]`", ReadOnly: true},
	{Name: "list-ocf-alternatives", Help: "list the providers that have an OCF `agent`", ReadOnly: true},
	{Name: "show-metadata", Help: "print the metadata of `class[:provider]:agent`", ReadOnly: true},
	{Name: "query-xml", Short: "q", Help: "print the resource's XML with its template expanded", Takes: "resource", ReadOnly: true},
	{Name: "query-xml-raw", Short: "w", Help: "print the resource's XML as configured", Takes: "resource", ReadOnly: true},
	{Name: "get-parameter", Short: "g", Help: "print a `parameter`", Takes: attributeOptions, ReadOnly: true},
	{Name: "get-property", Short: "G", Help: "print an `attribute` of the resource's XML element", Takes: "resource", ReadOnly: true},
	{
		Name: "set-property", Short: "S", Help: "set an `attribute` of the resource's XML element (requires -t and -v)",
		Takes: "resource parameter-value", Refuses: narrowingOptions,
	},
	{Name: "locate", Short: "W", Help: "print where the resource is active", Takes: "resource node", ReadOnly: true},
	{Name: "constraints", Short: "a", Help: "print the constraints on the resource", Takes: "resource recursive", ReadOnly: true},
	{
		Name: "stack", Short: "A", Help: "print the constraints on the resource and on the resources colocated with it",
		Takes: "resource recursive", ReadOnly: true,
	},
	{Name: "why", Short: "Y", Help: "explain why resources are not running", Takes: "resource node", ReadOnly: true},
	{
		Name: "validate", Help: "ask the agent to validate the configuration, optionally at this check `level`",
		NoOptValue: "0", Takes: agentOptions + " class provider agent option", Assignments: true, ReadOnly: true,
	},
	{Name: "cleanup", Short: "C", Help: "clear failures", Takes: "resource node operation interval", Refuses: agentSelectors + " promoted expired"},
	{
		Name: "refresh", Short: "R", Help: "clear all history and probe again",
		Takes: "resource node", Refuses: agentSelectors + " promoted expired operation interval",
	},
	{
		Name: "set-parameter", Short: "p", Help: "set a `parameter`, with -v",
		Takes: attributeOptions + " parameter-value recursive", Refuses: "lifetime promoted operation interval",
	},
	{Name: "delete-parameter", Short: "d", Help: "delete a `parameter`", Takes: attributeOptions, Refuses: "lifetime promoted operation interval"},
	{Name: "move", Short: "M", Help: "move the resource to another node", Takes: moveOptions},
	{Name: "ban", Short: "B", Help: "ban the resource from a node", Takes: moveOptions},
	{Name: "clear", Short: "U", Help: "remove the constraints created by --move and --ban", Takes: "resource node promoted expired"},
	{Name: "delete", Short: "D", Help: "delete the resource, with -t", Takes: "resource", Refuses: narrowingOptions},
	{Name: "fail", Short: "F", Help: "tell the cluster that the resource has failed", Takes: "resource node"},
	{Name: "restart", Help: "restart the resource; with -N, only on that node", Takes: "resource node timeout", Refuses: "promoted"},
	{Name: "wait", Help: "wait until the cluster is idle", Takes: "timeout resource node", ReadOnly: true},
	{Name: "digests", Help: "print the parameter digests", Takes: "resource node", Assignments: true, ReadOnly: true},
	{Name: "force-demote", Help: "demote the resource on this node, bypassing the cluster", Takes: agentOptions + " node", Assignments: true},
	{Name: "force-stop", Help: "stop the resource on this node, bypassing the cluster", Takes: agentOptions + " node", Assignments: true},
	{Name: "force-start", Help: "start the resource on this node, bypassing the cluster", Takes: agentOptions + " node", Assignments: true},
	{Name: "force-promote", Help: "promote the resource on this node, bypassing the cluster", Takes: agentOptions + " node", Assignments: true},
	{
		Name: "force-check", Help: "check the resource on this node, optionally at this check `level`",
		NoOptValue: "0", Takes: agentOptions, Assignments: true, ReadOnly: true,
	},
}

// CrmResource is the program crm_resource, which queries and manages resources.
var CrmResource = cmdline.Tool{
	Name:  "crm_resource",
	About: "query and manage cluster resources",
	Notes: "\nWith --validate, --digests and --force-ACTION, NAME=VALUE arguments override the configured parameters.\n" +
		"\nExample: keep a resource off a node for five minutes\n  crm_resource --resource web --ban --node a --lifetime PT5M\n",
	OptionalValue: []string{"--force-check", "--validate"},
	Commands:      resourceCommands,
	Default:       "list",
	GlobalOptions: "quiet force xml-file resource-type", // scripts from Heartbeat 2 give the type with every command
	Exclusive:     []string{"meta utilization", "resource class", "resource provider", "resource agent"},
	Narrowing:     "resource node",
	Flags: func(fs *pflag.FlagSet) cmdline.Work {
		a := &resourceCall{}
		fs.StringVarP(&a.resource, "resource", "r", "", "resource to act on")
		fs.StringVarP(&a.node, "node", "N", "", "node to act on")
		fs.BoolVarP(&a.meta, "meta", "m", false, "act on a meta attribute")
		fs.BoolVarP(&a.utilization, "utilization", "z", false, "act on a utilization attribute")
		fs.StringVarP(&a.value, "parameter-value", "v", "", "value to set")
		fs.StringVarP(&a.set, "set-name", "s", "", "id of the attribute set")
		fs.StringVarP(&a.nvpair, "nvpair", "i", "", "id of the nvpair")
		fs.BoolVar(&a.recursive, "recursive", false, "also apply to colocated resources")
		fs.StringVarP(&a.operation, "operation", "n", "", "with --cleanup: clear only the failures of this operation")
		fs.StringVarP(&a.interval, "interval", "I", "", "with --cleanup: clear only the failures of the operation with this interval")
		fs.StringVarP(&a.lifetime, "lifetime", "u", "", "how long the constraint lasts (ISO 8601 duration)")
		fs.BoolVar(&a.promoted, "promoted", false, "with --move, --ban or --clear: apply only to the promoted role")
		fs.BoolVarP(&a.expired, "expired", "e", false, "with --clear: remove only expired constraints")
		fs.StringVarP(&a.typ, "resource-type", "t", "", "XML tag of the resource to delete, such as primitive")
		timeout := fs.StringP("timeout", "T", "", "maximum time to wait")
		fs.StringVar(&a.class, "class", "", "class of the agent to validate")
		fs.StringVar(&a.provider, "provider", "", "provider of the agent to validate")
		fs.StringVar(&a.agent, "agent", "", "type of the agent to validate")
		options := fs.StringArray("option", nil, "a parameter `NAME=VALUE` to validate")
		fs.BoolVarP(&a.quiet, "quiet", "Q", false, "print less output")
		fs.BoolVarP(&a.force, "force", "f", false, "override safety checks, and act on the named resource itself instead of its whole group or clone")
		file := fs.StringP("xml-file", "x", "", "work on the CIB in `file`")
		cmdline.Alias(fs, "master", "", "promoted")
		cmdline.Alias(fs, "host-uname", "H", "node")
		cmdline.Alias(fs, "list-cts", "c", "list-raw")
		cmdline.Hide(fs, "get-property", "set-property", "xml-file")
		fs.SetNormalizeFunc(longAliases(map[string]string{
			"migrate": "move", "un-move": "clear", "un-migrate": "clear", "unmove": "clear", "reprobe": "refresh", "host": "node", "force-monitor": "force-check", "resource-id": "resource",
		}))
		defineAllFlag(fs)
		return onCluster(func(p *program, words []string) (err error) {
			if *file != "" {
				p.src = source.At(source.Place{Kind: source.File, Path: *file}, p.Getenv)
			}
			if a.timeout, err = parseDuration(*timeout); err != nil {
				return err
			}
			if a.overrides, err = parseAssignments(append(*options, words...)); err != nil {
				return err
			}
			return a.run(p, p.Command, p.Value)
		})
	},
}.Run

// needsResource is the set of commands that require --resource.
var needsResource = map[string]bool{
	"query-xml": true, "query-xml-raw": true, "get-parameter": true, "locate": true, "constraints": true, "stack": true,
	"get-property": true, "set-property": true, "set-parameter": true, "delete-parameter": true, "move": true, "ban": true, "clear": true, "delete": true, "fail": true,
	"restart": true, "digests": true, "force-demote": true, "force-stop": true, "force-start": true, "force-promote": true, "force-check": true,
}

func (a *resourceCall) run(p *program, command, param string) error {
	if needsResource[command] && a.resource == "" && !(command == "clear" && a.expired) {
		return exit.Errorf(exit.Usage, "specify the resource with -r")
	}
	if param == "" && strings.HasSuffix(command, "-parameter") {
		return exit.Errorf(exit.Usage, "specify the parameter name after --%s", command)
	}
	if a.node != "" && command != "wait" {
		_, state, err := p.state()
		if err != nil {
			return err
		}
		a.node = state.Spelling(a.node)
		if _, ok := state.Node(a.node); !ok {
			return exit.Errorf(exit.NoSuch, textNoNode, a.node)
		}
	}
	switch command {
	case "list":
		return a.list(p)
	case "list-raw":
		return a.listRaw(p)
	case "list-operations", "list-all-operations":
		return a.operations(p, command == "list-all-operations")
	case "list-options":
		return listResourceOptions(p)
	case "list-standards", "list-ocf-providers", "list-agents", "list-ocf-alternatives", "show-metadata":
		return a.agents(p, command, param)
	case "query-xml", "query-xml-raw":
		return a.queryXML(p, command == "query-xml")
	case "get-parameter":
		return a.getParameter(p, param)
	case "get-property":
		return a.getProperty(p, param)
	case "set-parameter":
		return a.setParameter(p, param)
	case "set-property":
		return a.setProperty(p, param)
	case "delete-parameter":
		return a.deleteParameter(p, param)
	case "locate":
		return a.locate(p)
	case "constraints", "stack":
		return a.constraints(p, command == "stack" || a.recursive)
	case "why":
		return a.why(p)
	case "cleanup":
		return a.cleanup(p, false)
	case "refresh":
		return a.cleanup(p, true)
	case "move", "ban":
		return a.relocate(p, command)
	case "clear":
		return a.clear(p)
	case "delete":
		return a.remove(p)
	case "fail":
		return a.fail(p)
	case "restart":
		return a.restart(p)
	case "wait":
		return a.wait(p)
	case "digests":
		return a.digests(p)
	case "force-check":
		return a.forceAction(p, "check", param)
	case "validate":
		return a.validate(p, param)
	}
	if err := a.requireLocalNode(p); err != nil {
		return err
	}
	return a.forceAction(p, strings.TrimPrefix(command, "force-"), "")
}

// requireLocalNode refuses a --node other than the local one, for a command that always acts here.
func (a *resourceCall) requireLocalNode(p *program) error {
	if a.node == "" {
		return nil
	}
	here, err := p.node("")
	if err != nil {
		return err
	}
	if a.node != here {
		return exit.Errorf(exit.Usage, "--%s acts only on the local node, so nothing was done; run the command on %s", p.Command, a.node)
	}
	return nil
}
