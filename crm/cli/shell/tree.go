package shell

import (
	"context"

	"systole/crm/admin/goal"

	"github.com/spf13/pflag"
)

// This file declares the shell's own commands, with their help texts. Each entry names the function that implements it.

// Levels holds the subcommands that other packages declare, for [Tree]. Tree appends "ticket" to Site.
type Levels struct {
	Cluster, Template, Site, LVS []*Command
}

// Tree returns the root of crm's commands: the shell's own and those given, which must not be in another tree.
func Tree(levels Levels) *Command {
	root := &Command{
		Name: "crm",
		Long: "crm displays and manages a cluster's resources, nodes and configuration.",
		Sub: []*Command{
			{Name: "status", Aliases: []string{"st"}, Args: "[full|bynode|inactive|ops|timing|failcounts|tickets|detail|brief|simple|xml…]", Short: "Show the state of the cluster", Max: -1, Raw: true, Shows: ShowsSeparately(showStatus, statusBoard),
				Complete: Words("full", "bynode", "inactive", "ops", "timing", "failcounts", "tickets", "detail", "brief", "simple", "xml", "noheaders")},
			{Name: "monitor", Short: "Watch and control the cluster in a live view", Run: runMonitor,
				Long: "The screen shows problems, nodes, resources, pending actions, load balancing and recent events. Press ? for a list of keys. If you press a key that changes anything in the cluster, the screen first shows what will happen and asks for confirmation."},
			{Name: "health", Args: "[--check]", Short: "Report problems, their causes and how to fix them",
				Flags: healthFlags, Shows: Shows(clusterHealth, printHealth),
				Long: "The exit status follows the Nagios plugin convention: 0 if there are no problems, 1 for a warning, 2 if a service is down or systoled does not answer, and 3 if the state cannot be read or --check does not finish."},
			{Name: "verify", Args: "[scores]", Short: "Check the cluster's configuration", Max: 1, Shows: ShowsSeparately(verifyCluster, verifyFindings)},
			{Name: "explain", Args: "RESOURCE [NODE] [--file FILE|--input FILE|--transition N]", Short: "Explain why a resource runs where it does, and which commands would change its placement", Min: 1, Max: 2, Flags: explainFlags, Shows: Shows(explainResource, printValue), Complete: ByPosition(Resources, Nodes),
				Long:    "Each suggested command is first checked in a scheduler simulation. The commands are only printed, so nothing in the cluster is changed.",
				Example: "crm explain vip\ncrm explain vip b\ncrm explain vip --input /tmp/input.xml.gz"},
			{Name: "analyze", Short: "Analyze the effect of possible failures", Sub: []*Command{
				{Name: "failures", Args: "[--depth 2] [--except RESOURCE,…] [--file FILE]", Short: "Show which resources would stop, move or be left unprotected if a node or resource failed", Flags: analyzeFlags, Shows: Shows(analyzeFailures, printValue),
					Long: "The command simulates the loss of each node, and the permanent failure of each resource on its node. With --depth 2, it also simulates the loss of each pair of nodes. A resource is unprotected if losing one more node would stop it. " +
						"Quorum requires more than half of the configured nodes. The exit status is 0 if nothing stops in any scenario and 113 otherwise, so the command can be used as an automated check. " +
						"There is one exception: a fence device does not count as stopped if the only node left to run it is also the device's only target. A node never fences itself, so it does not need the device.",
					Example: "crm analyze failures --file cib.xml --except backup"},
			}},
			{Name: "simulate", Args: "[option…]", Short: "Show what the cluster would do now (accepts crm_simulate options)", Max: -1, Raw: true, Shows: ShowsSeparately(simulateLive, simulateAnswer), Example: "crm simulate -S -d a"},
			{Name: "history", Short: "List configuration changes, newest first", Shows: Shows(configureHistory, printHistory), Complete: Words("events")},
			{Name: "history events", Args: "[--around TIME|--since TIME] [--node NODE] [--resource RESOURCE]", Short: "Show what happened on all nodes of the cluster, and why", Flags: eventFlags, Shows: Shows(historyEvents, printEvents),
				Long:    "Prints one line per event, in chronological order; ! marks events that need attention. If no time is given, the last 50 events are shown. You can run this command on any node, because all nodes have the same events.",
				Example: "crm history events --around 3:00\ncrm history events --since \"yesterday 18:00\" --resource vip"},
			{Name: "report", Args: "[-f TIME] [-t TIME] [DEST]", Short: "Collect diagnostic data from all nodes into an archive", Max: 1, Flags: reportFlags, Run: makeReport,
				Long:    "The archive contains a table of contents and, for each node that responds, the events, logs, configuration, scheduler inputs, versions and timings. The archive covers the last 24 hours unless a time is given. Secret values, the arguments of commands, the templates and headers of alerts, descriptions and comments are masked, and no keys are included. The suffix .tar.gz is added to DEST.",
				Example: "crm report -f \"yesterday 2:30\" -t \"yesterday 4:00\" /tmp/night"},
			{Name: "report __slave", Internal: true, Args: "[NAME=VALUE…]", Short: "Send this node's diagnostic data to crmsh (used by crmsh to collect a report)", Max: -1, Raw: true, Run: reportForCrmsh},
			{Name: "configure", Short: "Change the configuration", Sub: configureCommands()},
			{Name: "resource", Aliases: []string{"rsc"}, Short: "Start, stop, move and clean up resources", Sub: resourceCommands(),
				Long: "A tag, or a pattern such as 'web*', can be used in place of resource names, except with the commands move, ban, meta, param, utilization, secret and failcount."},
			{Name: "node", Short: "Put nodes in standby, bring them back, or fence them", Sub: nodeCommands()},
			{Name: "ra", Short: "Inspect resource agents", Sub: raCommands()},
			{Name: "alert", Short: "Test alerts", Sub: alertCommands()},
			{Name: "console", Short: "Manage web console accounts", Sub: consoleCommands()},
			{Name: "cluster", Short: "Form a cluster, set up fencing, and test a failover", Sub: levels.Cluster},
			{Name: "cib", Short: "Work on shadow copies of the CIB", Sub: cibCommands()},
			{Name: "import", Short: "Import a keepalived, ldirectord, ipvsadm, Piranha, Heartbeat or Pacemaker configuration", Sub: importCommands()},
			{Name: "template", Short: "Set up a service on two machines, or generate a configuration from a template", Sub: levels.Template},
			{Name: "site", Short: "Look after the web site of lamp-pair, or manage tickets for multi-site clusters", Sub: append(levels.Site,
				&Command{Name: "ticket", Args: "{grant|revoke|standby|activate|show|time|delete} TICKET", Short: "Manage a ticket", Min: 2, Max: 2, Shows: ShowsSeparately(siteTicket, ticketAnswer), Example: "crm -F site ticket grant ticketA"},
			)},
			{Name: "database", Short: "Look after a replicated MariaDB or MySQL database", Sub: databaseCommands()},
			{Name: "lvs", Short: "Manage load balancing", Sub: levels.LVS},
			{Name: "maintenance", Short: "Turn maintenance mode on or off", Sub: []*Command{
				{Name: "on", Args: "[RESOURCE…]", Short: "Put the whole cluster, or the named resources, into maintenance mode", Max: -1, Changes: true, Run: maintenance(true), Complete: Resources},
				{Name: "off", Args: "[RESOURCE…]", Short: "Take the whole cluster, or the named resources, out of maintenance mode", Max: -1, Changes: true, Run: maintenance(false), Complete: Resources},
			}},
			{Name: "options", Short: "Show or set preferences for this session", Sub: optionCommands()},
			{Name: "completion", Args: "bash|zsh|fish", Short: "Print a shell completion script for crm", Min: 1, Max: 1, Harmless: true, Run: completion, Complete: Words("bash", "zsh", "fish"),
				Example: "crm completion bash > /usr/share/bash-completion/completions/crm"},
			{Name: "generate", Internal: true, Args: "manual|markdown|bash|zsh|fish", Short: "Generate the manual page or a completion script", Min: 1, Max: 1, Harmless: true, Run: generate, Complete: Words("manual", "markdown", "bash", "zsh", "fish")},
			{Name: "complete", Internal: true, Args: "[word…]", Short: "List possible completions (used by completion scripts)", Max: -1, Raw: true, Harmless: true, Run: complete},
		},
	}
	return root.link()
}

func configureCommands() []*Command {
	return []*Command{
		objectCommand("node", "[ID:] NAME[:TYPE] [attributes…] [utilization…]", "Define a node and its attributes", "configure node a attributes site=north"),
		objectCommand("primitive", "ID AGENT|@TEMPLATE [params…] [meta…] [utilization…] [operations…] [op NAME…]", "Define a resource",
			"configure primitive vip ocf:systole:IPaddr2 params ip=192.0.2.10 op monitor interval=10s"),
		objectCommand("monitor", "RESOURCE[:ROLE] INTERVAL[:TIMEOUT]", "Add a monitor operation to a primitive", "configure monitor vip 10s:20s"),
		objectCommand("group", "ID RESOURCE… [meta…] [params…]", "Define a group: resources that start in order on the same node", "configure group web vip www"),
		objectCommand("clone", "ID RESOURCE [meta…] [params…]", "Define a clone: a resource that runs on several nodes", "configure clone cl-ping ping"),
		objectCommand("ms", "ID RESOURCE [meta…] [params…]", "Define a promotable clone (legacy syntax)", "configure ms cl-db db meta notify=true", "master"),
		objectCommand("bundle", "ID docker|podman image=… [network…] [storage…] [primitive ID] [meta…]", "Define a resource that runs in containers", "configure bundle httpd docker image=httpd:2.4 replicas=2"),
		objectCommand("rsc_template", "ID AGENT [params…] [meta…] [op…]", "Define a template for primitives", "configure rsc_template vm VirtualDomain op start timeout=90s"),
		objectCommand("location", "ID RESOURCE [role=] [resource-discovery=] SCORE: NODE | rule…", "Define which nodes a resource prefers or must avoid", "configure location web-here web 100: a"),
		objectCommand("colocation", "ID SCORE: {RESOURCE[:ROLE] OTHER-RESOURCE[:ROLE]|RESOURCE-SET…}", "Keep resources together or apart", "configure colocation web-with-db inf: web cl-db:Promoted", "collocation"),
		objectCommand("order", "ID [KIND:] {FIRST[:ACTION] THEN[:ACTION]|RESOURCE-SET…} [symmetrical=]", "Define the order in which resources start and stop", "configure order db-first Mandatory: cl-db:promote web:start"),
		objectCommand("rsc_ticket", "ID TICKET: RESOURCE[:ROLE]… [loss-policy=]", "Make resources depend on a ticket", "configure rsc_ticket t1 ticketA: web loss-policy=stop"),
		objectCommand("property", "[SET:] [rule…] NAME=VALUE…", "Set cluster properties", "configure property stonith-enabled=true"),
		objectCommand("rsc_defaults", "[SET:] [rule…] NAME=VALUE…", "Set defaults for resource meta attributes", "configure rsc_defaults resource-stickiness=100"),
		objectCommand("op_defaults", "[SET:] [rule…] NAME=VALUE…", "Set defaults for operations", "configure op_defaults timeout=30s"),
		objectCommand("fencing_topology", "[NODE:|attr:NAME=VALUE|pattern:REGEX] DEVICES…", "Define which fence devices to try, and in what order", "configure fencing_topology a: ipmi-a pdu1,pdu2"),
		objectCommand("tag", "ID RESOURCE…", "Define a tag: one name for several objects", "configure tag web-things vip www"),
		objectCommand("role", "ID {read|write|deny SPEC}…", "Define an access control role", "configure role viewer read cib"),
		objectCommand("acl_target", "USER ROLE…", "Assign roles to a user", "configure acl_target alice viewer"),
		objectCommand("acl_group", "GROUP ROLE…", "Assign roles to a group of users", "configure acl_group ops viewer"),
		objectCommand("user", "NAME RULES", "Define a user in the legacy ACL syntax (no longer supported)", ""),
		objectCommand("alert", "ID PATH [attributes…] [meta…] [select…] to RECIPIENT…", "Define an alert: pass events to a program, or to a built-in agent (mail, webhook, snmp or file)", "configure alert people mail to root@example.org"),
		{Name: "xml", Args: "XML", Short: "Define an object in XML", Max: -1, Raw: true, Changes: true, Run: define,
			Example: `configure xml '<rsc_order id="o" first="a" then="b" require-all="false"/>'`},

		{Name: "show", Args: "[xml] [@VERSION] [ID|GLOB|type:T|tag:T|related:X|changed|obscure:GLOB…]", Short: "Print the configuration, or parts of it", Max: -1, Raw: true, Shows: ShowsSeparately(configureShow, configureObjects), Complete: completeObjectIDs,
			Example: "configure show type:primitive\nconfigure show related:vip"},
		{Name: "edit", Args: "[xml] [ID|type:T|…]", Short: "Edit objects in a text editor", Max: -1, Raw: true, Changes: true, Run: configureEdit, Complete: completeObjectIDs},
		{Name: "filter", Args: "PROGRAM [xml] [ID|type:T|…]", Short: "Modify objects by piping them through a program", Min: 1, Max: -1, Raw: true, Changes: true, Run: configureFilter, Example: `configure filter "sed s/10s/20s/"`},
		{Name: "load", Args: "[xml] {update|replace|push} FILE", Short: "Load configuration from a file", Min: 1, Max: 3, Changes: true, Run: configureLoad, Complete: ByPosition(Words("update", "replace", "push", "xml")),
			Long:    "The update method adds and changes objects. The replace method replaces the whole configuration with the contents of FILE, but keeps the nodes. The push method works like replace, except that unchanged parts keep their IDs. FILE contains crm syntax or XML; use - for standard input.",
			Example: "configure load update site.crm"},
		{Name: "save", Args: "[xml] [ID|type:T|…] FILE", Short: "Write the configuration to a file", Min: 1, Max: -1, Raw: true, Harmless: true, Run: configureSave, Example: "configure save site.crm"},
		{Name: "delete", Aliases: []string{"remove", "rm"}, Args: "[--force] ID…", Short: "Delete objects and the constraints that refer to them", Min: 1, Max: -1, Changes: true, Flags: forceFlag, Run: configureDelete, Complete: completeObjectIDs},
		{Name: "rename", Args: "OLD NEW", Short: "Rename an object", Min: 2, Max: 2, Changes: true, Run: configureRename, Complete: ByPosition(completeObjectIDs, Words())},
		{Name: "set", Args: "ID.[OP.][INTERVAL.]NAME VALUE", Short: "Change the value of an existing parameter or attribute", Min: 2, Max: 2, Raw: true, Changes: true, Run: configureSet, Example: "configure set vip.ip 192.0.2.11"},
		{Name: "modgroup", Args: "GROUP {add ID [after|before ID]|remove ID}", Short: "Change the members of a group", Min: 3, Max: 5, Changes: true, Run: configureModgroup, Complete: ByPosition(Resources, Words("add", "remove"), Resources, Words("after", "before"), Resources)},
		{Name: "verify", Short: "Check the configuration, including uncommitted changes", Shows: ShowsSeparately(configureVerify, editedFindings)},
		{Name: "commit", Args: "[force]", Short: "Apply the pending changes to the cluster", Max: 2, Changes: true, Run: configureCommit, Complete: Words("force")},
		{Name: "diff", Args: "[VERSION [VERSION]]", Short: "Show uncommitted changes, or the differences between versions", Max: 2, Shows: Shows(configureDiff, printDifferences)},
		{Name: "history", Short: "List configuration changes, newest first", Shows: Shows(configureHistory, printHistory)},
		{Name: "rollback", Args: "VERSION", Short: "Revert to an earlier version of the configuration", Min: 1, Max: 1, Changes: true, Run: configureRollback},
		{Name: "refresh", Short: "Discard uncommitted changes and reload the configuration", Harmless: true, Run: configureRefresh},
		{Name: "erase", Args: "[nodes]", Short: "Delete everything except the nodes; \"erase nodes\" deletes only the nodes", Max: 1, Changes: true, Run: configureErase, Complete: Words("nodes")},
		{Name: "upgrade", Args: "[force]", Short: "Upgrade the CIB to the latest schema", Max: 1, Changes: true, Run: configureUpgrade},
		{Name: "schema", Args: "[NAME]", Short: "Print or set the schema", Max: 1, Harmless: true, Run: configureSchema},
		{Name: "get-property", Aliases: []string{"get_property"}, Args: "[-t] [NAME]", Short: "Print the value of a cluster property, or its default if it is not set", Max: 1, Shows: ShowsSeparately(printProperty, configureGetProperty),
			Flags: func(fs *pflag.FlagSet) {
				fs.BoolP("true", "t", false, "interpret the value as a boolean, and print true or false")
			}, Complete: Words()},
		{Name: "default-timeouts", Args: "RESOURCE…", Short: "Set operation timeouts to the values the agents recommend", Long: "Missing start and stop operations are added. So are promote and demote in a promotable clone, and any other operation, such as the probe, whose default timeout is too short.", Min: 1, Max: -1, Changes: true, Run: configureTimeouts, Complete: Resources},
		{Name: "simulate", Aliases: []string{"ptest"}, Args: "[nograph] [scores] [utilization] [actions]", Short: "Show what the cluster would do if the changes were committed", Max: -1, Shows: ShowsSeparately(configureSimulate, editedPlan), Complete: Words("scores", "utilization", "actions", "nograph")},
		{Name: "cib", Short: "Work on shadow copies of the CIB", Sub: cibCommands()},
		{Name: "ra", Short: "Inspect resource agents", Sub: raCommands()},
	}
}

func resourceCommands() []*Command {
	attribute := "RESOURCE {set NAME VALUE|delete NAME|show NAME}"
	setShow := ByPosition(Resources, Words("set", "delete", "show"), Words())
	return []*Command{
		{Name: "status", Aliases: []string{"list", "show"}, Args: "[RESOURCE…]", Short: "Show resources", Max: -1, Shows: ShowsSeparately(resourceStatus, resourceStates), Complete: Resources},
		{Name: "locate", Args: "[RESOURCE…]", Short: "Show where resources are running", Max: -1, Shows: ShowsSeparately(resourceLocate, resourceStates), Complete: Resources},
		{Name: "start", Args: "RESOURCE…", Short: "Start resources", Min: 1, Max: -1, Changes: true, Run: setRole("Started", goal.Started), Complete: Resources},
		{Name: "stop", Args: "RESOURCE…", Short: "Stop resources", Min: 1, Max: -1, Changes: true, Run: setRole("Stopped", goal.Stopped), Complete: Resources, Example: "crm -w resource stop web"},
		{Name: "restart", Args: "RESOURCE…", Short: "Restart resources", Min: 1, Max: -1, Run: resourceRestart, Complete: Resources},
		{Name: "reload", Args: "RESOURCE [NODE]", Short: "Have a running service read its configuration files again", Min: 1, Max: 2,
			Run: resourceReload, Complete: ByPosition(Resources, Nodes), Example: "crm resource reload web",
			Long: "Runs the agent's reload action wherever the resource is running, one instance at a time, and stops at the first error. " +
				"A refused reload does not count as a failure. Members of a group that have no reload action are skipped."},
		{Name: "promote", Args: "RESOURCE", Short: "Allow a promotable clone to be promoted", Min: 1, Max: 1, Changes: true, Run: setRole("Promoted", goal.Promoted), Complete: Resources},
		{Name: "demote", Args: "RESOURCE", Short: "Demote a promotable clone and keep it unpromoted", Min: 1, Max: 1, Changes: true, Run: setRole("Unpromoted", goal.Demoted), Complete: Resources},
		{Name: "move", Aliases: []string{"migrate"}, Args: "RESOURCE [NODE] [LIFETIME] [force]", Short: "Move a resource to a node, or off its current node", Min: 1, Max: 4, Changes: true, Flags: forceMoveFlag, Run: resourceMove, NeedsJob: followsMove, Complete: ByPosition(Resources, Nodes, Words("force")),
			Long: "Creates a location constraint that remains until you run crm resource clear, or until LIFETIME (such as PT5M) expires. " +
				"The nodes are checked first. --force skips that check; the word force and crm -F also ban the resource from its current node.", Example: "crm resource move web b PT10M"},
		{Name: "ban", Args: "RESOURCE [NODE] [LIFETIME]", Short: "Keep a resource off a node", Min: 1, Max: 4, Changes: true, Flags: forceMoveFlag, Run: resourceBan, NeedsJob: followsMove, Complete: ByPosition(Resources, Nodes)},
		{Name: "clear", Aliases: []string{"unmove", "unmigrate", "unban"}, Args: "RESOURCE [NODE]", Short: "Remove the constraints created by move and ban", Min: 1, Max: 2, Changes: true, Run: resourceClear, Complete: ByPosition(Resources, Nodes)},
		{Name: "cleanup", Args: "[RESOURCE] [NODE] [force]", Short: "Clear resource failures", Max: 3, Changes: true, Run: resourceCleanup("--cleanup"), Complete: ByPosition(Resources, Nodes)},
		{Name: "refresh", Aliases: []string{"reprobe"}, Args: "[RESOURCE] [NODE] [force]", Short: "Clear the operation history and re-probe resources", Max: 3, Run: resourceCleanup("--refresh"), Complete: ByPosition(Resources, Nodes)},
		{Name: "manage", Args: "RESOURCE…", Short: "Let the cluster manage resources", Min: 1, Max: -1, Changes: true, Run: resourceManage, Complete: Resources},
		{Name: "unmanage", Args: "RESOURCE…", Short: "Stop managing resources, leaving them as they are", Min: 1, Max: -1, Changes: true, Run: resourceUnmanage, Complete: Resources},
		{Name: "maintenance", Args: "RESOURCE [on|off]", Short: "Put a resource into maintenance mode, in which it is neither managed nor monitored", Min: 1, Max: 2, Changes: true, Run: resourceMaintenance, Complete: ByPosition(Resources, Words("on", "off"))},
		{Name: "meta", Args: attribute, Short: "Manage meta attributes", Min: 3, Max: 4, Raw: true, Shows: attributeOutput(resourceAttribute("--meta")), Complete: setShow},
		{Name: "param", Args: attribute, Short: "Manage parameters", Min: 3, Max: 4, Raw: true, Shows: attributeOutput(resourceAttribute()), Complete: setShow},
		{Name: "utilization", Args: attribute, Short: "Manage utilization attributes", Min: 3, Max: 4, Raw: true, Shows: attributeOutput(resourceAttribute("--utilization")), Complete: setShow},
		{Name: "secret", Args: "{set|get|check|stash|unstash|delete} RESOURCE NAME [VALUE] | sync", Short: "Manage secret parameters, which are stored outside the CIB", Min: 1, Max: 4, Raw: true, Run: resourceSecret,
			Complete: ByPosition(Words(secretVerbs...), Resources, Words()),
			Long:     "If VALUE is omitted, the set command prompts for it or reads it from standard input, so the value never appears on the command line. The CIB contains lrm:// in place of the value. As in crmsh, the resource name may also come before the subcommand, and \"show\" is an alias for \"get\".", Example: "crm resource secret set db test_passwd"},
		{Name: "failcount", Args: "RESOURCE {show NODE|delete NODE|set NODE VALUE [OPERATION [INTERVAL]]}", Short: "Manage fail counts", Min: 3, Max: 6, Shows: attributeOutput(resourceFailcount), Complete: ByPosition(Resources, Words("show", "delete", "set"), Nodes, Words())},
		{Name: "constraints", Args: "RESOURCE", Short: "Show the constraints on a resource", Min: 1, Max: 1, Shows: ShowsSeparately(resourceTool("--constraints"), resourceConstraints), Complete: Resources},
		{Name: "operations", Args: "[RESOURCE] [NODE]", Short: "Show the operation history of resources", Max: 2, Shows: ShowsSeparately(resourceTool("--list-operations"), resourceOperations), Complete: ByPosition(Resources, Nodes)},
		{Name: "scores", Short: "Show the scores of all resources", Shows: ShowsSeparately(resourceScores, scoresAnswer)},
		{Name: "trace", Args: "RESOURCE [OP [INTERVAL] [DIR]]", Short: "Enable tracing of a resource's operations", Min: 1, Max: 4,
			Long:    "Tracing works only for shell script agents. The traces are stored on the node where the agent runs, under /var/lib/heartbeat/trace_ra or DIR. If OP is omitted, start, stop, promote, demote and all configured operations are traced.",
			Changes: true, Run: resourceTrace, Complete: ByPosition(Resources, Words("start", "stop", "monitor", "probe"))},
		{Name: "untrace", Args: "RESOURCE [OP [INTERVAL]]", Short: "Disable tracing", Min: 1, Max: 3, Changes: true, Run: resourceUntrace, Complete: ByPosition(Resources, Words("start", "stop", "monitor", "probe"))},
	}
}

func nodeCommands() []*Command {
	attribute := "NODE {set NAME VALUE|delete NAME|show NAME}"
	setShow := ByPosition(Nodes, Words("set", "delete", "show"), Words())
	all := func(fs *pflag.FlagSet) { fs.Bool("all", false, "apply to all nodes") }
	return []*Command{
		{Name: "show", Aliases: []string{"list"}, Args: "[NODE…]", Short: "Show nodes and their attributes", Max: -1, Shows: ShowsSeparately(nodeShow, nodeStates), Complete: Nodes},
		{Name: "status", Args: "[NODE…]", Short: "Show nodes and their attributes", Max: -1, Shows: ShowsSeparately(nodeShow, nodeStates), Complete: Nodes},
		{Name: "standby", Args: "[NODE…] [reboot|forever]", Short: "Put nodes in standby, moving all resources off them", Max: -1, Changes: true, Flags: func(fs *pflag.FlagSet) { all(fs); forceMoveFlag(fs); watchFlag(fs) }, Run: nodeStandby, NeedsJob: followsMove, Complete: Nodes},
		{Name: "online", Args: "[NODE…]", Short: "Take nodes out of standby; with -w, wait until their data has caught up", Max: -1, Changes: true, Flags: all, Run: nodeOnline, Complete: Nodes},
		{Name: "maintenance", Args: "[NODE…]", Short: "Put nodes into maintenance mode, leaving their resources unmanaged", Max: -1, Changes: true, Flags: all, Run: setNodeFlag("node maintenance", "maintenance", "true"), Complete: Nodes},
		{Name: "ready", Args: "[NODE…]", Short: "Take nodes out of maintenance mode", Max: -1, Changes: true, Flags: all, Run: clearNodeFlag("node ready", "maintenance"), Complete: Nodes},
		{Name: "attribute", Args: attribute, Short: "Manage permanent attributes", Min: 3, Max: 4, Raw: true, Shows: attributeOutput(nodeAttribute("-t", "nodes")), Complete: setShow},
		{Name: "status-attr", Args: attribute, Short: "Manage transient attributes, which last until the node restarts", Min: 3, Max: 4, Raw: true, Shows: attributeOutput(nodeAttribute("-t", "status")), Complete: setShow},
		{Name: "utilization", Args: attribute, Short: "Manage a node's capacity", Min: 3, Max: 4, Raw: true, Shows: attributeOutput(nodeAttribute("-t", "nodes", "-z")), Complete: setShow},
		{Name: "server", Args: "[NODE…]", Short: "Print the addresses of nodes", Max: -1, Shows: Shows(nodeServer, printAddresses), Complete: Nodes},
		{Name: "fence", Args: "NODE", Short: "Fence a node", Min: 1, Max: 1, Run: nodeFence, Complete: Nodes},
		{Name: "clearstate", Args: "NODE", Short: "Tell the cluster that a node is powered off; check the machine yourself first", Min: 1, Max: 1, Run: nodeClearstate, Complete: Nodes},
		{Name: "delete", Args: "NODE…", Short: "Remove stopped nodes from the cluster", Min: 1, Max: -1, Changes: true, Run: nodeDelete, Complete: Nodes},
	}
}

func raCommands() []*Command {
	return []*Command{
		{Name: "classes", Short: "List agent classes and OCF providers", Shows: Shows(raClasses, printClasses)},
		{Name: "list", Args: "CLASS [PROVIDER]", Short: "List agents", Min: 1, Max: 2, Shows: Shows(raList, printLines), Complete: ByPosition(Words("ocf", "stonith", "systemd", "lsb", "service"), func(ctx context.Context, sh *Shell, _ []string) []string { return sh.Agents.Providers(ctx, "") })},
		{Name: "providers", Args: "TYPE", Short: "List the providers of an agent", Min: 1, Max: 2, Shows: Shows(raProviders, printProviders)},
		{Name: "info", Aliases: []string{"meta"}, Args: "AGENT|pengine|crmd|cib|stonithd", Short: "Describe an agent's parameters and operations", Min: 1, Max: 3, Shows: Shows(raInfo, printAgent), Complete: completeAgents, Example: "ra info ocf:systole:IPaddr2"},
		{Name: "validate", Args: "AGENT [NAME=VALUE…]", Short: "Validate parameters for an agent", Min: 1, Max: -1, Raw: true, Harmless: true, Run: raValidate, Complete: completeAgents},
	}
}

func cibCommands() []*Command {
	return []*Command{
		{Name: "new", Args: "NAME [force] [empty]", Short: "Create a shadow CIB and switch to it", Min: 1, Max: 4, Run: cibNew},
		{Name: "use", Args: "[NAME|live]", Short: "Switch to a shadow CIB, or back to the live cluster", Max: 1, Harmless: true, Run: cibUse},
		{Name: "commit", Args: "[NAME [force]]", Short: "Apply a shadow CIB's configuration to the cluster", Max: 2, Changes: true, Run: cibCommit},
		{Name: "reset", Args: "[NAME]", Short: "Reset a shadow CIB to match the live cluster", Max: 1, Run: cibReset},
		{Name: "delete", Args: "[NAME]", Short: "Delete a shadow CIB", Max: 1, Run: cibDelete},
		{Name: "diff", Args: "[NAME]", Short: "Show the changes made in a shadow CIB", Max: 1, Shows: Shows(cibDiff, printDifferences)},
		{Name: "list", Short: "List shadow CIBs", Shows: Shows(cibList, printLines)},
		{Name: "import", Args: "FILE [NAME]", Short: "Create a shadow CIB from a file, such as a saved scheduler input", Min: 1, Max: 2, Run: cibImport},
		{Name: "cibstatus", Args: "[show]", Short: "Print the status section", Max: -1, Harmless: true, Run: cibStatus},
	}
}

func optionCommands() []*Command {
	list := []*Command{
		{Name: "show", Args: "[NAME]", Short: "Show the preferences", Max: 1, Shows: Shows(showOptions, printOptions)},
		{Name: "set", Args: "NAME VALUE", Short: "Set a preference", Min: 1, Max: 2, Harmless: true, Run: setOption},
	}
	for _, o := range []struct{ name, short string }{
		{"sort-elements", "Choose whether configure show sorts the objects"},
		{"wait", "Choose whether commands wait until the cluster is idle, as with crm -w"},
		{"force", "Choose whether commands override safety checks, as with crm -F"},
	} {
		list = append(list, &Command{Name: o.name, Args: "yes|no", Short: o.short, Max: 1, Harmless: true, Run: func(ctx context.Context, c *Call) error {
			c.Args = append([]string{o.name}, c.Args...)
			return setOption(ctx, c)
		}})
	}
	return list
}
