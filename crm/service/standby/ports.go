package standby

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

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
	in := c.passing()
	f, err := in.front(resource)
	if err != nil {
		return nil, err
	}
	return portsOf(f, socketsAt(f, in.cluster.Tenants(in.Node))), nil
}

// socket listens at a virtual IP.
type socket struct {
	port
	owner owner
}

// owner is whom a socket serves.
type owner int

const (
	unmanaged owner = iota // a program outside the cluster, a container's proxy, systemd or the kernel
	behindAddress
	somethingElse // another resource, or the machine's administration
)

func socketsAt(f readiness.Front, tenants []readiness.Tenant) (all []socket) {
	for _, l := range footprint.Sockets() {
		if l.Blocks(netip.AddrPortFrom(f.Address, l.Addr.Port())) {
			all = append(all, socketOf(l, f, tenants))
		}
	}
	return all
}

func socketOf(l footprint.Listener, f readiness.Front, tenants []readiness.Tenant) socket {
	known, _ := servers.Lookup(l.Program)
	s := socket{port: port{l.Addr.Port(), known.Kind}}
	if s.Number == 22 || s.Number >= firstEphemeral || l.Program == "sshd" || l.Program == "systoled" {
		s.owner = somethingElse // fail2ban would shut out a node that keeps knocking at SSH
		return s
	}
	for _, t := range tenants {
		server := risk.Server(t.Agent)
		if !l.Of(t.Resource, t.Agent) && server.KernelPort != s.Number {
			continue
		}
		s.Server, s.owner = cmp.Or(s.Server, server.Kind), somethingElse
		if slices.Contains(f.Behind, t.Resource) {
			s.owner = behindAddress
		}
	}
	if l.Addr.Addr() == f.Address {
		s.owner = behindAddress
	}
	return s
}

// portsOf takes the ports of unmanaged programs if they are those of the web, or if the address leads to nothing else.
func portsOf(f readiness.Front, sockets []socket) (ports []port) {
	hasOwn := slices.ContainsFunc(sockets, func(s socket) bool { return s.owner == behindAddress })
	numbers, kinds := slices.Clone(f.Ports), map[uint16]servers.Kind{80: servers.Web, 443: servers.Web}
	for _, s := range sockets {
		isWeb := s.Number == 80 || s.Number == 443
		used := s.owner == behindAddress || s.owner == unmanaged && (isWeb || !hasOwn)
		if used && f.Ports == nil {
			numbers = append(numbers, s.Number)
		}
		kinds[s.Number] = cmp.Or(kinds[s.Number], s.Server)
	}
	slices.Sort(numbers)
	for _, number := range slices.Compact(numbers) {
		ports = append(ports, port{number, kinds[number]})
	}
	return ports
}
