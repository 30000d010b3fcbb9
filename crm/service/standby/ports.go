package standby

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"systole/agents/check"
	"systole/agents/footprint"
	"systole/crm/control/risk"
	"systole/crm/view/readiness"
	"systole/resources/servers"
)

// This file chooses the ports that clients use at a virtual IP of this node.

// port is one of them.
type port struct {
	Number uint16
	// Server is the kind of what listens there; "" if that is not known.
	Server servers.Kind
}

// firstEphemeral is where Linux begins to choose ports, which are different on each machine.
const firstEphemeral = 32768

func (in *inspector) front(resource string) (readiness.Front, error) {
	for _, f := range in.cluster.Fronts() {
		if f.Resource == resource {
			return f, nil
		}
	}
	return readiness.Front{}, fmt.Errorf("%s is not a running virtual IP", resource)
}

func (c *Checker) ports(_ context.Context, resource string) ([]port, error) {
	at, err := c.passing().socketsAt(resource)
	return at.tcpPorts(), err
}

func (c *Checker) udpPorts(_ context.Context, resource string) ([]uint16, error) {
	at, err := c.passing().socketsAt(resource)
	return at.udpPorts(), err
}

// frontSockets are the sockets that listen at one virtual IP.
type frontSockets struct {
	readiness.Front
	tcp, udp []socket
	// checked are the TCP ports of the servers' own checks. One that is forwarded to a container has no socket.
	checked []uint16
}

// socket listens at a virtual IP.
type socket struct {
	port
	owner owner
}

// owner is whom a socket serves. A greater one has a better claim to the virtual IP.
type owner int

const (
	somethingElse  owner = iota // another service, or the machine's administration
	unmanaged                   // a program outside the cluster, a container's proxy, systemd or the kernel
	boundToAddress              // a program that no constraint ties to it, and that may bind every address
	behindAddress
)

// proxies listen on behalf of others. systemd and the kernel have no name.
var proxies = []string{"", "docker-proxy", "conmon", "rootlessport"}

func (in *inspector) socketsAt(resource string) (frontSockets, error) {
	f, err := in.front(resource)
	if err != nil {
		return frontSockets{}, err
	}
	tenants := in.cluster.Tenants(in.Node)
	atAddress := func(listeners []footprint.Listener) (all []socket) {
		for _, l := range listeners {
			if l.Blocks(netip.AddrPortFrom(f.Address, l.Addr.Port())) {
				all = append(all, socketOf(l, f, tenants, in.cluster.Fronts()))
			}
		}
		return all
	}
	return frontSockets{f, atAddress(footprint.Sockets()), atAddress(footprint.UDPListeners()), in.checkedPorts(f)}, nil
}

func (in *inspector) checkedPorts(f readiness.Front) (ports []uint16) {
	for port, text := range in.cluster.OwnChecks(f) {
		if spec, err := check.Parse(text); err == nil && spec.AsksTarget() && !spec.Kind.SendsDatagrams() {
			ports = append(ports, port)
		}
	}
	return ports
}

func socketOf(l footprint.Listener, f readiness.Front, tenants []readiness.Tenant, fronts []readiness.Front) socket {
	known, _ := servers.Lookup(l.Program)
	p := port{l.Addr.Port(), known.Kind}
	if p.Number == 22 || p.Number >= firstEphemeral || l.Program == "sshd" || l.Program == "systoled" {
		return socket{p, somethingElse} // fail2ban would shut out a node that keeps knocking at SSH
	}
	var holders []string
	for _, t := range tenants {
		if server := risk.Server(t.Agent); l.Of(t.Resource, t.Agent) || server.KernelPort == p.Number {
			p.Server = cmp.Or(p.Server, server.Kind)
			holders = append(holders, t.Resource)
		}
	}
	leadsToHolder := func(front readiness.Front) bool {
		return slices.ContainsFunc(holders, func(resource string) bool { return slices.Contains(front.Behind, resource) })
	}
	switch bound := l.Addr.Addr() == f.Address; {
	case leadsToHolder(f), bound && holders == nil && slices.Contains(proxies, l.Program):
		return socket{p, behindAddress}
	case bound && !slices.ContainsFunc(fronts, leadsToHolder):
		return socket{p, boundToAddress}
	case holders != nil:
		return socket{p, somethingElse}
	}
	return socket{p, unmanaged}
}

// served is the owner to whom the address leads. A time server, which binds each address for UDP, has no say.
func (f frontSockets) served() owner {
	if slices.ContainsFunc(f.udp, func(s socket) bool { return s.owner == behindAddress }) {
		return behindAddress
	}
	best := unmanaged
	for _, s := range f.tcp {
		best = max(best, s.owner)
	}
	return best
}

// tcpPorts include those of a web server outside the cluster, which is likely to be the service's reverse proxy.
func (f frontSockets) tcpPorts() (ports []port) {
	served := f.served()
	numbers, kinds := slices.Clone(f.Ports), map[uint16]servers.Kind{80: servers.Web, 443: servers.Web}
	for _, s := range f.tcp {
		isWeb := s.Number == 80 || s.Number == 443
		used := s.owner == served || isWeb && s.owner != somethingElse
		if used && f.Ports == nil {
			numbers = append(numbers, s.Number)
		}
		kinds[s.Number] = cmp.Or(kinds[s.Number], s.Server)
	}
	if f.Ports == nil {
		numbers = append(numbers, f.checked...)
	}
	slices.Sort(numbers)
	for _, number := range slices.Compact(numbers) {
		ports = append(ports, port{number, kinds[number]})
	}
	return ports
}

// udpPorts are those of the servers behind the address. Another program's DNS counts if there are none, or if it is listed.
func (f frontSockets) udpPorts() (ports []uint16) {
	hasOwn := f.served() == behindAddress
	for _, s := range f.udp {
		listed := slices.Contains(f.Ports, s.Number)
		isItsDNS := s.Number == dnsPort && (listed || !hasOwn && s.owner != somethingElse)
		if (listed || f.Ports == nil) && (s.owner == behindAddress || isItsDNS) {
			ports = append(ports, s.Number)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(ports)))
}
