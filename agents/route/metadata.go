package route

import "systole/resources"

var actions = []resources.ActionSpec{
	{Name: "start", Timeout: "20s"},
	{Name: "stop", Timeout: "20s"},
	{Name: "status", Timeout: "20s", Interval: "10s", Depth: "0"},
	{Name: "monitor", Timeout: "20s", Interval: "10s", Depth: "0"},
	{Name: "meta-data", Timeout: "5s"},
	{Name: "validate-all", Timeout: "20s"},
}

// RouteMetadata describes Route. The names are those of ocf:heartbeat:Route, so that
// its configurations run unchanged.
var RouteMetadata = resources.Metadata{
	Name: "Route", Version: "1.0", API: "1.0",
	Short: "Manages a route",
	Long:  "Adds a route to a routing table when the resource starts, and removes the route when the resource stops. The route has the protocol number 84, and the agent never replaces or removes any other, even an equal one.",
	Parameters: []resources.Parameter{
		{Name: "destination", Type: resources.ParamString, Required: true, Unique: true, Short: "Destination",
			Long: "A network address with a prefix length, a host address, or the word \"default\"."},
		{Name: "device", Type: resources.ParamString, Short: "Device",
			Long: "The outgoing device. Set this parameter, the gateway parameter, or both."},
		{Name: "gateway", Type: resources.ParamString, Short: "Gateway",
			Long: "The address of the next router."},
		{Name: "source", Type: resources.ParamString, Short: "Source address",
			Long: "The source address for packets that this node sends over the route. The address must be configured on this node."},
		{Name: "table", Type: resources.ParamString, Short: "Routing table",
			Long: "A table number, a name from /etc/iproute2/rt_tables, or one of the names \"main\", \"local\" and \"default\". If not set, the main table is used."},
		{Name: "metric", Type: resources.ParamInteger, Default: "0", Short: "Metric",
			Long: "Among routes to the same destination, the one with the lowest metric is used. A value of 0 selects the kernel's default metric."},
		{Name: "onlink", Type: resources.ParamBoolean, Default: "false", Short: "The gateway is on the device's link",
			Long: "Set this to true if the gateway is directly reachable but is outside the subnets of the device."},
		{Name: "skip", Type: resources.ParamBoolean, Default: "false", Short: "Skip adding the route",
			Long: "If true, the resource counts as started but adds no route. If a group needs the route on only some nodes, set this parameter with a rule. For example, \"params rule #uname eq b skip=true\" skips the route on node b."},
		{Name: "family", Type: resources.ParamString, Default: "detect", Short: "Address family",
			Long: "One of \"ip4\", \"ip6\" or \"detect\". With \"detect\", the family is taken from the destination or, for a default route, from the gateway."},
	},
	Actions: actions,
}

// SourceMetadata describes IPsrcaddr; the names are those of ocf:heartbeat:IPsrcaddr.
var SourceMetadata = resources.Metadata{
	Name: "IPsrcaddr", Version: "1.0", API: "1.0",
	Short: "Manages the preferred source address",
	Long: "Makes a virtual IP the source address of outgoing traffic, so that other hosts see the virtual IP instead of the node's address. The agent changes two routes: the route to the virtual IP's own subnet, and the default route. To have the agent change a different route in place of the default route, set the destination parameter. " +
		"The address must be on this node: colocate this resource with the IPaddr2 resource for the address, and order it after that resource. After a stop, the kernel chooses the source address again.",
	Parameters: []resources.Parameter{
		{Name: "ipaddress", Type: resources.ParamString, Required: true, Short: "Address to prefer",
			Long: "An IPv4 or IPv6 address of this node."},
		{Name: "cidr_netmask", Type: resources.ParamString, Short: "Prefix length of the address's subnet",
			Long: "Specify a prefix length or a netmask. The agent also sets the source address on the route to this subnet. By default, the agent finds the device that has the address, and uses the prefix length of that device's most specific route to the subnet."},
		{Name: "destination", Type: resources.ParamString, Default: "0.0.0.0/0", Short: "Destination of the route",
			Long: "The destination of the route on which the agent sets the source address. The value 0.0.0.0/0 means the default route, for both IPv4 and IPv6."},
		{Name: "proto", Type: resources.ParamString, Short: "Protocol of the route to change",
			Long: "Selects the route by its routing protocol, which shows how the route was created. Give a protocol number, or one of \"kernel\", \"boot\", \"static\", \"dhcp\" and \"ra\"."},
		{Name: "metric", Type: resources.ParamString, Short: "Metric of the route to change",
			Long: "Needed only if there are several routes to the destination."},
		{Name: "table", Type: resources.ParamString, Short: "Routing table",
			Long: "A table number, a name from /etc/iproute2/rt_tables, or one of the names \"main\", \"local\" and \"default\". If not set, the main table is used."},
	},
	Actions: actions,
}
