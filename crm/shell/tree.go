package shell

import (
	"context"

	"github.com/spf13/pflag"
)

// tree is the whole command tree.
func tree() *command {
	root := &command{
		name: "crm",
		long: "crm shows and changes a cluster: its resources, nodes and configuration.",
		sub: []*command{
			{name: "status", aliases: []string{"st"}, args: "[full|bynode|inactive|ops|timing|failcounts|tickets|detail|brief|simple|xml…]", short: "Show the state of the cluster", max: -1, raw: true, shows: showsBeside(showStatus, statusBoard),
				complete: words("full", "bynode", "inactive", "ops", "timing", "failcounts", "tickets", "detail", "brief", "simple", "xml", "noheaders")},
			{name: "monitor", short: "Watch the cluster on a live screen, and act from there", run: runMonitor,
				long: "The screen shows problems, nodes and resources, what is waited for, load balancing and the last events. The key ? lists the keys; what changes something asks first and says what will happen."},
			{name: "health", short: "Say what is wrong, why, and what helps", shows: shows(clusterHealth, tellHealth),
				long: "The exit status is that of a Nagios plugin: 0 without problems, 1 for a warning, 2 if a service is down or systoled does not answer, 3 if the state cannot be read."},
			{name: "verify", args: "[scores]", short: "Check the cluster's configuration", max: 1, shows: showsBeside(verifyCluster, verifyFindings)},
			{name: "explain", args: "RESOURCE [NODE] [--file FILE|--input FILE|--transition N]", short: "Say why a resource is where it is, why not elsewhere, and what would change that", min: 1, max: 2, flags: explainFlags, shows: shows(explainResource, printed), complete: inTurn(theResources, theNodes),
				long:    "Suggested commands are checked: the scheduler was run on what they would make of the cluster. Nothing is changed.",
				example: "crm explain vip\ncrm explain vip b\ncrm explain vip --input /tmp/input.xml.gz"},
			{name: "analyze", short: "Find out what failures would do", sub: []*command{
				{name: "failures", args: "[--depth 2] [--except RESOURCE,…] [--file FILE]", short: "Say what stops, moves and is left unprotected by every loss of a node and every failure of a resource", flags: analyzeFlags, shows: shows(analyzeFailures, printed),
					long: "Every loss of one node (of two with --depth 2) and every failure of a resource for good on its node is planned for, on paper. Unprotected is what the loss of one more node would stop. " +
						"Quorum is more than half of the configured nodes. The exit status is 0 when nothing stops in any scenario, 113 when something does, so that a review can depend on it.",
					example: "crm analyze failures --file cib.xml --except backup"},
			}},
			{name: "simulate", args: "[option…]", short: "Show what the cluster would do now (options of crm_simulate)", max: -1, raw: true, shows: showsBeside(simulateLive, simulateAnswer), example: "crm simulate -S -d a"},
			{name: "history", short: "List the configuration's changes, newest first", shows: shows(configureHistory, tellHistory), complete: words("events")},
			{name: "history events", args: "[--around TIME|--since TIME] [--node NODE] [--resource RESOURCE]", short: "Tell what happened in the cluster, on all nodes, and why", flags: eventFlags, shows: shows(historyEvents, tellEvents),
				long:    "A line for each event, in the order of time; ! marks what somebody must know. Without a time these are the last 50. Every node has them.",
				example: "crm history events --around 3:00\ncrm history events --since \"yesterday 18:00\" --resource vip"},
			{name: "report", args: "[-f TIME] [-t TIME] [DEST]", short: "Write an archive of what all nodes know about a stretch of time", max: 1, flags: reportFlags, run: makeReport,
				long:    "It has events, logs, the configuration, scheduler inputs, versions and times of each node that answers, and a list of it all; the last 24 hours unless a time is named. Secret values are replaced, and no key is in it. DEST gets the ending .tar.gz.",
				example: "crm report -f \"yesterday 2:30\" -t \"yesterday 4:00\" /tmp/night"},
			{name: "report __slave", args: "[NAME=VALUE…]", short: "Give crmsh's own report what this node has", max: -1, raw: true, run: reportForCrmsh},
			{name: "configure", short: "Change the configuration", sub: configureCommands()},
			{name: "resource", aliases: []string{"rsc"}, short: "Manage resources", sub: resourceCommands(),
				long: "A tag, or a pattern such as 'web*', stands for its resources; but not after move, ban, meta, param, utilization, secret and failcount."},
			{name: "node", short: "Manage nodes", sub: nodeCommands()},
			{name: "ra", short: "Look at resource agents", sub: raCommands()},
			{name: "alert", short: "Try out who is told of events", sub: alertCommands()},
			{name: "console", short: "Say who may sign in to the web console", sub: consoleCommands()},
			{name: "cluster", short: "Form and keep a cluster", sub: clusterCommands()},
			{name: "cib", short: "Work on copies of the CIB", sub: cibCommands()},
			{name: "import", short: "Bring the configuration of keepalived, ldirectord, ipvsadm, Piranha or Heartbeat", sub: importCommands()},
			{name: "template", short: "Set up a site of two machines, or write one from an example", sub: templateCommands()},
			{name: "site", short: "Manage tickets of sites", sub: []*command{
				{name: "ticket", args: "{grant|revoke|standby|activate|show|time|delete} TICKET", short: "Manage a ticket", min: 2, max: 2, shows: showsBeside(siteTicket, ticketAnswer), example: "crm -F site ticket grant ticketA"},
			}},
			{name: "lvs", short: "Look after load balancing", sub: lvsCommands()},
			{name: "maintenance", short: "Keep the cluster's hands off everything", sub: []*command{
				{name: "on", args: "[RESOURCE…]", short: "Put the whole cluster into maintenance, or some resources", max: -1, changes: true, run: maintenance(true), complete: theResources},
				{name: "off", args: "[RESOURCE…]", short: "End the maintenance of the whole cluster, or of some resources", max: -1, changes: true, run: maintenance(false), complete: theResources},
			}},
			{name: "options", short: "Preferences of this session", sub: optionCommands()},
			{name: "completion", args: "bash|zsh|fish", short: "Print the script that makes a shell complete crm", min: 1, max: 1, harmless: true, run: completion, complete: words("bash", "zsh", "fish"),
				example: "crm completion bash > /usr/share/bash-completion/completions/crm"},
			{name: "generate", args: "manual|markdown|bash|zsh|fish", short: "Print the manual page or a completion script, made from the commands", min: 1, max: 1, harmless: true, run: generate, complete: words("manual", "markdown", "bash", "zsh", "fish")},
			{name: "complete", args: "[word…]", short: "List what may follow (for completion scripts)", max: -1, raw: true, harmless: true, run: complete},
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
		objectCommand("group", "ID RESOURCE… [meta…] [params…]", "Define a group: resources that start one after the other on one node", "configure group web vip www"),
		objectCommand("clone", "ID RESOURCE [meta…] [params…]", "Define a clone: a resource that runs on several nodes", "configure clone cl-ping ping"),
		objectCommand("ms", "ID RESOURCE [meta…] [params…]", "Define a promotable clone, in the old form", "configure ms cl-db db meta notify=true", "master"),
		objectCommand("bundle", "ID docker|podman image=… [network…] [storage…] [primitive ID] [meta…]", "Define a resource in containers", "configure bundle httpd docker image=httpd:2.4 replicas=2"),
		objectCommand("rsc_template", "ID AGENT [params…] [meta…] [op…]", "Define a template for primitives", "configure rsc_template vm VirtualDomain op start timeout=90s"),
		objectCommand("location", "ID RESOURCE [role=] [resource-discovery=] SCORE: NODE | rule…", "Prefer or forbid nodes for a resource", "configure location web-here web 100: a"),
		objectCommand("colocation", "ID SCORE: RESOURCE[:ROLE] WITH[:ROLE] | sets", "Place resources together, or apart", "configure colocation web-with-db inf: web cl-db:Promoted", "collocation"),
		objectCommand("order", "ID [KIND:] FIRST[:ACTION] THEN[:ACTION] | sets [symmetrical=]", "Order actions of resources", "configure order db-first Mandatory: cl-db:promote web:start"),
		objectCommand("rsc_ticket", "ID TICKET: RESOURCE[:ROLE]… [loss-policy=]", "Make resources depend on a ticket", "configure rsc_ticket t1 ticketA: web loss-policy=stop"),
		objectCommand("property", "[SET:] [rule…] NAME=VALUE…", "Set properties of the cluster", "configure property stonith-enabled=true"),
		objectCommand("rsc_defaults", "[SET:] [rule…] NAME=VALUE…", "Set defaults of meta attributes", "configure rsc_defaults resource-stickiness=100"),
		objectCommand("op_defaults", "[SET:] [rule…] NAME=VALUE…", "Set defaults of operations", "configure op_defaults timeout=30s"),
		objectCommand("fencing_topology", "[NODE:|attr:NAME=VALUE|pattern:REGEX] DEVICES…", "Say which fence devices to try, in which order", "configure fencing_topology a: ipmi-a pdu1,pdu2"),
		objectCommand("tag", "ID RESOURCE…", "Name several objects at once", "configure tag web-things vip www"),
		objectCommand("role", "ID {read|write|deny SPEC}…", "Define a role of the access control", "configure role viewer read cib"),
		objectCommand("acl_target", "USER ROLE…", "Give a user roles", "configure acl_target alice viewer"),
		objectCommand("acl_group", "GROUP ROLE…", "Give a group of users roles", "configure acl_group ops viewer"),
		objectCommand("user", "NAME RULES", "Access control of old schemas (not kept any more)", ""),
		objectCommand("alert", "ID PATH [attributes…] [meta…] [select…] to RECIPIENT…", "Define who is told of events: a program, or mail, webhook, snmp or file", "configure alert people mail to root@example.org"),
		{name: "xml", args: "XML", short: "Define an object in XML", max: -1, raw: true, changes: true, run: define,
			example: `configure xml '<rsc_order id="o" first="a" then="b" require-all="false"/>'`},

		{name: "show", args: "[xml] [@VERSION] [ID|GLOB|type:T|tag:T|related:X|changed|obscure:GLOB…]", short: "Print the configuration, or parts of it", max: -1, raw: true, shows: showsBeside(configureShow, configureObjects), complete: theObjects,
			example: "configure show type:primitive\nconfigure show related:vip"},
		{name: "edit", args: "[xml] [ID|type:T|…]", short: "Change objects in an editor", max: -1, raw: true, changes: true, run: configureEdit, complete: theObjects},
		{name: "filter", args: "PROGRAM [xml] [ID|type:T|…]", short: "Send objects through a program", min: 1, max: -1, raw: true, changes: true, run: configureFilter, example: `configure filter "sed s/10s/20s/"`},
		{name: "load", args: "[xml] {update|replace|push} FILE", short: "Read configuration from a file", min: 1, max: 3, changes: true, run: configureLoad, complete: inTurn(words("update", "replace", "push", "xml")),
			long:    "update adds and changes, replace takes the file as the whole configuration (nodes stay), push does so too but keeps what stays equal as it is. FILE is text or XML, - for standard input.",
			example: "configure load update site.crm"},
		{name: "save", args: "[xml] [ID|type:T|…] FILE", short: "Write the configuration to a file", min: 1, max: -1, raw: true, harmless: true, run: configureSave, example: "configure save site.crm"},
		{name: "delete", aliases: []string{"remove", "rm"}, args: "[--force] ID…", short: "Delete objects, and the constraints on them", min: 1, max: -1, changes: true, flags: forceFlag, run: configureDelete, complete: theObjects},
		{name: "rename", args: "OLD NEW", short: "Give an object another id", min: 2, max: 2, changes: true, run: configureRename, complete: inTurn(theObjects, words())},
		{name: "set", args: "ID.[OP.][INTERVAL.]NAME VALUE", short: "Change one value", min: 2, max: 2, raw: true, changes: true, run: configureSet, example: "configure set vip.ip 192.0.2.11"},
		{name: "modgroup", args: "GROUP {add ID [after|before ID]|remove ID}", short: "Change the members of a group", min: 3, max: 5, changes: true, run: configureModgroup, complete: inTurn(theResources, words("add", "remove"), theResources, words("after", "before"), theResources)},
		{name: "verify", short: "Check the configuration as edited", shows: showsBeside(configureVerify, editedFindings)},
		{name: "commit", args: "[force]", short: "Make what was edited the cluster's configuration", max: 2, changes: true, run: configureCommit, complete: words("force")},
		{name: "diff", args: "[VERSION [VERSION]]", short: "Show what was edited, or what differs between versions", max: 2, shows: shows(configureDiff, tellDifferences)},
		{name: "history", short: "List the configuration's changes, newest first", shows: shows(configureHistory, tellHistory)},
		{name: "rollback", args: "VERSION", short: "Go back to an older configuration", min: 1, max: 1, changes: true, run: configureRollback},
		{name: "refresh", short: "Drop what was edited and read the configuration again", harmless: true, run: configureRefresh},
		{name: "erase", args: "[nodes]", short: "Delete everything but the nodes; with the word nodes, only those", max: 1, changes: true, run: configureErase, complete: words("nodes")},
		{name: "upgrade", args: "[force]", short: "Bring the CIB to the newest schema", max: 1, changes: true, run: configureUpgrade},
		{name: "schema", args: "[NAME]", short: "Print or set the schema", max: 1, harmless: true, run: configureSchema},
		{name: "get-property", aliases: []string{"get_property"}, args: "[-t] [NAME]", short: "Print a property, or its default", max: 1, shows: showsBeside(tellProperty, configureGetProperty),
			flags: func(fs *pflag.FlagSet) { fs.BoolP("true", "t", false, "print true or false") }, complete: words()},
		{name: "default-timeouts", args: "RESOURCE…", short: "Set the time-outs the agents advise", long: "Operations for start and stop are added where they are missing; in a promotable clone also those for promote and demote.", min: 1, max: -1, changes: true, run: configureTimeouts, complete: theResources},
		{name: "simulate", aliases: []string{"ptest"}, args: "[nograph] [scores] [utilization] [actions]", short: "Show what a commit would make the cluster do", max: -1, shows: showsBeside(configureSimulate, editedPlan), complete: words("scores", "utilization", "actions", "nograph")},
		{name: "cib", short: "Work on copies of the CIB", sub: cibCommands()},
		{name: "ra", short: "Look at resource agents", sub: raCommands()},
	}
	return list
}

func resourceCommands() []*command {
	attribute := "RESOURCE {set NAME VALUE|delete NAME|show NAME}"
	setShow := inTurn(theResources, words("set", "delete", "show"), words())
	return []*command{
		{name: "status", aliases: []string{"list", "show"}, args: "[RESOURCE…]", short: "Show resources", max: -1, shows: showsBeside(resourceStatus, resourceStates), complete: theResources},
		{name: "locate", args: "[RESOURCE…]", short: "Say where resources run", max: -1, shows: showsBeside(resourceLocate, resourceStates), complete: theResources},
		{name: "start", args: "RESOURCE…", short: "Let resources run", min: 1, max: -1, changes: true, run: setRole("Started", started), complete: theResources},
		{name: "stop", args: "RESOURCE…", short: "Stop resources", min: 1, max: -1, changes: true, run: setRole("Stopped", stopped), complete: theResources, example: "crm -w resource stop web"},
		{name: "restart", args: "RESOURCE…", short: "Stop resources and start them again", min: 1, max: -1, run: resourceRestart, complete: theResources},
		{name: "promote", args: "RESOURCE", short: "Let a promotable clone be promoted", min: 1, max: 1, changes: true, run: setRole("Promoted", promoted), complete: theResources},
		{name: "demote", args: "RESOURCE", short: "Keep a promotable clone demoted", min: 1, max: 1, changes: true, run: setRole("Unpromoted", demoted), complete: theResources},
		{name: "move", aliases: []string{"migrate"}, args: "RESOURCE [NODE] [LIFETIME] [force]", short: "Move a resource to a node, or away from where it is", min: 1, max: 4, changes: true, run: resourceMove, complete: inTurn(theResources, theNodes, words("force")),
			long: "Makes a constraint that stays until crm resource clear, or for a lifetime such as PT5M.", example: "crm resource move web b PT10M"},
		{name: "ban", args: "RESOURCE [NODE] [LIFETIME]", short: "Keep a resource off a node", min: 1, max: 4, changes: true, run: resourceBan, complete: inTurn(theResources, theNodes)},
		{name: "clear", aliases: []string{"unmove", "unmigrate", "unban"}, args: "RESOURCE [NODE]", short: "Take away what move and ban made", min: 1, max: 2, changes: true, run: resourceClear, complete: inTurn(theResources, theNodes)},
		{name: "cleanup", args: "[RESOURCE] [NODE] [force]", short: "Forget failures", max: 3, run: resourceForget("--cleanup"), complete: inTurn(theResources, theNodes)},
		{name: "refresh", aliases: []string{"reprobe"}, args: "[RESOURCE] [NODE] [force]", short: "Forget all history and look again", max: 3, run: resourceForget("--refresh"), complete: inTurn(theResources, theNodes)},
		{name: "manage", args: "RESOURCE…", short: "Let the cluster manage resources", min: 1, max: -1, changes: true, run: resourceManage, complete: theResources},
		{name: "unmanage", args: "RESOURCE…", short: "Keep the cluster's hands off resources", min: 1, max: -1, changes: true, run: resourceUnmanage, complete: theResources},
		{name: "maintenance", args: "RESOURCE [on|off]", short: "Put a resource into maintenance: not even monitored", min: 1, max: 2, changes: true, run: resourceMaintenance, complete: inTurn(theResources, words("on", "off"))},
		{name: "meta", args: attribute, short: "Manage meta attributes", min: 3, max: 4, raw: true, shows: attributes(resourceAttribute("--meta")), complete: setShow},
		{name: "param", args: attribute, short: "Manage parameters", min: 3, max: 4, raw: true, shows: attributes(resourceAttribute()), complete: setShow},
		{name: "utilization", args: attribute, short: "Manage utilization attributes", min: 3, max: 4, raw: true, shows: attributes(resourceAttribute("--utilization")), complete: setShow},
		{name: "secret", args: "{set|get|check|stash|unstash|delete} RESOURCE NAME [VALUE] | sync", short: "Manage parameters kept out of the CIB", min: 1, max: 4, raw: true, run: resourceSecret,
			complete: inTurn(words(secretVerbs...), theResources, words()),
			long:     "Without VALUE, set asks for it, or reads standard input: then it stands in no command line. The CIB gets lrm:// in its place. As in crmsh, the resource may also stand first, and show is get.", example: "crm resource secret set db test_passwd"},
		{name: "failcount", args: "RESOURCE {show NODE|delete NODE|set NODE VALUE [OPERATION [INTERVAL]]}", short: "Manage fail counts", min: 3, max: 6, shows: attributes(resourceFailcount), complete: inTurn(theResources, words("show", "delete", "set"), theNodes, words())},
		{name: "constraints", args: "RESOURCE", short: "Show the constraints on a resource", min: 1, max: 1, shows: showsBeside(resourceTool("--constraints"), resourceConstraints), complete: theResources},
		{name: "operations", args: "[RESOURCE] [NODE]", short: "Show operations", max: 2, shows: showsBeside(resourceTool("--list-operations"), resourceOperations), complete: inTurn(theResources, theNodes)},
		{name: "scores", short: "Show the scores of all resources", shows: showsBeside(resourceScores, scoresAnswer)},
		{name: "trace", args: "RESOURCE [OP [INTERVAL] [DIR]]", short: "Have an agent's operations write traces", min: 1, max: 4,
			long:    "Agents written for the shell write them, on the node where they run, below /var/lib/heartbeat/trace_ra or DIR. Without OP these are start, stop, promote, demote and all that are configured.",
			changes: true, run: resourceTrace, complete: inTurn(theResources, words("start", "stop", "monitor", "probe"))},
		{name: "untrace", args: "RESOURCE [OP [INTERVAL]]", short: "End tracing", min: 1, max: 3, changes: true, run: resourceUntrace, complete: inTurn(theResources, words("start", "stop", "monitor", "probe"))},
	}
}

func nodeCommands() []*command {
	attribute := "NODE {set NAME VALUE|delete NAME|show NAME}"
	setShow := inTurn(theNodes, words("set", "delete", "show"), words())
	all := func(fs *pflag.FlagSet) { fs.Bool("all", false, "all nodes") }
	return []*command{
		{name: "show", aliases: []string{"list"}, args: "[NODE…]", short: "Show nodes and their attributes", max: -1, shows: showsBeside(nodeShow, nodeStates), complete: theNodes},
		{name: "status", args: "[NODE…]", short: "Show nodes and their attributes", max: -1, shows: showsBeside(nodeShow, nodeStates), complete: theNodes},
		{name: "standby", args: "[NODE…] [reboot|forever]", short: "Move everything off nodes", max: -1, changes: true, flags: all, run: nodeSwitch("node standby", "standby", "on", vacated), complete: theNodes},
		{name: "online", args: "[NODE…]", short: "Let nodes run resources again", max: -1, changes: true, flags: all, run: nodeRelease("node online", "standby"), complete: theNodes},
		{name: "maintenance", args: "[NODE…]", short: "Keep the cluster's hands off what runs on nodes", max: -1, changes: true, flags: all, run: nodeSwitch("node maintenance", "maintenance", "true"), complete: theNodes},
		{name: "ready", args: "[NODE…]", short: "End maintenance of nodes", max: -1, changes: true, flags: all, run: nodeRelease("node ready", "maintenance"), complete: theNodes},
		{name: "attribute", args: attribute, short: "Manage permanent attributes", min: 3, max: 4, raw: true, shows: attributes(nodeAttribute("-t", "nodes")), complete: setShow},
		{name: "status-attr", args: attribute, short: "Manage attributes that end with the node's uptime", min: 3, max: 4, raw: true, shows: attributes(nodeAttribute("-t", "status")), complete: setShow},
		{name: "utilization", args: attribute, short: "Manage a node's capacity", min: 3, max: 4, raw: true, shows: attributes(nodeAttribute("-t", "nodes", "-z")), complete: setShow},
		{name: "server", args: "[NODE…]", short: "Print the addresses of nodes", max: -1, shows: shows(nodeServer, tellAddresses), complete: theNodes},
		{name: "fence", args: "NODE", short: "Have the cluster fence a node", min: 1, max: 1, run: nodeFence, complete: theNodes},
		{name: "clearstate", args: "NODE", short: "State that a node is down, having looked", min: 1, max: 1, run: nodeClearstate, complete: theNodes},
		{name: "delete", args: "NODE…", short: "Take stopped nodes out of the cluster", min: 1, max: -1, changes: true, run: nodeDelete, complete: theNodes},
	}
}

func raCommands() []*command {
	return []*command{
		{name: "classes", short: "List the classes of agents and OCF providers", shows: shows(raClasses, tellClasses)},
		{name: "list", args: "CLASS [PROVIDER]", short: "List agents", min: 1, max: 2, shows: shows(raList, printedLines), complete: inTurn(words("ocf", "stonith", "systemd", "lsb", "service"), func(ctx context.Context, sh *Shell, _ []string) []string { return sh.agents.Providers(ctx, "") })},
		{name: "providers", args: "TYPE", short: "List the providers that have an agent", min: 1, max: 2, shows: shows(raProviders, tellProviders)},
		{name: "info", aliases: []string{"meta"}, args: "AGENT|pengine|crmd|cib|stonithd", short: "Explain an agent's parameters and operations", min: 1, max: 3, shows: shows(raInfo, tellAgent), complete: theAgents, example: "ra info ocf:systole:IPaddr2"},
		{name: "validate", args: "AGENT [NAME=VALUE…]", short: "Check parameters against an agent", min: 1, max: -1, raw: true, harmless: true, run: raValidate, complete: theAgents},
	}
}

func clusterCommands() []*command {
	restoreFlags := func(fs *pflag.FlagSet) {
		keyFileFlag(fs)
		fs.Bool("no-secrets", false, "leave the secrets in the backup behind")
		bindFlag(fs)
		fs.String("node", "", "name of this node")
	}
	return append(serviceCommands(), []*command{
		{name: "init", args: "[--name NAME] [--bind ADDR]… [--start]", short: "Begin a cluster on this machine", flags: initFlags, run: clusterInit, example: "crm cluster init --name prod"},
		{name: "token", short: "Make a token with which one machine can join", flags: tokenFlags, run: clusterToken},
		{name: "join", args: "HOST [--token-file FILE] [--start]", short: "Join the cluster HOST is in", max: 1, flags: joinFlags, run: clusterJoin,
			long: "The token is asked for, or read from standard input or a file; it never stands in a command line.", example: "crm cluster join a"},
		{name: "leave", short: "Take this node out of the cluster", run: clusterLeave},
		{name: "remove", args: "NODE", short: "Take another node out of the cluster", max: 1, flags: removeFlags, run: clusterRemove, complete: theNodes},
		{name: "status", aliases: []string{"st"}, short: "Say who is in the cluster and how it is", shows: showsBeside(tellClusterStatus, clusterStatus)},
		{name: "link", args: "list | add [NODE=]ADDRESS… | remove [NODE=]ADDRESS…", short: "Show, add or remove the links between the nodes", min: 1, max: 1 + 32*4, shows: shows(clusterLink, tellLinks),
			long: "An address without a name is this node's. A link is not removed if that would cut a node off.", example: "crm cluster link add a=10.1.0.1 b=10.1.0.2 c=10.1.0.3"},
		{name: "address", args: "[NODE=]ADDRESS[,ADDRESS…]…", short: "Tell a stopped node the new addresses of itself and of the others", min: 1, max: 32 * 4, run: clusterAddress,
			long: "The addresses replace all that the named nodes had. An address without a name is this node's.", example: "crm cluster address a=10.2.0.1 b=10.2.0.2 c=10.2.0.3"},
		{name: "timing", short: "Show derived and measured times", shows: shows(clusterTiming, tellTiming)},
		{name: "rotate-keys", short: "Replace the cluster key on all nodes", flags: rotateFlags, run: clusterRotate},
		{name: "backup", args: "[--key-file FILE] FILE", short: "Write an archive for restore", min: 1, max: 1, flags: keyFileFlag, run: clusterBackup,
			long: "It holds the configuration and the events. With --key-file it also holds the secrets of resources and the accounts of the console, sealed with the passphrase or key in that file, which restore asks for."},
		{name: "restore", args: "FILE", short: "Begin a cluster from a backup", min: 1, max: 1, flags: restoreFlags, run: clusterRestore},
		{name: "recover", args: "--lost NODE…", short: "Go on alone after a majority is gone for ever", flags: recoverFlags, run: clusterRecover,
			example: "crm cluster recover --lost b --lost c"},
	}...)
}

func cibCommands() []*command {
	return []*command{
		{name: "new", args: "NAME [force] [empty]", short: "Copy the CIB and work on the copy", min: 1, max: 4, run: cibNew},
		{name: "use", args: "[NAME|live]", short: "Work on a copy, or on the cluster again", max: 1, harmless: true, run: cibUse},
		{name: "commit", args: "[NAME [force]]", short: "Make a copy's configuration the cluster's", max: 2, changes: true, run: cibCommit},
		{name: "reset", args: "[NAME]", short: "Make a copy like the cluster again", max: 1, run: cibReset},
		{name: "delete", args: "[NAME]", short: "Delete a copy", max: 1, run: cibDelete},
		{name: "diff", args: "[NAME]", short: "Show what a copy has changed", max: 1, shows: shows(cibDiff, tellDifferences)},
		{name: "list", short: "List copies", shows: shows(cibList, printedLines)},
		{name: "import", args: "FILE [NAME]", short: "Make a copy of a file, such as a saved scheduler input", min: 1, max: 2, run: cibImport},
		{name: "cibstatus", args: "[show]", short: "Print the status section", max: -1, harmless: true, run: cibStatus},
	}
}

func optionCommands() []*command {
	list := []*command{
		{name: "show", args: "[NAME]", short: "Show the preferences", max: 1, shows: shows(showOptions, tellOptions)},
		{name: "set", args: "NAME VALUE", short: "Set a preference", min: 1, max: 2, harmless: true, run: setOption},
	}
	for _, name := range []string{"sort-elements", "wait", "force"} {
		list = append(list, &command{name: name, args: "yes|no", short: "Set " + name, max: 1, harmless: true, run: func(ctx context.Context, c *call) error {
			c.args = append([]string{name}, c.args...)
			return setOption(ctx, c)
		}})
	}
	return list
}
