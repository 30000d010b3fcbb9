package options

import "systole/resources"

// text, truth, number, span and choice declare an option of that type, with its default and short description.
func text(name, def, short string) resources.Parameter {
	return resources.Parameter{Name: name, Type: resources.ParamString, Default: def, Short: short}
}

func truth(name, def, short string) resources.Parameter {
	return resources.Parameter{Name: name, Type: resources.ParamBoolean, Default: def, Short: short}
}

func number(name, def, short string) resources.Parameter {
	return resources.Parameter{Name: name, Type: resources.ParamInteger, Default: def, Short: short}
}

func span(name, def, short string) resources.Parameter {
	return resources.Parameter{Name: name, Type: resources.ParamTime, Default: def, Short: short}
}

func choice(name, def, short string, values ...string) resources.Parameter {
	return resources.Parameter{Name: name, Type: resources.ParamSelect, Default: def, Short: short, Values: values}
}

func long(p resources.Parameter, text string) resources.Parameter {
	p.Long = text
	return p
}

// ignored marks an option that is accepted for compatibility but has no effect. instead explains why.
func ignored(p resources.Parameter, instead string) resources.Parameter {
	return long(p, "Accepted for compatibility, but has no effect: "+instead)
}

// simulated marks an attribute of guest nodes, which only crm_simulate supports.
func simulated(p resources.Parameter) resources.Parameter {
	return long(p, "This has no effect in a running cluster: crm_simulate can simulate guest nodes (Pacemaker Remote), but the cluster does not run them.")
}

var noQuorum = long(choice("no-quorum-policy", "stop", "What a partition without quorum does with its resources", "stop", "freeze", "ignore", "demote", "suicide"),
	"\"stop\" stops them. \"freeze\" keeps them running but recovers nothing. \"ignore\" continues as if there were quorum. \"demote\" demotes promotable resources and stops the others. \"suicide\" fences the whole partition. "+
		"If a node's lease (its permission to run resources) expires, the node applies this policy on its own, without orders from the DC. It uses the last value that it acknowledged.")

// watchdogTimeout is a duration that also accepts the value -1.
var watchdogTimeout = func() resources.Parameter {
	p := long(span("stonith-watchdog-timeout", "0", "Time after which a lost node with a watchdog is assumed to have stopped"),
		"0 means that the watchdog is not relied on, and -1 means twice the timeout of the node's watchdog device. Any other value is a duration, and must be at least twice the device's timeout.")
	p.Values = []string{"-1"}
	return p
}()

var shutdownLock = truth("shutdown-lock", "false", "Whether the resources of a node that was shut down cleanly stay stopped until that node comes back")

const inputsElsewhere = "the \"inputs\" setting in systole.conf determines how many scheduler inputs each DC keeps."

// The options, grouped by the Pacemaker daemon whose metadata lists them. An option may be listed under two daemons.
//
// The tables are static data, so they cost a program nothing at startup.
var (
	controller = []resources.Parameter{
		long(text("dc-version", "none", "The Pacemaker release that the cluster is compatible with"), "crm_attribute reports this value whenever the cluster has a DC. The cluster does not write the value to the CIB, and setting it yourself has no effect."),
		text("cluster-infrastructure", "systole", "The cluster's messaging layer; the cluster sets this property itself"),
		text("cluster-name", "", "Name of the cluster, for display and for rules that use #cluster-name"),
		span("dc-deadtime", "20s", "How long the cluster waits for missing nodes at startup before it may fence them"),
		span("cluster-recheck-interval", "15min", "Maximum time between rechecks of the cluster state; date rules and failure-timeout take effect on time regardless of this setting"),
		long(text("load-threshold", "80%", "CPU load above which the cluster runs fewer concurrent actions on a node"), "A node whose load is above this threshold runs at most eight concurrent actions per CPU. This limit rises by one action per second for as long as no action finishes. When the DC's own load is above the threshold, all nodes run fewer concurrent actions."),
		long(number("node-action-limit", "0", "Maximum number of concurrent actions on one node"), "0 lets the cluster decide: up to 32, and fewer when the node is busier than load-threshold."),
		ignored(choice("fence-reaction", "stop", "What a node does when it learns that it has been fenced", "stop", "panic"), "a fenced node has lost its lease (its permission to run resources), so no-quorum-policy determines what it does."),
		ignored(span("election-timeout", "2min", "Timeout for electing a DC"), "the DC is the Raft leader, and the election timeout is derived from detect-within in systole.conf."),
		long(span("shutdown-escalation", "20min", "How long a node waits at shutdown for the cluster to move its resources away. After this time, the node stops the resources itself"),
			"If you set this to more than 20min, also raise TimeoutStopSec in systoled.service."),
		ignored(span("join-integration-timeout", "3min", "How long a node may take to join"), "a node joins with its first heartbeat."),
		ignored(span("join-finalization-timeout", "30min", "How long the last step of joining may take"), "a node joins with its first heartbeat."),
		ignored(span("transition-delay", "0s", "How long to wait for further events before handling them together"), "the cluster does not wait for further events; a new event aborts the transition in progress."),
		long(span("ride-out", "6s", "How long a node may be silent, beyond detect-within, before it is fenced and its resources are stopped"),
			"A node that returns in time carries on. Virtual IPs, directors and other resources without data still move after detect-within if they may "+
				"move without fencing. 0 treats every silent node as lost after detect-within."),
		watchdogTimeout,
		number("stonith-max-attempts", "10", "How many times in a row the cluster tries to fence a node. After that many failures, the cluster does not try again until the configuration changes or the next recheck is due"),
		long(choice("two-node-takeover", "fenced", "Which resources a node in a two-node cluster may take over without proof that its peer is powered off", "fenced", "addresses", "everything"),
			"With \"fenced\", the node takes over nothing until a fence device or stonith_admin --confirm provides that proof. With \"addresses\", the node takes over IP addresses, directors and any resource without shared data. An IP address may be active on both nodes if they cannot reach each other even over that address's network. With \"everything\", the node also takes over resources with shared data; if all links between the nodes fail, that data can be destroyed."),
		long(span("takeover-deadline", "0", "With two-node-takeover=everything, how long after its peer fell silent a node takes over resources with shared data"),
			"By then, a node that is isolated or whose daemon has died has stopped or killed its resources. The time includes ride-out, which is shortened to fit. "+
				"The shortest deadline is 2s plus three times detect-within. 0 waits for the sum of the stop timeouts instead."),
		long(choice("unfenced-takeover", "timeout", "When shared data fails over in a cluster of three or more voters without fencing", "timeout", "confirm"),
			"With \"timeout\", it fails over once the lost node has had the time to stop it. With \"confirm\", it waits for stonith_admin --confirm, as it does in a pair."),
		long(choice("voting-nodes", "all", "Which nodes have a vote", "all", "data"),
			"With \"data\", a node with needs-fencing=false has none, so its loss never stops the cluster, and two remaining nodes work as a two-node cluster. "+
				"The option has no effect if the cluster fences by watchdog and would keep fewer than three votes."),
		long(text("two-node-tiebreaker", "", "IP addresses (usually the gateway's) to ping when the other node in a two-node cluster stops responding"),
			"Separate the addresses with spaces. If a node cannot reach any of these addresses, it neither fences its peer nor takes over resources. If two-node-takeover is \"addresses\" or \"everything\", such a node also stops the resources that its peer may take over."),
		noQuorum,
		shutdownLock,
	}
	scheduler = []resources.Parameter{
		noQuorum,
		truth("symmetric-cluster", "true", "Whether resources may run on any node by default; if false, a resource runs only on nodes that a constraint allows"),
		truth("maintenance-mode", "false", "Whether the whole cluster is in maintenance mode, in which no resources are managed"),
		long(truth("start-failure-is-fatal", "true", "Whether a single failed start bans a resource from the node where it failed"), "If false, the resource is moved off the node only when migration-threshold is reached."),
		truth("enable-startup-probes", "true", "Whether the cluster probes a joining node for resources that are already running"),
		shutdownLock,
		span("shutdown-lock-limit", "0", "Maximum time for which shutdown-lock keeps a node's resources stopped; 0 means no limit"),
		long(truth("stonith-enabled", "true", "Whether the cluster fences nodes that have failed or whose state is unknown"), "Without fencing, the resources of a lost node start elsewhere only if the cluster can rely on the lost node to stop them. That is the case if no-quorum-policy was \"stop\" or \"suicide\" on that node. The cluster then waits until the lost node's lease has expired and the node has had time to stop the resources, and only then starts them elsewhere."),
		choice("stonith-action", "reboot", "The action used to fence a node", "reboot", "off", "poweroff"),
		span("stonith-timeout", "60s", "Timeout of a fence device action"),
		truth("have-watchdog", "false", "Whether the nodes have watchdog devices; the cluster sets this property itself"),
		truth("concurrent-fencing", "true", "Whether several nodes may be fenced at the same time"),
		long(truth("startup-fencing", "true", "Whether to fence nodes that have not been seen since the cluster started"), "If false, such a node is not fenced even though it may still be running resources, so data can be corrupted."),
		long(span("priority-fencing-delay", "0", "Extra delay before fencing the node running the highest-priority resources"), "The delay applies only when no more than half of the nodes are online; a node that must be fenced does not count as online. In a two-node cluster, the nodes take turns to fence each other, and each turn lasts this long (5s if this option is 0)."),
		span("cluster-delay", "60s", "Time allowed for messages between nodes, in addition to the action's own timeout"),
		long(number("batch-limit", "0", "Maximum number of concurrent actions in the whole cluster"), "0 means that only load-threshold and node-action-limit apply; -1 means no limit at all."),
		number("migration-limit", "-1", "Maximum number of concurrent live migrations per node; -1 means no limit"),
		truth("stop-all-resources", "false", "Whether all resources are kept stopped"),
		truth("stop-orphan-resources", "true", "Whether resources removed from the configuration are stopped"),
		truth("stop-orphan-actions", "true", "Whether the cluster cancels recurring operations that have been removed from the configuration"),
		ignored(truth("remove-after-stop", "false", "Whether the history of a stopped resource is deleted"), "the history stays until crm resource cleanup or refresh deletes it."),
		ignored(number("pe-error-series-max", "-1", "Number of scheduler inputs with errors to keep; -1 keeps all"), inputsElsewhere),
		ignored(number("pe-warn-series-max", "5000", "Number of scheduler inputs with warnings to keep"), inputsElsewhere),
		ignored(number("pe-input-series-max", "4000", "Number of ordinary scheduler inputs to keep"), inputsElsewhere),
		choice("node-health-strategy", "none", "How node attributes whose names begin with #health affect placement", "none", "migrate-on-red", "only-green", "progressive", "custom"),
		number("node-health-base", "0", "The base health score of every node"),
		number("node-health-green", "0", "The score of a health attribute that is green"),
		number("node-health-yellow", "0", "The score of a health attribute that is yellow"),
		text("node-health-red", "-INFINITY", "The score of a health attribute that is red"),
		long(text("accept-unfenced-data", "", "The date on which an administrator accepted the risk of writing shared data without fencing"),
			"With stonith-enabled=false, two nodes may write to a file system or a database at the same time after a failure, which destroys the data. While fencing is disabled, crm configure therefore refuses resources with shared data unless this property is set to a date, such as 2026-12-18. The status output continues to warn about the risk."),
		long(choice("placement-strategy", "default", "How utilization affects resource placement", "default", "utilization", "minimal", "balanced"),
			"\"default\" ignores utilization. \"utilization\" excludes nodes that are full. \"minimal\" also packs resources onto as few nodes as possible, and \"balanced\" spreads them evenly."),
	}
	manager = []resources.Parameter{
		long(truth("enable-acl", "false", "Whether access control lists limit what users may see and change"),
			"If true, every user except root and hacluster needs a role in the acls section. Root and hacluster always have full access."),
		ignored(number("cluster-ipc-limit", "500", "Maximum number of messages queued for a slow client"), "a slow client skips events, but always receives the latest one."),
	}
	fencer = []resources.Parameter{
		text("pcmk_host_argument", "port", "Name of the agent parameter that specifies the node to fence; \"none\" means that no such parameter is passed"),
		text("pcmk_host_map", "", "Mapping of node names to PDU ports or machine names, as node:port;node:port"),
		text("pcmk_host_list", "", "The nodes this device can fence, separated by commas or spaces"),
		long(choice("pcmk_host_check", "dynamic-list", "How to find out which nodes the device can fence: ask the device for a list (dynamic-list), use pcmk_host_list (static-list), ask the device for each node's status (status), or do not check (none)", "dynamic-list", "static-list", "status", "none"),
			"If pcmk_host_list or pcmk_host_map is set, the default is static-list."),
		span("pcmk_delay_max", "0s", "Maximum random delay before fencing; the delay keeps two nodes from fencing each other at the same time"),
		text("pcmk_delay_base", "0s", "Fixed delay before fencing; to set a different delay for each node, use the form node:time;node:time"),
		number("pcmk_action_limit", "1", "Maximum number of concurrent fencing actions on the device, across the cluster; -1 means no limit. Monitor operations do not count toward the limit"),
	}
	properties = [...][]resources.Parameter{scheduler, controller, manager}
)

// deviceActions returns the three parameters each action of a device may have.
func deviceActions() []resources.Parameter {
	var out []resources.Parameter
	for _, action := range []string{"reboot", "off", "on", "list", "monitor", "status"} {
		timeout, tries := "Timeout for the "+action+" action, overriding stonith-timeout", " within its timeout"
		switch action {
		case "reboot", "off", "on":
			tries = ", each time with the full timeout"
		case "monitor":
			timeout = "Timeout for starting and probing the device; a recurring monitor operation uses its own timeout"
		}
		out = append(out,
			text("pcmk_"+action+"_action", action, "Agent action to run instead of the "+action+" action"),
			span("pcmk_"+action+"_timeout", "60s", timeout),
			number("pcmk_"+action+"_retries", "2", "How many times the "+action+" action is tried"+tries))
	}
	return out
}
