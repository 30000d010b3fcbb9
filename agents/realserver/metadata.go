package realserver

import "systole/resources"

// Metadata describes the agent.
var Metadata = resources.Metadata{
	Name: "realserver", Version: "1.0", API: "1.0",
	Short: "Makes this node a real server of an LVS site",
	Long: "Run it as a clone on the nodes behind the director, ordered after the service they offer. " +
		"For direct routing and tunnels it adds the virtual IP to the node without advertising it on the network; for NAT it routes replies back through the director. " +
		"A stop first tells the director to send no new connections (node attribute lvs-drain-RESOURCE), then waits for existing connections to close.",
	Parameters: []resources.Parameter{
		{Name: "vip", Type: resources.ParamString, Short: "Virtual addresses",
			Long: "The IPv4 and IPv6 addresses of the virtual services, separated by spaces. Required unless mode=nat."},
		{Name: "mode", Type: resources.ParamString, Default: "dr", Short: "How the director forwards",
			Long: "dr is direct routing, tun is a tunnel (the node decapsulates and answers by itself), nat is masquerading (replies go back through the director)."},
		{Name: "nic", Type: resources.ParamString, Short: "Device that holds the addresses",
			Long: "Defaults to lo. For mode=tun the default is tunl0 for IPv4 and ip6tnl0 for IPv6, created if necessary. For mode=nat this is the device that leads to the gateway; by default, the one with a direct route to it."},
		{Name: "gateway", Type: resources.ParamString, Short: "The director's internal address (mode=nat)",
			Long: "Replies are routed through this address, which should move with the active director. If not set, routing is left unchanged, and the node's default gateway must be the director."},
		{Name: "ports", Type: resources.ParamString, Short: "Ports of the service",
			Long: "TCP ports whose connections a drain waits for, separated by spaces or commas. By default it waits for all connections to the virtual addresses, or for none with mode=nat. If gateway is set, only replies from these ports (TCP and UDP) are routed through it; with no ports, all traffic that leaves the node's own networks is."},
		{Name: "drain_timeout", Type: resources.ParamTime, Default: "30s", Short: "Drain timeout",
			Long: "How long a stop waits for established connections to close; 0 disables draining. The wait ends at least two seconds before the operation times out, so set a longer timeout for stop."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "20s"}, {Name: "stop", Timeout: "60s"}, {Name: "monitor", Timeout: "20s", Interval: "10s", Depth: "0"},
		{Name: "validate-all", Timeout: "20s"}, {Name: "meta-data", Timeout: "5s"},
	},
}
