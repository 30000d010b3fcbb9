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
	Long:  "Adds a route to a routing table and removes it when stopping. A route to the same destination that was added by something else is never replaced or removed.",
	Parameters: []resources.Parameter{
		{Name: "destination", Type: resources.ParamString, Required: true, Unique: true, Short: "Destination",
			Long: "A network address with a prefix length, a host address, or the word \"default\"."},
		{Name: "device", Type: resources.ParamString, Short: "Device",
			Long: "The outgoing device. Set this parameter, the gateway parameter, or both."},
		{Name: "gateway", Type: resources.ParamString, Short: "Gateway",
			Long: "The address of the next router."},
		{Name: "source", Type: resources.ParamString, Short: "Source address",
			Long: "The source address for packets that this node sends over the route; it must be configured on this node."},
		{Name: "table", Type: resources.ParamString, Short: "Routing table",
			Long: "The number of the table, or one of the names \"main\", \"local\" and \"default\". If not set, the main table is used."},
		{Name: "metric", Type: resources.ParamInteger, Default: "0", Short: "Metric",
			Long: "Among routes to the same destination, the one with the lowest metric is used. 0 uses the kernel's default."},
		{Name: "onlink", Type: resources.ParamBoolean, Default: "false", Short: "The gateway is on the device's link",
			Long: "Set this to true if the gateway is directly reachable but is outside the subnets of the device."},
		{Name: "skip", Type: resources.ParamBoolean, Default: "false", Short: "Skip adding the route",
			Long: "The resource counts as started but adds no route. Use this with a rule if a group needs the route on only some nodes. For example, \"params rule #uname eq b skip=true\" skips the route on node b."},
		{Name: "family", Type: resources.ParamString, Default: "detect", Short: "Address family",
			Long: "One of \"ip4\", \"ip6\" or \"detect\". With \"detect\", the family is taken from the destination or, for a default route, from the gateway."},
	},
	Actions: actions,
}

// SourceMetadata describes IPsrcaddr; the names are those of ocf:heartbeat:IPsrcaddr.
var SourceMetadata = resources.Metadata{
	Name: "IPsrcaddr", Version: "1.0", API: "1.0",
	Short: "Manages the preferred source address",
	Long: "Makes a virtual IP the source address of outgoing traffic, so that other hosts see the virtual IP instead of the node's address. This applies to traffic to the virtual IP's own subnet, and to traffic over one other route: the default route, unless you set the destination parameter. " +
		"The address must be on this node: colocate this resource with the IPaddr2 resource for the address, and order it after that resource. After a stop, the kernel chooses the source address again.",
	Parameters: []resources.Parameter{
		{Name: "ipaddress", Type: resources.ParamString, Required: true, Short: "Address to prefer",
			Long: "An IPv4 or IPv6 address of this node."},
		{Name: "cidr_netmask", Type: resources.ParamString, Short: "Prefix length of the address's subnet",
			Long: "The route to this subnet also gets the preferred source address. Give a number or a netmask. By default, the length is taken from the most specific route to the subnet on the address's device."},
		{Name: "destination", Type: resources.ParamString, Default: "0.0.0.0/0", Short: "Destination of the route",
			Long: "The route whose source address is set; 0.0.0.0/0 means the default route, for IPv6 as well."},
		{Name: "proto", Type: resources.ParamString, Short: "Protocol of the route to change",
			Long: "Selects the route by its routing protocol, which shows how the route was created. Give a protocol number, or one of \"kernel\", \"boot\", \"static\", \"dhcp\" and \"ra\"."},
		{Name: "metric", Type: resources.ParamString, Short: "Metric of the route to change",
			Long: "Needed only if several routes go to the destination."},
		{Name: "table", Type: resources.ParamString, Short: "Routing table",
			Long: "The number of the table, or one of the names \"main\", \"local\" and \"default\". If not set, the main table is used."},
	},
	Actions: actions,
}
