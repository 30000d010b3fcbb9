package realserver

import (
	"cmp"
	"errors"
	"fmt"
	"hash/fnv"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/internal/addrs"
	"systole/agents/support/netquery"
)

// This file routes replies back through a NAT director. If ports are configured, policy rules send the replies from
// those ports to a separate table, whose only route leads to the director. That covers clients on the local network
// too, and leaves other traffic alone. Without ports, two /1 routes override the default route, which stays as it is.
// Our rules and routes are marked with a protocol number.
const (
	ownProtocol  = 83   // of routes and rules; not in rtnetlink.h, which leaves 64..185 to anybody
	rulePriority = 8300 // before main (32766)
	tablesFrom   = 0x53000000
)

// table returns the number of the routing table for a gateway. It is a hash of the address, so every start gets the same one.
func table(gateway netip.Addr) int {
	h := fnv.New32a()
	h.Write(gateway.AsSlice()) // a hash never fails
	return tablesFrom | int(h.Sum32()&0xffffff)
}

// gatewayDevice returns the device through which the gateway is directly reachable, or "" if no gateway is configured.
func (c config) gatewayDevice() (string, error) {
	if !c.gateway.IsValid() {
		return "", nil
	}
	if c.nic != "" {
		return c.nic, nil
	}
	routes, err := netlink.RouteGet(c.gateway.AsSlice())
	if err != nil || len(routes) == 0 {
		return "", fmt.Errorf("there is no route to the gateway %v: the gateway must be on a directly connected network (%w)", c.gateway, cmp.Or[error](err, syscall.ENETUNREACH))
	}
	if routes[0].Gw != nil {
		return "", fmt.Errorf("the gateway %v can be reached only through the router %v: the gateway must be on a directly connected network", c.gateway, routes[0].Gw)
	}
	link, err := netlink.LinkByIndex(routes[0].LinkIndex)
	if err != nil {
		return "", err
	}
	if routes[0].Type == unix.RTN_LOCAL {
		return "", fmt.Errorf("the gateway %v is one of this node's own addresses; if this node is also the director, omit the gateway parameter", c.gateway)
	}
	return link.Attrs().Name, nil
}

// routes returns the routes that this configuration needs.
func (c config) routes(device string) ([]netlink.Route, error) {
	if !c.gateway.IsValid() {
		return nil, nil
	}
	link, err := netlink.LinkByName(device)
	if err != nil {
		return nil, fmt.Errorf("cannot look up device %s: %w", device, err)
	}
	via := netlink.Route{
		LinkIndex: link.Attrs().Index, Gw: c.gateway.AsSlice(), Protocol: ownProtocol,
		Table: unix.RT_TABLE_MAIN, Family: addrs.Family(c.gateway), Flags: int(netlink.FLAG_ONLINK),
	}
	bits := c.gateway.BitLen()
	if len(c.ports) > 0 {
		via.Table = table(c.gateway)
		via.Dst = &net.IPNet{IP: make(net.IP, bits/8), Mask: net.CIDRMask(0, bits)}
		return []netlink.Route{via}, nil
	}
	low, high := via, via
	upper := make(net.IP, bits/8)
	upper[0] = 0x80
	low.Dst = &net.IPNet{IP: make(net.IP, bits/8), Mask: net.CIDRMask(1, bits)}
	high.Dst = &net.IPNet{IP: upper, Mask: net.CIDRMask(1, bits)}
	return []netlink.Route{low, high}, nil
}

// rules returns the policy rules that this configuration needs, one for each port and protocol.
func (c config) rules() []netlink.Rule {
	var rs []netlink.Rule
	if !c.gateway.IsValid() {
		return nil
	}
	for _, port := range c.ports {
		for _, proto := range []int{unix.IPPROTO_TCP, unix.IPPROTO_UDP} {
			r := netlink.NewRule()
			r.Family, r.Table, r.Priority, r.Protocol = addrs.Family(c.gateway), table(c.gateway), rulePriority, ownProtocol
			r.IifName, r.IPProto, r.Sport = loopback, proto, netlink.NewRulePortRange(port, port)
			rs = append(rs, *r)
		}
	}
	return rs
}

// routing returns the names under which the ledger records the routes and rules.
func (c config) routing() []string {
	if !c.gateway.IsValid() {
		return nil
	}
	if len(c.ports) == 0 {
		return []string{"route via " + c.gateway.String()}
	}
	names := []string{"table via " + c.gateway.String()}
	for _, p := range c.ports {
		names = append(names, ruleName(c.gateway, p))
	}
	return names
}

func ruleName(gateway netip.Addr, port uint16) string {
	return fmt.Sprintf("rule via %v port %d", gateway, port)
}

// addRoutes adds the routes and rules that send replies to the gateway.
func (c config) addRoutes(device string) error {
	routes, err := c.routes(device)
	if err != nil {
		return err
	}
	for _, r := range routes {
		if err := netlink.RouteReplace(&r); err != nil {
			return fmt.Errorf("cannot add the route through %v on %s: %w", c.gateway, device, err)
		}
	}
	for _, r := range c.rules() {
		if err := netlink.RuleAdd(&r); err != nil && !errors.Is(err, syscall.EEXIST) {
			return fmt.Errorf("cannot add the routing rule for port %d through %v: %w", r.Sport.Start, c.gateway, err)
		}
	}
	return nil
}

// missing describes a route or rule that is missing, or returns "".
func (c config) missing() (string, error) {
	if !c.gateway.IsValid() {
		return "", nil
	}
	there, err := c.installedRoutes()
	if err != nil {
		return "", err
	}
	want := 2 // the two /1 routes
	if len(c.ports) > 0 {
		want = 1
	}
	if len(there) < want {
		return fmt.Sprintf("the route through the gateway %v is missing", c.gateway), nil
	}
	rules, err := c.installedRules()
	if err != nil {
		return "", err
	}
	for _, need := range c.rules() {
		if !slices.ContainsFunc(rules, func(r netlink.Rule) bool { return sameRule(r, need) }) {
			return fmt.Sprintf("the routing rule that sends replies from port %d to %v is missing", need.Sport.Start, c.gateway), nil
		}
	}
	return "", nil
}

// installedRoutes returns our routes through the gateway in the table the configuration uses.
func (c config) installedRoutes() ([]netquery.Route, error) {
	tableID := unix.RT_TABLE_MAIN
	if len(c.ports) > 0 {
		tableID = table(c.gateway)
	}
	routes, err := netquery.Routes{Family: netquery.FamilyOf(c.gateway), Table: tableID, Protocol: ownProtocol}.All()
	return slices.DeleteFunc(routes, func(r netquery.Route) bool { return r.Gateway != c.gateway.WithZone("") }), err
}

func (c config) installedRules() ([]netlink.Rule, error) {
	if len(c.ports) == 0 {
		return nil, nil
	}
	rules, err := addrs.Dump(func() ([]netlink.Rule, error) { return netlink.RuleList(addrs.Family(c.gateway)) })
	if err != nil {
		return nil, fmt.Errorf("cannot list routing rules: %w", err)
	}
	return slices.DeleteFunc(rules, func(r netlink.Rule) bool { return r.Protocol != ownProtocol || r.Table != table(c.gateway) }), nil
}

func sameRule(a, b netlink.Rule) bool {
	return a.Table == b.Table && a.IPProto == b.IPProto && a.Sport != nil && b.Sport != nil && a.Sport.Start == b.Sport.Start
}

// removeRoutes removes the rules and routes for which unshared, given their name in the ledger, reports that no other resource
// needs them.
func (c config) removeRoutes(unshared func(item string) bool) error {
	if !c.gateway.IsValid() {
		return nil
	}
	rules, err := c.installedRules()
	if err != nil {
		return err
	}
	for _, r := range c.rules() {
		if !unshared(ruleName(c.gateway, r.Sport.Start)) || !slices.ContainsFunc(rules, func(have netlink.Rule) bool { return sameRule(have, r) }) {
			continue
		}
		if err := netlink.RuleDel(&r); err != nil && !errors.Is(err, syscall.ENOENT) {
			return fmt.Errorf("cannot remove the routing rule for port %d through %v: %w", r.Sport.Start, c.gateway, err)
		}
	}
	if !unshared(c.routing()[0]) { // the first name stands for the routes
		return nil
	}
	routes, err := c.installedRoutes()
	if err != nil {
		return err
	}
	for _, r := range routes {
		if err := r.Delete(); err != nil {
			return fmt.Errorf("cannot remove the route through %v: %w", c.gateway, err)
		}
	}
	return nil
}
