package shell

import (
	"context"

	"github.com/spf13/pflag"
)

// tree is the whole command tree.
func tree() *command {
	root := &command{
		name: "crm",
		long: "crm displays and manages a cluster's resources, nodes and configuration.",
		sub: []*command{
			{name: "status", aliases: []string{"st"}, args: "[full|bynode|inactive|ops|timing|failcounts|tickets|detail|brief|simple|xml…]", short: "Show the state of the cluster", max: -1, raw: true, shows: showsBeside(showStatus, statusBoard),
				complete: words("full", "bynode", "inactive", "ops", "timing", "failcounts", "tickets", "detail", "brief", "simple", "xml", "noheaders")},
			{name: "monitor", short: "Watch and control the cluster in a live view", run: runMonitor,
				long: "The screen shows problems, nodes, resources, pending actions, load balancing and recent events. Press ? for a list of keys. If you press a key that changes anything in the cluster, the screen first shows what will happen and asks for confirmation."},
			{name: "health", args: "[--check]", short: "Report problems, their causes and how to fix them",
				flags: healthFlags, shows: shows(clusterHealth, tellHealth),
				long: "The exit status follows the Nagios plugin convention: 0 if there are no problems, 1 for a warning, 2 if a service is down or systoled does not answer, and 3 if the state cannot be read or --check does not finish."},
			{name: "verify", args: "[scores]", short: "Check the cluster's configuration", max: 1, shows: showsBeside(verifyCluster, verifyFindings)},
			{name: "explain", args: "RESOURCE [NODE] [--file FILE|--input FILE|--transition N]", short: "Explain why a resource runs where it does, and which commands would change its placement", min: 1, max: 2, flags: explainFlags, shows: shows(explainResource, printed), complete: inTurn(theResources, theNodes),
				long:    "Each suggested command is first checked in a scheduler simulation. The commands are only printed, so nothing in the cluster is changed.",
				example: "crm explain vip\ncrm explain vip b\ncrm explain vip --input /tmp/input.xml.gz"},
			{name: "analyze", short: "Analyze the effect of possible failures", sub: []*command{
				{name: "failures", args: "[--depth 2] [--except RESOURCE,…] [--file FILE]", short: "Show which resources would stop, move or be left unprotected if a node or resource failed", flags: analyzeFlags, shows: shows(analyzeFailures, printed),
					long: "The command simulates the loss of each node, and the permanent failure of each resource on its node. With --depth 2, it also simulates the loss of each pair of nodes. A resource is unprotected if losing one more node would stop it. " +
						"Quorum requires more than half of the configured nodes. The exit status is 0 if nothing stops in any scenario and 113 otherwise, so the command can be used as an automated check. " +
						"There is one exception: a fence device does not count as stopped if the only node left to run it is also the device's only target. A node never fences itself, so it does not need the device.",
					example: "crm analyze failures --file cib.xml --except backup"},
			}},
			{name: "simulate", args: "[option…]", short: "Show what the cluster would do now (accepts crm_simulate options)", max: -1, raw: true, shows: showsBeside(simulateLive, simulateAnswer), example: "crm simulate -S -d a"},
			{name: "history", short: "List configuration changes, newest first", shows: shows(configureHistory, tellHistory), complete: words("events")},
			{name: "history events", args: "[--around TIME|--since TIME] [--node NODE] [--resource RESOURCE]", short: "Show what happened on all nodes of the cluster, and why", flags: eventFlags, shows: shows(historyEvents, tellEvents),
				long:    "Prints one line per event, in chronological order; ! marks events that need attention. If no time is given, the last 50 events are shown. You can run this command on any node, because all nodes have the same events.",
				example: "crm history events --around 3:00\ncrm history events --since \"yesterday 18:00\" --resource vip"},
			{name: "report", args: "[-f TIME] [-t TIME] [DEST]", short: "Collect diagnostic data from all nodes into an archive", max: 1, flags: reportFlags, run: makeReport,
				long:    "The archive contains a table of contents and, for each node that responds, the events, logs, configuration, scheduler inputs, versions and timings. The archive covers the last 24 hours unless a time is given. Secret values are masked, and no keys are included. The suffix .tar.gz is added to DEST.",
				example: "crm report -f \"yesterday 2:30\" -t \"yesterday 4:00\" /tmp/night"},
			{name: "report __slave", internal: true, args: "[NAME=VALUE…]", short: "Send this node's diagnostic data to crmsh (used by crmsh to collect a report)", max: -1, raw: true, run: reportForCrmsh},
			{name: "configure", short: "Change the configuration", sub: configureCommands()},
			{name: "resource", aliases: []string{"rsc"}, short: "Start, stop, move and clean up resources", sub: resourceCommands(),
				long: "A tag, or a pattern such as 'web*', can be used in place of resource names, except with the commands move, ban, meta, param, utilization, secret and failcount."},
			{name: "node", short: "Put nodes in standby, bring them back, or fence them", sub: nodeCommands()},
			{name: "ra", short: "Inspect resource agents", sub: raCommands()},
			{name: "alert", short: "Test alerts", sub: alertCommands()},
			{name: "console", short: "Manage web console accounts", sub: consoleCommands()},
			{name: "cluster", short: "Form a cluster, set up fencing, and test a failover", sub: clusterCommands()},
			{name: "cib", short: "Work on shadow copies of the CIB", sub: cibCommands()},
			{name: "import", short: "Import a keepalived, ldirectord, ipvsadm, Piranha, Heartbeat or Pacemaker configuration", sub: importCommands()},
			{name: "template", short: "Set up a service on two machines, or generate a configuration from a template", sub: templateCommands()},
			{name: "site", short: "Look after the web site of lamp-pair, or manage tickets for multi-site clusters", sub: append(websiteCommands(),
				&command{name: "ticket", args: "{grant|revoke|standby|activate|show|time|delete} TICKET", short: "Manage a ticket", min: 2, max: 2, shows: showsBeside(siteTicket, ticketAnswer), example: "crm -F site ticket grant ticketA"},
			)},
			{name: "database", short: "Look after a replicated MariaDB or MySQL database", sub: databaseCommands()},
			{name: "lvs", short: "Manage load balancing", sub: lvsCommands()},
			{name: "maintenance", short: "Turn maintenance mode on or off", sub: []*command{
				{name: "on", args: "[RESOURCE…]", short: "Put the whole cluster, or the named resources, into maintenance mode", max: -1, changes: true, run: maintenance(true), complete: theResources},
				{name: "off", args: "[RESOURCE…]", short: "Take the whole cluster, or the named resources, out of maintenance mode", max: -1, changes: true, run: maintenance(false), complete: theResources},
			}},
			{name: "options", short: "Show or set preferences for this session", sub: optionCommands()},
			{name: "completion", args: "bash|zsh|fish", short: "Print a shell completion script for crm", min: 1, max: 1, harmless: true, run: completion, complete: words("bash", "zsh", "fish"),
				example: "crm completion bash > /usr/share/bash-completion/completions/crm"},
			{name: "generate", internal: true, args: "manual|markdown|bash|zsh|fish", short: "Generate the manual page or a completion script", min: 1, max: 1, harmless: true, run: generate, complete: words("manual", "markdown", "bash", "zsh", "fish")},
			{name: "complete", internal: true, args: "[word…]", short: "List possible completions (used by completion scripts)", max: -1, raw: true, harmless: true, run: complete},
		},
	}
	return root.link()
}

func configureCommands() []*command {
	list := []*command{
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
		{name: "xml", args: "XML", short: "Define an object in XML", max: -1, raw: true, changes: true, run: define,
			example: `configure xml '<rsc_order id="o" first="a" then="b" require-all="false"/>'`},

		{name: "show", args: "[xml] [@VERSION] [ID|GLOB|type:T|tag:T|related:X|changed|obscure:GLOB…]", short: "Print the configuration, or parts of it", max: -1, raw: true, shows: showsBeside(configureShow, configureObjects), complete: theObjects,
			example: "configure show type:primitive\nconfigure show related:vip"},
		{name: "edit", args: "[xml] [ID|type:T|…]", short: "Edit objects in a text editor", max: -1, raw: true, changes: true, run: configureEdit, complete: theObjects},
		{name: "filter", args: "PROGRAM [xml] [ID|type:T|…]", short: "Modify objects by piping them through a program", min: 1, max: -1, raw: true, changes: true, run: configureFilter, example: `configure filter "sed s/10s/20s/"`},
		{name: "load", args: "[xml] {update|replace|push} FILE", short: "Load configuration from a file", min: 1, max: 3, changes: true, run: configureLoad, complete: inTurn(words("update", "replace", "push", "xml")),
			long:    "The update method adds and changes objects. The replace method replaces the whole configuration with the contents of FILE, but keeps the nodes. The push method works like replace, except that unchanged parts keep their IDs. FILE contains crm syntax or XML; use - for standard input.",
			example: "configure load update site.crm"},
		{name: "save", args: "[xml] [ID|type:T|…] FILE", short: "Write the configuration to a file", min: 1, max: -1, raw: true, harmless: true, run: configureSave, example: "configure save site.crm"},
		{name: "delete", aliases: []string{"remove", "rm"}, args: "[--force] ID…", short: "Delete objects and the constraints that refer to them", min: 1, max: -1, changes: true, flags: forceFlag, run: configureDelete, complete: theObjects},
		{name: "rename", args: "OLD NEW", short: "Rename an object", min: 2, max: 2, changes: true, run: configureRename, complete: inTurn(theObjects, words())},
		{name: "set", args: "ID.[OP.][INTERVAL.]NAME VALUE", short: "Change the value of an existing parameter or attribute", min: 2, max: 2, raw: true, changes: true, run: configureSet, example: "configure set vip.ip 192.0.2.11"},
		{name: "modgroup", args: "GROUP {add ID [after|before ID]|remove ID}", short: "Change the members of a group", min: 3, max: 5, changes: true, run: configureModgroup, complete: inTurn(theResources, words("add", "remove"), theResources, words("after", "before"), theResources)},
		{name: "verify", short: "Check the configuration, including uncommitted changes", shows: showsBeside(configureVerify, editedFindings)},
		{name: "commit", args: "[force]", short: "Apply the pending changes to the cluster", max: 2, changes: true, run: configureCommit, complete: words("force")},
		{name: "diff", args: "[VERSION [VERSION]]", short: "Show uncommitted changes, or the differences between versions", max: 2, shows: shows(configureDiff, tellDifferences)},
		{name: "history", short: "List configuration changes, newest first", shows: shows(configureHistory, tellHistory)},
		{name: "rollback", args: "VERSION", short: "Revert to an earlier version of the configuration", min: 1, max: 1, changes: true, run: configureRollback},
		{name: "refresh", short: "Discard uncommitted changes and reload the configuration", harmless: true, run: configureRefresh},
		{name: "erase", args: "[nodes]", short: "Delete everything except the nodes; \"erase nodes\" deletes only the nodes", max: 1, changes: true, run: configureErase, complete: words("nodes")},
		{name: "upgrade", args: "[force]", short: "Upgrade the CIB to the latest schema", max: 1, changes: true, run: configureUpgrade},
		{name: "schema", args: "[NAME]", short: "Print or set the schema", max: 1, harmless: true, run: configureSchema},
		{name: "get-property", aliases: []string{"get_property"}, args: "[-t] [NAME]", short: "Print the value of a cluster property, or its default if it is not set", max: 1, shows: showsBeside(tellProperty, configureGetProperty),
			flags: func(fs *pflag.FlagSet) {
				fs.BoolP("true", "t", false, "interpret the value as a boolean, and print true or false")
			}, complete: words()},
		{name: "default-timeouts", args: "RESOURCE…", short: "Set operation timeouts to the values the agents recommend", long: "Missing start and stop operations are added. So are promote and demote in a promotable clone, and any other operation, such as the probe, whose default timeout is too short.", min: 1, max: -1, changes: true, run: configureTimeouts, complete: theResources},
		{name: "simulate", aliases: []string{"ptest"}, args: "[nograph] [scores] [utilization] [actions]", short: "Show what the cluster would do if the changes were committed", max: -1, shows: showsBeside(configureSimulate, editedPlan), complete: words("scores", "utilization", "actions", "nograph")},
		{name: "cib", short: "Work on shadow copies of the CIB", sub: cibCommands()},
		{name: "ra", short: "Inspect resource agents", sub: raCommands()},
	}
	return list
}

func resourceCommands() []*command {
	attribute := "RESOURCE {set NAME VALUE|delete NAME|show NAME}"
	setShow := inTurn(theResources, words("set", "delete", "show"), words())
	return []*command{
		{name: "status", aliases: []string{"list", "show"}, args: "[RESOURCE…]", short: "Show resources", max: -1, shows: showsBeside(resourceStatus, resourceStates), complete: theResources},
		{name: "locate", args: "[RESOURCE…]", short: "Show where resources are running", max: -1, shows: showsBeside(resourceLocate, resourceStates), complete: theResources},
		{name: "start", args: "RESOURCE…", short: "Start resources", min: 1, max: -1, changes: true, run: setRole("Started", started), complete: theResources},
		{name: "stop", args: "RESOURCE…", short: "Stop resources", min: 1, max: -1, changes: true, run: setRole("Stopped", stopped), complete: theResources, example: "crm -w resource stop web"},
		{name: "restart", args: "RESOURCE…", short: "Restart resources", min: 1, max: -1, run: resourceRestart, complete: theResources},
		{name: "reload", args: "RESOURCE [NODE]", short: "Have a running service read its configuration files again", min: 1, max: 2,
			run: resourceReload, complete: inTurn(theResources, theNodes), example: "crm resource reload web",
			long: "Runs the agent's reload action wherever the resource is running, one instance at a time, and stops at the first error. " +
				"A refused reload does not count as a failure. Members of a group that have no reload action are skipped."},
		{name: "promote", args: "RESOURCE", short: "Allow a promotable clone to be promoted", min: 1, max: 1, changes: true, run: setRole("Promoted", promoted), complete: theResources},
		{name: "demote", args: "RESOURCE", short: "Demote a promotable clone and keep it unpromoted", min: 1, max: 1, changes: true, run: setRole("Unpromoted", demoted), complete: theResources},
		{name: "move", aliases: []string{"migrate"}, args: "RESOURCE [NODE] [LIFETIME] [force]", short: "Move a resource to a node, or off its current node", min: 1, max: 4, changes: true, flags: forceMoveFlag, run: resourceMove, complete: inTurn(theResources, theNodes, words("force")),
			long: "Creates a location constraint that remains until you run crm resource clear, or until LIFETIME (such as PT5M) expires. " +
				"The nodes are checked first. --force skips that check; the word force and crm -F also ban the resource from its current node.", example: "crm resource move web b PT10M"},
		{name: "ban", args: "RESOURCE [NODE] [LIFETIME]", short: "Keep a resource off a node", min: 1, max: 4, changes: true, flags: forceMoveFlag, run: resourceBan, complete: inTurn(theResources, theNodes)},
		{name: "clear", aliases: []string{"unmove", "unmigrate", "unban"}, args: "RESOURCE [NODE]", short: "Remove the constraints created by move and ban", min: 1, max: 2, changes: true, run: resourceClear, complete: inTurn(theResources, theNodes)},
		{name: "cleanup", args: "[RESOURCE] [NODE] [force]", short: "Clear resource failures", max: 3, run: resourceForget("--cleanup"), complete: inTurn(theResources, theNodes)},
		{name: "refresh", aliases: []string{"reprobe"}, args: "[RESOURCE] [NODE] [force]", short: "Clear the operation history and re-probe resources", max: 3, run: resourceForget("--refresh"), complete: inTurn(theResources, theNodes)},
		{name: "manage", args: "RESOURCE…", short: "Let the cluster manage resources", min: 1, max: -1, changes: true, run: resourceManage, complete: theResources},
		{name: "unmanage", args: "RESOURCE…", short: "Stop managing resources, leaving them as they are", min: 1, max: -1, changes: true, run: resourceUnmanage, complete: theResources},
		{name: "maintenance", args: "RESOURCE [on|off]", short: "Put a resource into maintenance mode, in which it is neither managed nor monitored", min: 1, max: 2, changes: true, run: resourceMaintenance, complete: inTurn(theResources, words("on", "off"))},
		{name: "meta", args: attribute, short: "Manage meta attributes", min: 3, max: 4, raw: true, shows: attributes(resourceAttribute("--meta")), complete: setShow},
		{name: "param", args: attribute, short: "Manage parameters", min: 3, max: 4, raw: true, shows: attributes(resourceAttribute()), complete: setShow},
		{name: "utilization", args: attribute, short: "Manage utilization attributes", min: 3, max: 4, raw: true, shows: attributes(resourceAttribute("--utilization")), complete: setShow},
		{name: "secret", args: "{set|get|check|stash|unstash|delete} RESOURCE NAME [VALUE] | sync", short: "Manage secret parameters, which are stored outside the CIB", min: 1, max: 4, raw: true, run: resourceSecret,
			complete: inTurn(words(secretVerbs...), theResources, words()),
			long:     "If VALUE is omitted, the set command prompts for it or reads it from standard input, so the value never appears on the command line. The CIB contains lrm:// in place of the value. As in crmsh, the resource name may also come before the subcommand, and \"show\" is an alias for \"get\".", example: "crm resource secret set db test_passwd"},
		{name: "failcount", args: "RESOURCE {show NODE|delete NODE|set NODE VALUE [OPERATION [INTERVAL]]}", short: "Manage fail counts", min: 3, max: 6, shows: attributes(resourceFailcount), complete: inTurn(theResources, words("show", "delete", "set"), theNodes, words())},
		{name: "constraints", args: "RESOURCE", short: "Show the constraints on a resource", min: 1, max: 1, shows: showsBeside(resourceTool("--constraints"), resourceConstraints), complete: theResources},
		{name: "operations", args: "[RESOURCE] [NODE]", short: "Show the operation history of resources", max: 2, shows: showsBeside(resourceTool("--list-operations"), resourceOperations), complete: inTurn(theResources, theNodes)},
		{name: "scores", short: "Show the scores of all resources", shows: showsBeside(resourceScores, scoresAnswer)},
		{name: "trace", args: "RESOURCE [OP [INTERVAL] [DIR]]", short: "Enable tracing of a resource's operations", min: 1, max: 4,
			long:    "Tracing works only for shell script agents. The traces are stored on the node where the agent runs, under /var/lib/heartbeat/trace_ra or DIR. If OP is omitted, start, stop, promote, demote and all configured operations are traced.",
			changes: true, run: resourceTrace, complete: inTurn(theResources, words("start", "stop", "monitor", "probe"))},
		{name: "untrace", args: "RESOURCE [OP [INTERVAL]]", short: "Disable tracing", min: 1, max: 3, changes: true, run: resourceUntrace, complete: inTurn(theResources, words("start", "stop", "monitor", "probe"))},
	}
}

func nodeCommands() []*command {
	attribute := "NODE {set NAME VALUE|delete NAME|show NAME}"
	setShow := inTurn(theNodes, words("set", "delete", "show"), words())
	all := func(fs *pflag.FlagSet) { fs.Bool("all", false, "apply to all nodes") }
	return []*command{
		{name: "show", aliases: []string{"list"}, args: "[NODE…]", short: "Show nodes and their attributes", max: -1, shows: showsBeside(nodeShow, nodeStates), complete: theNodes},
		{name: "status", args: "[NODE…]", short: "Show nodes and their attributes", max: -1, shows: showsBeside(nodeShow, nodeStates), complete: theNodes},
		{name: "standby", args: "[NODE…] [reboot|forever]", short: "Put nodes in standby, moving all resources off them", max: -1, changes: true, flags: func(fs *pflag.FlagSet) { all(fs); forceMoveFlag(fs) }, run: nodeSwitch("node standby", "standby", "on", vacated), complete: theNodes},
		{name: "online", args: "[NODE…]", short: "Take nodes out of standby so that they can run resources again", max: -1, changes: true, flags: all, run: nodeRelease("node online", "standby"), complete: theNodes},
		{name: "maintenance", args: "[NODE…]", short: "Put nodes into maintenance mode, leaving their resources unmanaged", max: -1, changes: true, flags: all, run: nodeSwitch("node maintenance", "maintenance", "true"), complete: theNodes},
		{name: "ready", args: "[NODE…]", short: "Take nodes out of maintenance mode", max: -1, changes: true, flags: all, run: nodeRelease("node ready", "maintenance"), complete: theNodes},
		{name: "attribute", args: attribute, short: "Manage permanent attributes", min: 3, max: 4, raw: true, shows: attributes(nodeAttribute("-t", "nodes")), complete: setShow},
		{name: "status-attr", args: attribute, short: "Manage transient attributes, which last until the node restarts", min: 3, max: 4, raw: true, shows: attributes(nodeAttribute("-t", "status")), complete: setShow},
		{name: "utilization", args: attribute, short: "Manage a node's capacity", min: 3, max: 4, raw: true, shows: attributes(nodeAttribute("-t", "nodes", "-z")), complete: setShow},
		{name: "server", args: "[NODE…]", short: "Print the addresses of nodes", max: -1, shows: shows(nodeServer, tellAddresses), complete: theNodes},
		{name: "fence", args: "NODE", short: "Fence a node", min: 1, max: 1, run: nodeFence, complete: theNodes},
		{name: "clearstate", args: "NODE", short: "Tell the cluster that a node is powered off; check the machine yourself first", min: 1, max: 1, run: nodeClearstate, complete: theNodes},
		{name: "delete", args: "NODE…", short: "Remove stopped nodes from the cluster", min: 1, max: -1, changes: true, run: nodeDelete, complete: theNodes},
	}
}

func raCommands() []*command {
	return []*command{
		{name: "classes", short: "List agent classes and OCF providers", shows: shows(raClasses, tellClasses)},
		{name: "list", args: "CLASS [PROVIDER]", short: "List agents", min: 1, max: 2, shows: shows(raList, printedLines), complete: inTurn(words("ocf", "stonith", "systemd", "lsb", "service"), func(ctx context.Context, sh *Shell, _ []string) []string { return sh.agents.Providers(ctx, "") })},
		{name: "providers", args: "TYPE", short: "List the providers of an agent", min: 1, max: 2, shows: shows(raProviders, tellProviders)},
		{name: "info", aliases: []string{"meta"}, args: "AGENT|pengine|crmd|cib|stonithd", short: "Describe an agent's parameters and operations", min: 1, max: 3, shows: shows(raInfo, tellAgent), complete: theAgents, example: "ra info ocf:systole:IPaddr2"},
		{name: "validate", args: "AGENT [NAME=VALUE…]", short: "Validate parameters for an agent", min: 1, max: -1, raw: true, harmless: true, run: raValidate, complete: theAgents},
	}
}

func clusterCommands() []*command {
	restoreFlags := func(fs *pflag.FlagSet) {
		keyFileFlag(fs)
		fs.Bool("no-secrets", false, "do not restore the secrets from the backup")
		bindFlag(fs)
		fs.String("node", "", "name of this node")
	}
	return append(serviceCommands(), []*command{
		{name: "init", args: "[--name NAME] [--bind ADDR]… [--start]", short: "Create a new cluster on this machine", flags: initFlags, run: clusterInit, example: "crm cluster init --name prod"},
		{name: "token", short: "Create a single-use token that lets one machine join", flags: tokenFlags, run: clusterToken},
		{name: "join", args: "HOST [--token-file FILE] [--start]", short: "Join the cluster that HOST belongs to", max: 1, flags: joinFlags, run: clusterJoin,
			long: "First create a token by running crm cluster token on a node of that cluster. The join command then prompts for the token, or reads it from standard input or a file, so the token never appears on the command line. " +
				"The command first tests whether the cluster can reach this machine; crm -F skips the test. On a node of that cluster, the command changes nothing.", example: "crm cluster join 192.0.2.11"},
		formCommand(),
		{name: "leave", short: "Remove this node from the cluster, and delete its keys", run: clusterLeave},
		{name: "remove", args: "NODE", short: "Remove another node from the cluster", max: 1, flags: removeFlags, run: clusterRemove, complete: theNodes},
		{name: "status", aliases: []string{"st"}, short: "Show the cluster's members and their state", shows: showsBeside(tellClusterStatus, clusterStatus)},
		{name: "link", args: "list | add [NODE=]ADDRESS… | remove [NODE=]ADDRESS…", short: "Show, add or remove the links between the nodes", min: 1, max: 1 + 32*4, shows: shows(clusterLink, tellLinks),
			long: "An address without a node name applies to this node. The command refuses to remove a link if a node would be isolated as a result.", example: "crm cluster link add a=10.1.0.1 b=10.1.0.2 c=10.1.0.3"},
		{name: "address", args: "[NODE=]ADDRESS[,ADDRESS…]…", short: "Update the node addresses stored on this node, while systoled is stopped", min: 1, max: 32 * 4, run: clusterAddress,
			long: "The given addresses replace all previous addresses of the named nodes. An address without a node name applies to this node.", example: "crm cluster address a=10.2.0.1 b=10.2.0.2 c=10.2.0.3"},
		{name: "diff", args: "[--from NODE] [--to NODE] [PATH…]", short: "Show how files differ between the nodes", max: -1,
			flags: clusterDiffFlags, shows: shows(clusterDiff, tellFileComparisons),
			long: "Without paths, the command compares the files that agents name, " +
				"and those that resources list in the meta attribute same-files. Only root may run it. " +
				"The exit status is 1 if files differ, and 69 if a node could not be compared."},
		{name: "copy", args: "[--from NODE] [--to NODE] [--yes] [PATH…]", short: "Copy files to other nodes, keeping the old versions", max: -1,
			flags: clusterCopyFlags, run: clusterCopy, example: "crm cluster copy\ncrm cluster copy --from a --to b /etc/apache2",
			long: "Without paths, the command copies the files that agents and units name, " +
				"and those that resources list in the meta attribute same-files. Only root may run it. " +
				"Files that the source does not have are removed. All that is replaced or removed is kept in /var/lib/systole/replaced on the target. " +
				"The target tests the new configuration and reloads what runs; if that breaks a resource, the copy is undone."},
		fencingCommand(),
		{name: "drill", args: "[--fence] [--force] [--yes]", short: "Test a failover: move each service to its standby, check it, and move it back",
			flags: clusterDrillFlags, run: clusterDrill, example: "crm cluster drill\ncrm cluster drill --fence",
			long: "The command shows its plan and asks. Each move interrupts the service. Only root may run it. With --fence, run it on the standby. " +
				"The exit status is 1 if the drill fails, and 107 if the cluster is not ready for it."},
		{name: "timing", short: "Show the timings measured on this node, and the timeouts derived from detect-within (the failure detection time in systole.conf)", shows: shows(clusterTiming, tellTiming)},
		{name: "rotate-keys", short: "Replace the cluster key on all nodes", flags: rotateFlags, run: clusterRotate},
		{name: "backup", args: "[--key-file FILE] FILE", short: "Write a backup archive", min: 1, max: 1, flags: keyFileFlag, run: clusterBackup,
			long: "The archive contains the configuration and the event history. With --key-file, the archive also contains resource secrets and console accounts, encrypted with the passphrase or key in the key file; you need the same passphrase or key to restore them."},
		{name: "restore", args: "FILE", short: "Create a cluster from a backup", min: 1, max: 1, flags: restoreFlags, run: clusterRestore},
		{name: "recover", args: "--lost NODE…", short: "Recover the cluster after a majority of its nodes is permanently lost", flags: recoverFlags, run: clusterRecover,
			example: "crm cluster recover --lost b --lost c"},
	}...)
}

func cibCommands() []*command {
	return []*command{
		{name: "new", args: "NAME [force] [empty]", short: "Create a shadow CIB and switch to it", min: 1, max: 4, run: cibNew},
		{name: "use", args: "[NAME|live]", short: "Switch to a shadow CIB, or back to the live cluster", max: 1, harmless: true, run: cibUse},
		{name: "commit", args: "[NAME [force]]", short: "Apply a shadow CIB's configuration to the cluster", max: 2, changes: true, run: cibCommit},
		{name: "reset", args: "[NAME]", short: "Reset a shadow CIB to match the live cluster", max: 1, run: cibReset},
		{name: "delete", args: "[NAME]", short: "Delete a shadow CIB", max: 1, run: cibDelete},
		{name: "diff", args: "[NAME]", short: "Show the changes made in a shadow CIB", max: 1, shows: shows(cibDiff, tellDifferences)},
		{name: "list", short: "List shadow CIBs", shows: shows(cibList, printedLines)},
		{name: "import", args: "FILE [NAME]", short: "Create a shadow CIB from a file, such as a saved scheduler input", min: 1, max: 2, run: cibImport},
		{name: "cibstatus", args: "[show]", short: "Print the status section", max: -1, harmless: true, run: cibStatus},
	}
}

func optionCommands() []*command {
	list := []*command{
		{name: "show", args: "[NAME]", short: "Show the preferences", max: 1, shows: shows(showOptions, tellOptions)},
		{name: "set", args: "NAME VALUE", short: "Set a preference", min: 1, max: 2, harmless: true, run: setOption},
	}
	for _, o := range []struct{ name, short string }{
		{"sort-elements", "Choose whether configure show sorts the objects"},
		{"wait", "Choose whether commands wait until the cluster is idle, as with crm -w"},
		{"force", "Choose whether commands override safety checks, as with crm -F"},
	} {
		list = append(list, &command{name: o.name, args: "yes|no", short: o.short, max: 1, harmless: true, run: func(ctx context.Context, c *call) error {
			c.args = append([]string{o.name}, c.args...)
			return setOption(ctx, c)
		}})
	}
	return list
}
