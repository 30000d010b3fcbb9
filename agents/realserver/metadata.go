package realserver

import "systole/resources"

// Metadata describes the agent's parameters and actions.
var Metadata = resources.Metadata{
	Name: "realserver", Version: "1.0", API: "1.0",
	Short: "Makes this node a real server behind an LVS director",
	Long: "Prepares a node to receive traffic from an LVS director. Run the agent as a clone on the real servers, and order it after the load-balanced service. " +
		"For direct routing and tunnels, the agent adds the virtual IP to the node but does not advertise the address on the network. For NAT, the agent routes replies back through the director. " +
		"The stop operation first sets the node attribute lvs-drain-RESOURCE, which tells the director to send no new connections to this node. The operation then waits for existing connections to close.",
	Parameters: []resources.Parameter{
		{Name: "vip", Type: resources.ParamString, Short: "Virtual addresses",
			Long: "The IPv4 and IPv6 addresses of the virtual services, separated by spaces. Required unless mode=nat."},
		{Name: "mode", Type: resources.ParamString, Default: "dr", Short: "How the director forwards",
			Long: "Use \"dr\" for direct routing, \"tun\" for a tunnel (the node decapsulates the packets and replies directly), or \"nat\" for masquerading (replies go back through the director)."},
		{Name: "nic", Type: resources.ParamString, Short: "Device that holds the addresses",
			Long: "With mode=dr, the default is lo. With mode=tun, the default is tunl0 for IPv4 and ip6tnl0 for IPv6; the agent creates these devices if necessary. With mode=nat, specify the device that leads to the gateway; the default is the device that has a direct route to the gateway."},
		{Name: "gateway", Type: resources.ParamString, Short: "The director's internal address (mode=nat)",
			Long: "Replies are routed through this address. Use a virtual IP that moves with the active director. If not set, routing is left unchanged, and the node's default gateway must be the director."},
		{Name: "ports", Type: resources.ParamString, Short: "Ports of the service",
			Long: "Separate the port numbers with spaces or commas. The stop operation waits until the TCP connections on these ports have closed. If you list no ports, it waits for all connections to the virtual addresses, or with mode=nat for none. The ports also limit what the gateway parameter applies to: only TCP and UDP replies from these ports are routed through the gateway. If you list no ports, the gateway is used for all traffic to other networks."},
		{Name: "drain_timeout", Type: resources.ParamTime, Default: "30s", Short: "Drain timeout",
			Long: "How long the stop operation waits for established connections to close; 0 disables draining. The wait ends at least two seconds before the operation times out, so make the stop timeout longer than drain_timeout."},
		{Name: "backend", Type: resources.ParamString, Short: "Resource that all requests need",
			Long: "For a web server whose files or database are on another node, " +
				"name the primitive that provides them. " +
				"The stop operation then drains only while that primitive is active " +
				"and nothing has failed on this node, " +
				"so it never delays a failover. It also resets idle connections, instead of waiting for them to close."},
	},
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "20s"}, {Name: "stop", Timeout: "60s"}, {Name: "monitor", Timeout: "20s", Interval: "10s", Depth: "0"},
		{Name: "validate-all", Timeout: "20s"}, {Name: "meta-data", Timeout: "5s"},
	},
}
