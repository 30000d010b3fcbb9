package options

import "systole/resources"

// metaAttributes are what can be said of any resource besides its agent's parameters.
var metaAttributes = []resources.Parameter{
	truth("allow-migrate", "false", "Whether the resource may move without being stopped, if its agent can do that"),
	truth("allow-unhealthy-nodes", "false", "Whether the resource stays on a node whose health is bad"),
	number("clone-max", "", "How many instances run in the whole cluster; by default one for each node"),
	number("clone-min", "1", "How many instances must run before what comes after the clone may start"),
	number("clone-node-max", "1", "How many instances run on one node"),
	text("container", "", "The resource that this one runs inside of; written by the cluster"),
	choice("container-attribute-target", "", "Whose attributes count for a bundle's scores: the container's, or the host's", "", "host"),
	truth("critical", "true", "Whether what is placed with this resource moves with it when it fails; false lets the others stay where they are"),
	span("failure-timeout", "0", "After how long a failure is forgotten; 0 is never"),
	truth("globally-unique", "false", "Whether each instance of a clone does something of its own, so that several may be on one node. Init scripts and systemd units cannot tell instances apart, and ignore it"),
	truth("interleave", "false", "Whether an instance of a clone waits only for the instance on its own node, not for all"),
	truth("is-managed", "true", "Whether the cluster starts and stops the resource"),
	truth("maintenance", "false", "Whether the cluster leaves the resource alone and does not watch it either"),
	number("master-max", "1", "The former name of promoted-max"),
	number("master-node-max", "1", "The former name of promoted-node-max"),
	text("migration-threshold", "INFINITY", "After how many failures the resource leaves the node"),
	choice("multiple-active", "stop_start", "What to do with a resource found running on several nodes: stop all and start one, stop all, stop those that should not run, or leave it alone",
		"stop_start", "stop_only", "stop_unexpected", "block"),
	truth("notify", "false", "Whether all instances of a clone are told when one starts, stops or is promoted"),
	truth("ordered", "false", "Whether the instances of a clone start one after the other"),
	number("priority", "0", "Who keeps running when not all can: the higher number"),
	truth("promotable", "false", "Whether instances of a clone can be promoted"),
	number("promoted-max", "1", "How many instances are promoted in the whole cluster"),
	number("promoted-node-max", "1", "How many instances are promoted on one node"),
	text("provides", "", "unfencing for a fence device that only cuts nodes off from shared disks, and must let them in again before they run anything"),
	simulated(text("remote-addr", "", "Address of the guest node that the resource is; by default its name")),
	simulated(truth("remote-allow-migrate", "true", "Whether the connection to a guest node may move live")),
	simulated(span("remote-connect-timeout", "60s", "How long the connection to a guest node may take")),
	simulated(text("remote-node", "", "Name of the guest node that the resource is")),
	simulated(number("remote-port", "3121", "Port of the guest node")),
	text("requires", "", "What must be before the resource may start: nothing, quorum, fencing (the default where fencing is on) or unfencing"),
	text("resource-stickiness", "0", "How much the resource likes to stay where it is; the default is 1 for clones"),
	choice("target-role", "Started", "What the resource should be", "Started", "Stopped", "Promoted", "Unpromoted"),
}

// operationAttributes are what can be said of an operation.
var operationAttributes = []resources.Parameter{
	number("OCF_CHECK_LEVEL", "0", "How thoroughly a monitor looks, as the agent defines it"),
	truth("enabled", "true", "Whether the operation is run"),
	span("interval", "0", "How often the operation is run; 0 is only when needed"),
	text("interval-origin", "", "A moment from which the intervals are counted"),
	text("name", "", "The action: start, stop, monitor and so on"),
	text("on-fail", "", "What follows a failure: ignore, block, stop, restart (the default), demote, fence (the default of stop, where fencing is on), standby or restart-container"),
	kept(truth("record-pending", "true", "Whether the status shows the operation while it runs"), "a start, promotion or migration is always shown as pending, and no other operation is."),
	text("role", "", "Only in this role: Started, Stopped, Promoted or Unpromoted"),
	span("start-delay", "0", "How long to wait before the operation"),
	span("timeout", "20s", "How long the operation may take"),
}

// MetaAttributes are the names of the meta attributes of resources, sorted.
func MetaAttributes() []string { return names(metaAttributes) }

// OperationAttributes are the names of the attributes of operations, sorted.
func OperationAttributes() []string { return names(operationAttributes) }

// MetaAttributeTable and OperationAttributeTable are the same with what the manual says of them.
func MetaAttributeTable() []resources.Parameter { return metaAttributes }

// OperationAttributeTable is the table of the attributes of operations.
func OperationAttributeTable() []resources.Parameter { return operationAttributes }

func names(of []resources.Parameter) []string {
	out := make([]string, len(of))
	for i, p := range of {
		out[i] = p.Name
	}
	return out
}
