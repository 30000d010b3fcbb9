package vip

import "systole/resources"

// Metadata describes the agent's parameters and actions. The names are those of ocf:heartbeat:IPaddr2,
// so that its configurations run unchanged.
var Metadata = resources.Metadata{
	Name: "IPaddr2", Version: "1.0", API: "1.0",
	Short: "Manages a virtual IPv4 or IPv6 address",
	Long: "Adds an address to a network device, announces it to the local network (gratuitous ARP or IPv6 neighbour advertisements), and removes it when stopping. " +
		"If this node loses contact with the cluster, the node's lease (its time-limited permission to run resources) expires. The address is then blocked automatically, provided that the kernel supports this feature.",
	Parameters: append([]resources.Parameter{
		{Name: "ip", Type: resources.ParamString, Required: true, Unique: true, Short: "IPv4 or IPv6 address",
			Long: "Use dotted quad or colon notation, without a prefix length."},
		{Name: "nic", Type: resources.ParamString, Short: "Network device",
			Long: "The device to add the address to; eth0:1 means eth0 with the label 1. By default, the routing table is used to find the device whose subnet contains the address."},
		{Name: "cidr_netmask", Type: resources.ParamString, Short: "Prefix length",
			Long: "Give a number such as 24, or a netmask such as 255.255.255.0. By default, the prefix length is taken from the device's route to the subnet. If there is no such route, the agent uses /32 for IPv4 or /128 for IPv6."},
		{Name: "broadcast", Type: resources.ParamString, Short: "Broadcast address",
			Long: "IPv4 only. The default is the last address of the subnet, which you can also write as \"+\". Use \"-\" for no broadcast address."},
		{Name: "iflabel", Type: resources.ParamString, Short: "Label of the address",
			Long: "A label appended to the device's name (eth0:label), for tools that show interfaces by label. IPv4 only."},
		{Name: "lvs_support", Type: resources.ParamBoolean, Default: "false", Short: "Keep the address on the loopback device after a stop",
			Long: "This parameter is for LVS direct routing. If true, stopping the resource moves the address to the loopback device, so that this node still accepts traffic from a director but does not announce the address. For IPv4, the sysctl net.ipv4.conf.all.arp_ignore must be 1, 2 or 8, so that the kernel does not answer ARP requests for addresses on lo. With any other value, the address is removed instead of being moved. The ocf:systole:realserver agent sets this sysctl for you."},
		{Name: "arp_interval", Type: resources.ParamInteger, Default: "200", Short: "Time between announcements, in milliseconds",
			Long: "The interval between the announcements that are sent after a start (see arp_count)."},
		{Name: "arp_count", Type: resources.ParamInteger, Default: "5", Short: "Number of announcements after a start",
			Long: "The first announcement is sent before the start operation completes, and the rest are sent in the background. A value of 0 disables both these announcements and the periodic ones (see announce_refresh). Neighbours then keep sending to the old node until their caches expire."},
		{Name: "arp_count_refresh", Type: resources.ParamInteger, Default: "0", Short: "Announcements in each monitor",
			Long: "How many announcements each recurring monitor sends."},
		{Name: "announce_refresh", Type: resources.ParamTime, Default: "60s", Short: "Time between periodic announcements",
			Long: "A neighbour or switch may miss the first announcements, so the agent goes on at doubling intervals, up to this one. It begins again when the device changes its MAC address, its carrier or its active port. A value of 0 disables these periodic announcements."},
		{Name: "arp_bg", Type: resources.ParamBoolean, Default: "true", Short: "Announce in the background",
			Long: "If false, the start operation does not complete until the last announcement has been sent."},
		{Name: "duplicate_check", Type: resources.ParamString, Default: "refuse", Short: "What to do when the address is in use",
			Long: "Before adding the address, the agent spends up to 20 ms checking whether another host has it. With \"refuse\", the start fails if the address is in use. With \"warn\", the agent only logs a warning. With \"off\", the check is skipped, and in a two-node cluster an ARP answer alone does not hold up a takeover."},
		{Name: "link_check", Type: resources.ParamBoolean, Default: "true", Short: "Fail over when the link is down",
			Long: "If true, the resource fails immediately when its device is down or has no carrier. The resource cannot restart on that node, so the address moves to another node. " +
				"When the link is back, the node clears the resource's failures automatically. The carrier check is skipped for tun and tap devices, for empty bridges, and for bridges that contain only tun or tap devices. If this parameter is false, the device only has to exist."},
		{Name: "link_up", Type: resources.ParamBoolean, Default: "false", Short: "Bring the device up",
			Long: "If true, a start brings up the device that nic names, unless the device was taken down after it had carried a virtual IP."},
		{Name: "drain_timeout", Type: resources.ParamTime, Default: "5s", Short: "Time for requests to finish in a planned stop",
			Long: "A planned stop holds back new TCP connections, waits up to this long for the requests under way, and resets the remaining connections before it removes the address. " +
				"Addresses that leave a node together share this time. " +
				"It never waits for more than a quarter of the stop's timeout. With 0, the address is removed at once and no connection is reset."},
		{Name: "flush_routes", Type: resources.ParamBoolean, Default: "false", Short: "Flush the routing cache after a stop",
			Long: "If true, a stop flushes the kernel's routing cache."},
		{Name: "lvs_ipv6_addrlabel", Type: resources.ParamBoolean, Default: "false", Short: "Do not use the IPv6 address as a source address",
			Long: "If true, this has the same effect as preferred_lft=0."},
		{Name: "nodad", Type: resources.ParamBoolean, Default: "true", Short: "Skip the kernel's IPv6 duplicate address detection",
			Long: "The kernel's check takes a second or more, during which the address is unusable. The agent's own check (see duplicate_check) does the same job faster."},
		{Name: "noprefixroute", Type: resources.ParamBoolean, Default: "false", Short: "No route for the subnet",
			Long: "If true, the kernel does not add a route to the address's subnet."},
		{Name: "preferred_lft", Type: resources.ParamString, Default: "forever", Short: "IPv6 preferred lifetime",
			Long: "A number of seconds, or \"forever\". A value of 0 keeps the address from being chosen as a source address."},
	}, claimParameters...),
	Actions: []resources.ActionSpec{
		{Name: "start", Timeout: "20s"},
		{Name: "stop", Timeout: "20s"},
		{Name: "status", Timeout: "20s", Interval: "10s", Depth: "0"},
		{Name: "monitor", Timeout: "20s", Interval: "10s", Depth: "0"},
		{Name: "meta-data", Timeout: "5s"},
		{Name: "validate-all", Timeout: "20s"},
	},
}

// unsupportedParams are parameters of ocf:heartbeat:IPaddr2 that are refused: ignoring them would misplace the address.
var unsupportedParams = []string{"mac", "network_namespace", "unique_clone_address"}
