package template

import (
	"net/netip"
	"slices"

	"systole/crm/service/inspect"
)

// This file checks a site's addresses and ports against a machine's networks.

// NetOf returns the network of a machine that contains an address. It is zero if there is none.
func NetOf(m inspect.Machine, a netip.Addr) inspect.Net {
	for _, n := range m.Nets {
		if n.Address.Contains(a) && !n.Address.IsSingleIP() {
			return n
		}
	}
	return inspect.Net{}
}

func HasAddress(m inspect.Machine, a netip.Addr) bool {
	return slices.ContainsFunc(m.Nets, func(n inspect.Net) bool { return n.Address.Addr() == a })
}

// checkNetwork refuses a machine that lacks its DRBD address and, for a new site, one with address or port conflicts.
func (p *Planner) checkNetwork(m inspect.Machine) {
	if own := valueFor(p.Pair, p.Storage.Mirror, m.Node); own.IsValid() && !HasAddress(m, own) {
		p.Refuse("%s does not have the address %s; specify mirror=ADDRESS,ADDRESS with one address for each machine, "+
			"in this order: %s", m.Node, own, p.NodeList())
	}
	if p.Loaded { // the site is already running, so it uses these addresses and ports itself
		return
	}
	p.checkAddresses(m)
	for _, port := range p.Ports {
		for _, program := range m.Ports[port.Number] {
			// An active unit in port.Units is no conflict, because a step of the plan stops it.
			if !slices.Contains(port.Units, program) || !m.Units[program].Active {
				p.Refuse("%s is using port %d on %s, but the site needs that port; stop and disable the program",
					program, port.Number, m.Node)
			}
		}
	}
	p.checkHosts(m)
}

// checkHosts refuses a tie-breaker or an NFS server that is of no use to a machine.
func (p *Planner) checkHosts(m inspect.Machine) {
	if HasAddress(m, p.Tiebreaker) {
		p.Refuse("the tie-breaker must not be one of the nodes (%s); specify a third host, such as the gateway", m.Node)
	}
	for _, host := range m.Unreachable {
		p.Refuse("%s got no response from %s; check the address and the firewall", m.Node, host)
	}
}

// checkAddresses refuses the site's virtual IPs if they are in use, or if the machine cannot have them.
func (p *Planner) checkAddresses(m inspect.Machine) {
	for _, a := range p.Addresses {
		// An address that needs no storage starts as soon as a lost site's configuration names a machine.
		mayRunAlready := p.Lost && (!p.Values.Workload().Stores() || p.Directors.Sync)
		if !mayRunAlready || !p.hasAddress(p.Cluster, a) {
			p.checkFree(m, a)
		}
	}
	p.CheckNetworks(m)
}

func (p *Planner) checkFree(m inspect.Machine, a netip.Addr) {
	switch {
	case HasAddress(m, a):
		p.Refuse("%s already has the address %s; choose a free address, or remove the existing address from %[1]s",
			m.Node, a)
	case slices.Contains(m.AddressesInUse, a):
		p.Refuse("%s found another machine already using %s; choose a free address", m.Node, a)
	}
}

// CheckNetworks refuses a virtual IP that does not fit the machine's subnets or the chosen NIC.
func (p *Planner) CheckNetworks(m inspect.Machine) {
	hasNIC := slices.ContainsFunc(m.Nets, func(n inspect.Net) bool { return n.Device == p.NIC })
	for _, a := range p.Addresses {
		own := NetOf(m, a)
		network := own.Address.Masked()
		onChosenNIC := a == p.Address && p.NIC != ""
		isFirstOrLast := a == network.Addr() || !network.Contains(a.Next())
		switch {
		case slices.Contains(p.Routed, a): // it may be in any subnet
		case onChosenNIC && !hasNIC:
			p.Refuse("%s has no NIC %s with an address; specify another NIC with interface=NAME", m.Node, p.NIC)
		case onChosenNIC && network.IsValid() && own.Device != p.NIC:
			p.Refuse("on %[3]s, the NIC for %[1]s's network is %[2]s; specify interface=%[2]s", a, own.Device, m.Node)
		case !onChosenNIC && !network.IsValid():
			p.Refuse("%s is not in any network that %s is connected to", a, m.Node)
		case network.IsValid() && a.Is4() && isFirstOrLast:
			p.Refuse("%s is the first or last address of %s's network %s, and cannot be assigned to a machine",
				a, m.Node, network)
		}
	}
}
