package options

import "systole/resources"

// metaAttributes describes the meta attributes of resources, for validation, completion and the manual.
var metaAttributes = []resources.Parameter{
	truth("accept-separate-data", "false", "Set to true on a database unit behind a virtual IP if its data is replicated or shared outside the cluster, "+
		"or may differ between the nodes. This ends the warning in crm health"),
	truth("allow-migrate", "false", "Whether the resource is live-migrated instead of being stopped and restarted; the resource's agent must support live migration"),
	truth("allow-unhealthy-nodes", "false", "Whether the resource may run on an unhealthy node"),
	text("client-page", "", "For a virtual IP: the paths or URLs, separated by spaces, that must work for clients, or \"none\". "+
		"Host names after the word \"except\" are left out. "+
		"By default, they are the front pages of its servers' sites"),
	text("client-ports", "", "For a virtual IP: the ports, separated by spaces, that must answer clients, or \"none\". "+
		"By default, they are those of its checks, its director and its servers"),
	number("clone-max", "", "Number of instances in the whole cluster; the default is one per node"),
	number("clone-min", "1", "Minimum number of running instances; until this number is reached, resources that are ordered after the clone cannot start"),
	number("clone-node-max", "1", "Maximum number of instances on one node"),
	text("container", "", "The resource inside which this resource runs; the cluster sets this attribute itself"),
	choice("container-attribute-target", "", "If set to \"host\", a bundle's scores are based on the node attributes of the container's host, not on the container's own attributes", "", "host"),
	truth("critical", "true", "Applies when this resource is colocated with another resource. If true, this resource can force the other resource to move, for example when this resource fails. If false, the other resource keeps running where it is"),
	span("failure-retry", "0", "Pause after which a resource that failures have left stopped is started again; it doubles with each failure, up to 16 times this value. "+
		"0 means never"),
	span("failure-timeout", "0", "Time after which a failure expires; 0 means never"),
	truth("globally-unique", "false", "Whether each clone instance is distinct, so that several can run on one node. Init scripts and systemd units cannot tell instances apart, and ignore this setting"),
	truth("interleave", "false", "Applies when this clone is ordered after another clone. If true, each instance waits only for the other clone's instance on the same node. If false, it waits for all instances of the other clone"),
	truth("is-managed", "true", "Whether the cluster starts and stops the resource"),
	truth("maintenance", "false", "Whether the resource is in maintenance mode, in which the cluster neither manages nor monitors it"),
	number("master-max", "1", "The former name of promoted-max"),
	number("master-node-max", "1", "The former name of promoted-node-max"),
	span("max-start-time", "", "How long a start may take while it shows progress. The default is one hour, unless the resource is promotable or has a start timeout; a unit's usual 100s does not count as one"),
	text("migration-threshold", "INFINITY", "Number of failures after which the resource is moved off a node"),
	choice("multiple-active", "stop_start", "What to do with a resource found running on several nodes: stop it everywhere and start it on one node (stop_start), stop it everywhere (stop_only), stop it only where it should not run (stop_unexpected), or leave it alone (block)",
		"stop_start", "stop_only", "stop_unexpected", "block"),
	truth("notify", "false", "Whether all instances of a clone are notified when an instance starts, stops or is promoted"),
	truth("ordered", "false", "Whether the instances of a clone start one after the other"),
	truth("parallel", "false", "Neighbouring members of a group that have this attribute start and stop at the same time. It has no effect on a group's first member"),
	number("priority", "0", "Priority of the resource; when not all resources can run, those with a higher priority keep running"),
	truth("promotable", "false", "Whether instances of a clone can be promoted"),
	number("promoted-max", "1", "Maximum number of promoted instances in the whole cluster"),
	number("promoted-node-max", "1", "Maximum number of promoted instances on one node"),
	text("provides", "", "Set to \"unfencing\" for a fence device that only cuts nodes off from shared storage. Such a device must restore a node's access before the node can run resources"),
	simulated(text("remote-addr", "", "Address of the guest node that this resource provides; the default is the guest node's name")),
	simulated(truth("remote-allow-migrate", "true", "Whether the connection to a guest node may be live-migrated")),
	simulated(span("remote-connect-timeout", "60s", "Timeout for connecting to a guest node")),
	simulated(text("remote-node", "", "Name of the guest node that this resource provides")),
	simulated(number("remote-port", "3121", "Port of the guest node")),
	text("requires", "", "What is required before the resource may start: \"nothing\", \"quorum\", \"fencing\" (the default when fencing is enabled) or \"unfencing\""),
	text("resource-stickiness", "0", "How strongly the resource prefers to stay on its current node; the default is 1 for clones"),
	text("same-files", "", "Files, directories and shell patterns, separated by spaces, that must be the same on all nodes that may run the resource. "+
		"They add to the files that the agent names, unless the list has the word \"only\". Paths after the word \"except\" may differ"),
	truth("shared-data", "true", "Set to false if the resource writes no data that another node uses, so that two-node-takeover=addresses may take it over. "+
		"It counts only for agents that the cluster does not know; a database or a file system always has shared data"),
	truth("supplementary", "false", "Set to true on a resource that only adds capacity to a service. Its failures are still reported, but it is no outage if it runs nowhere, "+
		"and it is not expected to fail over"),
	choice("target-role", "Started", "The state in which the cluster should keep the resource", "Started", "Stopped", "Promoted", "Unpromoted"),
	text("template-edition", "", "The version of the template's files that a site has; crm template sets it"),
	truth("template-paused", "false", "Whether crm template has stopped the resource for an update; its next run starts it again"),
}

// operationAttributes describes the attributes of operations.
var operationAttributes = []resources.Parameter{
	number("OCF_CHECK_LEVEL", "0", "Depth of the monitor check, as defined by the agent"),
	truth("enabled", "true", "Whether the operation is enabled"),
	span("interval", "0", "How often the operation runs; 0 means only when needed"),
	text("interval-origin", "", "Point in time from which the intervals of a recurring operation are counted"),
	text("name", "", "The action: start, stop, monitor and so on"),
	text("on-fail", "", "What to do when the operation fails: ignore, block, stop, restart (the default), demote, fence (the default for stop when fencing is enabled), standby or restart-container"),
	ignored(truth("record-pending", "true", "Whether the operation appears in the cluster status while it is running"), "starts, promotions and migrations are always shown as pending while they run, and other operations never are."),
	text("role", "", "Run the operation only in this role: Started, Stopped, Promoted or Unpromoted"),
	span("start-delay", "0", "How long to wait before running the operation"),
	span("timeout", "20s", "Timeout of the operation"),
}

// MetaAttributes returns the names of the meta attributes of resources, sorted.
func MetaAttributes() []string { return names(metaAttributes) }

// OperationAttributes returns the names of the attributes of operations, sorted.
func OperationAttributes() []string { return names(operationAttributes) }

// MetaAttributeTable returns the meta attributes of resources with their descriptions.
func MetaAttributeTable() []resources.Parameter { return metaAttributes }

// OperationAttributeTable returns the table of the attributes of operations.
func OperationAttributeTable() []resources.Parameter { return operationAttributes }

func names(of []resources.Parameter) []string {
	out := make([]string, len(of))
	for i, p := range of {
		out[i] = p.Name
	}
	return out
}
