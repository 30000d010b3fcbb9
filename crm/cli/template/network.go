package template

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"systole/crm/service/inspect"
)

// This file checks a site's addresses and ports against a machine's networks.

func (p *planner) network(m inspect.Machine, side int) {
	if own := p.values[fmt.Sprint("mirror_", side)]; own != "" && !hasAddress(m, own) {
		p.refuse("%s does not have the address %s; specify mirror=ADDRESS,ADDRESS with one address for each machine, in this order: %s", m.Node, own, p.values["nodes"])
	}
	if p.plan.Loaded { // the addresses and ports are the site's own
		return
	}
	if hasAddress(m, p.values["tiebreaker"]) {
		p.refuse("the tie-breaker must not be one of the nodes (%s); specify a third host, such as the gateway", m.Node)
	}
	p.freeAddresses(m)
	for _, port := range slices.Sorted(maps.Keys(p.needs.ports)) {
		for _, program := range m.Ports[port] {
			if !slices.Contains(p.needs.ports[port], program) || !m.Units[program].Active { // else a step stops it
				p.refuse("%s is using port %d on %s, but the site needs that port; stop and disable the program", program, port, m.Node)
			}
		}
	}
	for _, host := range m.Silent {
		p.refuse("%s got no response from %s; check the address and the firewall", m.Node, host)
	}
}

func (p *planner) freeAddresses(m inspect.Machine) {
	for _, a := range p.needs.addresses {
		network, nic := netOf(m, a).Address, p.values["interface"]
		switch address := netip.MustParseAddr(a); {
		case hasAddress(m, a):
			p.refuse("%s already has the address %s; choose a free address, or remove the existing address from %[1]s", m.Node, a)
		case slices.Contains(m.Taken, address):
			p.refuse("%s found another machine already using %s; choose a free address", m.Node, a)
		case a == p.values["share"]: // it has a route of its own
		case a == p.values["address"] && nic != "auto" && !slices.ContainsFunc(m.Nets, func(n inspect.Net) bool { return n.Device == nic }):
			p.refuse("%s has no NIC %s with an address; specify another NIC with interface=NAME", m.Node, nic)
		case a == p.values["address"] && nic != "auto" && network.IsValid() && netOf(m, a).Device != nic:
			p.refuse("on %[3]s, the NIC for %[1]s's network is %[2]s; specify interface=%[2]s", a, netOf(m, a).Device, m.Node)
		case !network.IsValid() && (a != p.values["address"] || nic == "auto"):
			p.refuse("%s is not in any network that %s is connected to", a, m.Node)
		case network.IsValid() && address.Is4() && (address == network.Masked().Addr() || !network.Contains(address.Next())):
			p.refuse("%s is the first or last address of %s's network %s, and cannot be assigned to a machine", a, m.Node, network.Masked())
		}
	}
}

func hasAddress(m inspect.Machine, address string) bool {
	return slices.ContainsFunc(m.Nets, func(n inspect.Net) bool { return n.Address.Addr().String() == address })
}
