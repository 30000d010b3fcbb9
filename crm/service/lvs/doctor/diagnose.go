package doctor

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"systole/agents/ipvs/table"
	"systole/agents/realserver/survey"
)

// Fault is a kind of fault. The values appear in the output, and must not change.
type Fault string

// The faults.
const (
	AnswersARP    Fault = "answers-arp"    // a real server answers ARP for the virtual IP
	VIPMissing    Fault = "vip-missing"    // a real server lacks the virtual IP
	ARPSettings   Fault = "arp-settings"   // arp_ignore or arp_announce would let a real server answer ARP
	ReversePath   Fault = "rp-filter"      // what comes out of the tunnel is dropped
	NATGateway    Fault = "nat-gateway"    // replies do not pass the director
	IPForward     Fault = "ip-forward"     // the director does not route
	FullNATRules  Fault = "fullnat-rules"  // the director does not translate the source
	FullNATLocal  Fault = "fullnat-local"  // replies to the translated source do not reach the director
	ConntrackFull Fault = "conntrack-full" // there is no room for new translations
	TunnelMTU     Fault = "tunnel-mtu"     // full packets do not fit through the tunnel
	ModuleMissing Fault = "module-missing" // the kernel lacks a module or a tunnel device
	ServerDown    Fault = "server-down"    // a real server fails its checks
	NoServer      Fault = "no-server"      // the table has no server that takes connections
	PathDead      Fault = "path-dead"      // the checks pass, but test connections fail
	NATReplies    Fault = "nat-replies"    // connections reach the director, and their replies do not leave it
	FINDropped    Fault = "fin-dropped"    // the director does not see connections end
	SyncBlocked   Fault = "sync-blocked"   // the connection table does not reach a director
	NodeUnknown   Fault = "node-unknown"   // the node could not be examined
)

// Finding is a load balancing fault found on a node, and how to fix it.
type Finding struct {
	// Fault is the kind of fault, such as "vip-missing" or "rp-filter".
	Fault Fault  `json:"fault"`
	Node  string `json:"node,omitempty"`
	// What is a description of the fault.
	What   string `json:"what"`
	Remedy string `json:"remedy"`
}

// Site is the input of [Diagnose]: the facts of each node, and the nodes that the CIB makes directors.
type Site struct {
	Nodes     []Facts
	Directors []string
}

// externalAddrs stand for clients on the internet in route lookups. They are reserved by RFC 2544 and RFC 5180.
var externalAddrs = []netip.Addr{netip.MustParseAddr("198.18.0.1"), netip.MustParseAddr("2001:2::1")}

// Diagnose compares each node's facts with what the active directors' IPVS tables require. It does no I/O.
func Diagnose(s Site) []Finding {
	d := diagnosis{Site: s}
	for _, n := range s.Nodes {
		if n.Error != "" {
			d.report(NodeUnknown, n.Node, "the node could not be examined: "+n.Error, "for details, run crm lvs doctor --local on "+n.Node)
		}
	}
	for _, name := range s.Directors {
		if n := d.node(name); n != nil && n.Modules["ip_vs"] == "missing" {
			d.report(ModuleMissing, name, "this director's kernel has no IPVS support", "install the kernel module ip_vs (modprobe ip_vs must work), or boot a kernel that has it")
		}
	}
	for i := range s.Nodes {
		n := &s.Nodes[i]
		d.checkSync(n)
		for _, v := range n.Services {
			if n.isActiveDirector(v) {
				d.checkService(n, v)
			}
		}
	}
	slices.SortStableFunc(d.findings, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Fault, b.Fault), cmp.Compare(a.What, b.What))
	})
	return slices.Compact(d.findings)
}

type diagnosis struct {
	Site
	findings []Finding
}

func (d *diagnosis) report(f Fault, node, what, remedy string) {
	d.findings = append(d.findings, Finding{f, node, what, remedy})
}

func (d *diagnosis) node(name string) *Facts {
	if i := slices.IndexFunc(d.Nodes, func(n Facts) bool { return n.Node == name }); i >= 0 {
		return &d.Nodes[i]
	}
	return nil
}

// nodeWithIP returns the node that has an address, or nil for a machine outside the cluster.
func (d *diagnosis) nodeWithIP(ip netip.Addr) *Facts {
	for i := range d.Nodes {
		if len(d.Nodes[i].devicesWith(ip)) > 0 {
			return &d.Nodes[i]
		}
	}
	return nil
}

// checkService runs all checks for one virtual service of an active director.
func (d *diagnosis) checkService(director *Facts, s Service) {
	before := len(d.findings)
	vip := s.Addr.Addr()
	d.checkARPClaims(director, vip)
	for _, server := range s.Down {
		d.report(ServerDown, director.Node, "a real server of "+s.Service+" fails its check: "+server, "repair the server or its check, or open the port in the server's firewall")
	}
	if !slices.ContainsFunc(s.Servers, func(r RealServer) bool { return r.Weight > 0 }) {
		d.report(NoServer, director.Node, s.Service+" has no server that takes connections", "repair or undrain a real server; crm lvs status lists them")
	}
	if s.FullNAT != nil {
		d.checkFullNAT(director, s)
	}
	for _, r := range s.Servers {
		n := d.nodeWithIP(r.Addr.Addr())
		if n == nil || n == director || s.translates(r) { // not a member, local, or FULLNAT
			continue
		}
		switch r.Forward {
		case table.DirectRouting:
			d.checkVIP(n, vip, "lo")
		case table.Tunneling:
			d.checkTunnel(director, n, r, vip)
		case table.Masquerade:
			d.checkMasquerade(director, n, r, s)
		}
	}
	if len(d.findings) == before {
		d.checkTrials(director, s)
	}
	// A dropped FIN needs the same firewall rules as NATReplies, so it is not reported in addition.
	if !slices.ContainsFunc(d.findings[before:], func(f Finding) bool { return f.Fault == NATReplies }) {
		d.checkFINs(director, s)
	}
}

// checkARPClaims reports each MAC address other than the director's that answers for the virtual IP.
func (d *diagnosis) checkARPClaims(director *Facts, vip netip.Addr) {
	if !vip.IsValid() {
		return
	}
	var own []string
	for _, l := range director.Links {
		own = append(own, l.Hardware)
	}
	seen := map[string]bool{}
	for _, asker := range d.Nodes {
		for _, c := range asker.Claims {
			if c.VIP != vip || slices.Contains(own, c.Hardware) || seen[c.Hardware] {
				continue
			}
			seen[c.Hardware] = true
			if n := d.nodeWithMAC(c.Hardware); n != nil {
				d.report(AnswersARP, n.Node, fmt.Sprintf("this node answers ARP or neighbour requests for %v (with the MAC address %s), but only the director, %s, should answer them", vip, c.Hardware, director.Node),
					"run ocf:systole:realserver on this node, or set net.ipv4.conf.all.arp_ignore=1 and arp_announce=2 and keep the virtual IP only on lo; then flush the routers' ARP caches")
			} else {
				d.report(AnswersARP, "", fmt.Sprintf("a machine outside this cluster (MAC address %s) answers ARP or neighbour requests for %v", c.Hardware, vip), "locate that machine in your switches' MAC address tables, and remove the virtual IP from the machine")
			}
		}
	}
}

func (d *diagnosis) nodeWithMAC(hardware string) *Facts {
	for i := range d.Nodes {
		if slices.ContainsFunc(d.Nodes[i].Links, func(l survey.Link) bool { return l.Hardware == hardware }) {
			return &d.Nodes[i]
		}
	}
	return nil
}

// checkVIP checks that a real server has the virtual IP, and does not answer ARP for it. device is named in the remedy.
func (d *diagnosis) checkVIP(n *Facts, vip netip.Addr, device string) {
	if !vip.IsValid() { // a firewall mark does not say which address its packets have
		return
	}
	if len(n.devicesWith(vip)) == 0 {
		d.report(VIPMissing, n.Node, fmt.Sprintf("this node is a real server for %v but does not have that address configured, so it drops the packets that the director forwards", vip),
			fmt.Sprintf("run ocf:systole:realserver on this node with vip=%v, or run ip address add %v/%d dev %s", vip, vip, vip.BitLen(), device))
	}
	if vip.Is6() {
		return // neighbour solicitations are answered only on the NIC that has the address
	}
	var wrong []string
	for _, l := range n.Links {
		if !l.Up || l.Hardware == "" {
			continue
		}
		if v := n.effectiveSysctl("arp_ignore", l.Name); v != 1 && v != 2 && v != 8 { // with these values, the kernel does not answer for addresses on lo
			wrong = append(wrong, fmt.Sprintf("arp_ignore on %s is %d, not 1", l.Name, v))
		}
		if v := n.effectiveSysctl("arp_announce", l.Name); v < 2 {
			wrong = append(wrong, fmt.Sprintf("arp_announce on %s is %d, not 2", l.Name, v))
		}
	}
	if len(wrong) > 0 {
		d.report(ARPSettings, n.Node, "this node would answer ARP requests for a virtual address: "+strings.Join(wrong, ", "),
			"run ocf:systole:realserver on this node, or run sysctl -w net.ipv4.conf.all.arp_ignore=1 net.ipv4.conf.all.arp_announce=2 (a higher value on an interface overrides conf.all)")
	}
}

// tunnelOf returns a tunnel's receiving device, its kernel module, and the bytes that it adds to a packet.
func tunnelOf(r RealServer, v4 bool) (device, module string, overhead int) {
	header := 20 // the outer IPv4 header; that of IPv6 has 40 bytes
	if !r.Addr.Addr().Is4() {
		header = 40
	}
	switch r.Tunnel {
	case table.GUE:
		return "", "fou", header + 8 + 4 // UDP and GUE
	case table.GRE:
		return "gre0", "ip_gre", header + 4
	}
	if !r.Addr.Addr().Is4() || !v4 {
		return "ip6tnl0", "ip6_tunnel", header
	}
	return "tunl0", "ipip", header
}

func (d *diagnosis) checkTunnel(director, n *Facts, r RealServer, vip netip.Addr) {
	device, module, overhead := tunnelOf(r, vip.Is4() || !vip.IsValid())
	if n.Modules[module] == "missing" {
		d.report(ModuleMissing, n.Node, fmt.Sprintf("the director forwards through a tunnel, but the kernel has no module %s", module), "install the kernel module "+module+" (modprobe "+module+" must work)")
		return
	}
	d.checkVIP(n, vip, cmp.Or(device, "lo"))
	if device != "" {
		i := slices.IndexFunc(n.Links, func(l survey.Link) bool { return l.Name == device })
		switch {
		case i < 0:
			d.report(ModuleMissing, n.Node, fmt.Sprintf("the director forwards through a tunnel, but there is no device %s to receive the packets: the module %s is not loaded", device, module), "run modprobe "+module+" and ip link set "+device+" up, or run ocf:systole:realserver with mode=tun")
		case !n.Links[i].Up:
			d.report(ModuleMissing, n.Node, fmt.Sprintf("the device %s, which receives the director's tunneled packets, is down", device), "run ip link set "+device+" up, or run ocf:systole:realserver with mode=tun")
		}
		if v := n.effectiveSysctl("rp_filter", device); i >= 0 && vip.Is4() && v == 1 {
			d.report(ReversePath, n.Node, fmt.Sprintf("rp_filter on %s is 1, so packets from the tunnel are dropped (their return route uses another interface)", device),
				"run ocf:systole:realserver with mode=tun, or run sysctl -w net.ipv4.conf."+device+".rp_filter=2")
		}
	}
	d.checkTunnelMTU(director, n, r, overhead)
}

// checkTunnelMTU checks that the largest packet which the real server's MSS allows fits through the tunnel.
func (d *diagnosis) checkTunnelMTU(director, n *Facts, r RealServer, overhead int) {
	toRealServer, ok := director.route(r.Addr.Addr())
	outside, known := n.externalRoute(r.Addr.Addr().Is4())
	if !ok || !known || toRealServer.MTU == 0 || outside.MTU == 0 {
		return
	}
	headers := 40 // of IP and TCP
	if !r.Addr.Addr().Is4() {
		headers = 60
	}
	largest := outside.MTU
	if outside.MSS > 0 {
		largest = min(largest, outside.MSS+headers)
	}
	if fits := toRealServer.MTU - overhead; largest > fits {
		d.report(TunnelMTU, n.Node, fmt.Sprintf("clients may send packets of %d bytes, but only %d bytes fit through the tunnel from %s, so uploads will hang if ICMP is filtered", largest, fits, director.Node),
			fmt.Sprintf("raise the MTU between director and real servers by %d, or run this on %s: ip route change default via … advmss %d", overhead, n.Node, fits-headers))
	}
}

// checkForwarding checks that a director has IP forwarding enabled, which the replies of NAT need.
func (d *diagnosis) checkForwarding(director *Facts, s Service, v4 bool) {
	key, remedy := "net.ipv4.ip_forward", "run sysctl -w net.ipv4.ip_forward=1, or use ocf:systole:ipvs, which sets it for you"
	if !v4 {
		key = "net.ipv6.conf.all.forwarding"
		remedy = "use ocf:systole:ipvs, which enables forwarding for you. If you enable forwarding manually instead, first set accept_ra=2 on any interface that gets its default route from router advertisements; otherwise that route will be lost"
	}
	if director.Settings[key] == "0" {
		d.report(IPForward, director.Node, fmt.Sprintf("this node uses masquerading for %s but does not forward packets: %s is 0", s.Service, key), remedy)
	}
}

// checkMasquerade checks that a NAT server's replies pass through the director, by a policy rule or the default route.
func (d *diagnosis) checkMasquerade(director, n *Facts, r RealServer, s Service) {
	v4 := r.Addr.Addr().Is4()
	d.checkForwarding(director, s, v4)
	for _, rule := range n.Replies {
		if rule.Port == r.Addr.Port() && len(director.devicesWith(rule.Gateway)) > 0 {
			return
		}
	}
	outside, known := n.externalRoute(v4)
	if !known || len(director.devicesWith(outside.Gateway)) > 0 {
		return
	}
	gateway := "none"
	if outside.Gateway.IsValid() {
		gateway = outside.Gateway.String()
	}
	d.report(NATGateway, n.Node, fmt.Sprintf("this node's replies for %s must pass through the director %s, but this node's gateway is %s", s.Service, director.Node, gateway),
		"run ocf:systole:realserver on this node with mode=nat; set the agent's ports parameter, and set its gateway parameter to an address that moves with the director")
}

// checkTrials reports failed test connections. It runs only if no other finding explains them.
func (d *diagnosis) checkTrials(director *Facts, s Service) {
	rateLimit := ""
	if director.Limited {
		rateLimit = "if this director's firewall limits the rate of connections to the port (ufw limit), open it without a limit; otherwise "
	}
	for i := range d.Nodes {
		n := &d.Nodes[i]
		if d.bypassesDirector(n, s) {
			continue
		}
		for _, t := range n.Trials {
			arrived := director.stateOf(t) != ""
			portIsOpen := arrived || t.Failed < t.Times
			// A node that has the virtual IP itself makes no test connections, but may have sent the raw SYN and FIN.
			onlyTraced := t.Times == 0 && t.Client.IsValid() && director.Traced != nil
			switch {
			case t.To != s.Addr: // a trial of another service
			case t.Failed > 0 && portIsOpen && s.masqueraded() != nil && s.FullNAT == nil:
				d.report(NATReplies, director.Node, fmt.Sprintf("connections from %s to %s reach this director, but %d of %d fail (%s)",
					n.Node, s.Service, t.Failed, t.Times, t.Error),
					rateLimit+"check that the real servers' gateway is the director, and let each director's firewall forward their replies"+
						director.commandsFor(s))
			case onlyTraced && !arrived:
				d.report(PathDead, director.Node, fmt.Sprintf("a connection from %s to %s has not reached this director's table", n.Node, s.Service),
					rateLimit+"open the port in this node's firewall")
			case t.Failed > 0:
				d.report(PathDead, director.Node, fmt.Sprintf("out of %d connections from %s to %s, %d failed (%s), even though some real servers are passing their health checks", t.Times, n.Node, s.Service, t.Failed, t.Error),
					rateLimit+"check the director for a firewall that closes the port, and the real servers for a firewall, a service that does not listen on the virtual address, or a missing route to the clients (ss -ltn, ip route get); to see which server does not answer, run crm lvs list -c on the director")
			}
		}
	}
}

// bypassesDirector reports whether a node's test connections say nothing about real clients. That is so if the node is
// a masqueraded server itself, or is on such a server's subnet, so that replies reach it without the director.
func (d *diagnosis) bypassesDirector(n *Facts, s Service) bool {
	return slices.ContainsFunc(s.Servers, func(r RealServer) bool {
		if r.Forward != table.Masquerade || s.translates(r) {
			return false
		}
		server := d.nodeWithIP(r.Addr.Addr())
		if server == n {
			return true
		}
		if server != nil && slices.ContainsFunc(server.Replies, func(p survey.Reply) bool { return p.Port == r.Addr.Port() }) {
			return false // a policy rule sends this server's replies through the director
		}
		toServer, ok := n.route(r.Addr.Addr())
		toVIP, known := n.route(s.Addr.Addr())
		onServerSubnet := ok && toServer.Device != "" && !toServer.Gateway.IsValid()
		return onServerSubnet && (!known || toVIP.Device == toServer.Device)
	})
}

// isActiveDirector reports whether the node has the service's address on a NIC. A real server or a standby has it on
// lo. A firewall mark service has no address, and always counts as active.
func (f *Facts) isActiveDirector(s Service) bool {
	if !s.Addr.IsValid() {
		return true
	}
	return slices.ContainsFunc(f.devicesWith(s.Addr.Addr()), func(device string) bool {
		return slices.ContainsFunc(f.Links, func(l survey.Link) bool { return l.Name == device && l.Hardware != "" })
	})
}

func (f *Facts) devicesWith(ip netip.Addr) (devices []string) {
	for _, a := range f.Addresses {
		if a.IP == ip && ip.IsValid() && !ip.IsLoopback() {
			devices = append(devices, a.Device)
		}
	}
	return devices
}

// effectiveSysctl returns the value of an IPv4 sysctl for a device: the larger of conf.all and the device's own.
func (f *Facts) effectiveSysctl(setting, device string) int {
	value := 0
	for _, d := range []string{"all", device} {
		var n int
		if _, err := fmt.Sscan(f.Settings["net.ipv4.conf."+d+"."+setting], &n); err == nil {
			value = max(value, n)
		}
	}
	return value
}

func (f *Facts) route(to netip.Addr) (survey.Route, bool) {
	i := slices.IndexFunc(f.Routes, func(r survey.Route) bool { return r.To == to })
	if i < 0 {
		return survey.Route{}, false
	}
	return f.Routes[i], true
}

// externalRoute returns the node's route to clients on the internet. known is false if it was not looked up.
func (f *Facts) externalRoute(v4 bool) (r survey.Route, known bool) {
	if v4 {
		return f.route(externalAddrs[0])
	}
	return f.route(externalAddrs[1])
}
