package standby

import (
	"cmp"
	"context"
	"net/netip"
	"os"
	"slices"
	"time"

	"systole/agents/ipvs/config"
	"systole/agents/ipvs/table"
	"systole/agents/support/check"
	"systole/agents/support/footprint"
	"systole/crm/control/risk"
	"systole/crm/readiness"
	"systole/crm/view/lists"
	"systole/resources/plaintext"
	"systole/resources/servers"
)

// This file works out which ports clients use at a virtual IP of this node. It takes them from client-ports, from the
// LVS directors and from the health checks, and otherwise guesses from the listening sockets.

// firstEphemeral is where Linux begins to choose ports, which are different on each machine.
const firstEphemeral = 32768

type socket struct {
	readiness.Port
	owner owner
	// atAddress is true if the socket receives packets for the virtual IP: it is bound to that address or to a wildcard.
	atAddress bool
	ofProxy   bool // its program is one of the [proxies]
}

// owner classifies the program behind a socket. The greater the value, the likelier it is that clients of the address use it.
type owner int

const (
	unrelated      owner = iota // another service, or the machine's administration
	unmanaged                   // a program outside the cluster, a container's proxy, systemd or the kernel
	boundToAddress              // a program bound to the address but not tied to it by a constraint; it may bind all addresses
	behindAddress               // a resource that a constraint ties to the address, or a proxy that is bound to it
)

// proxies are programs that listen on behalf of others. The empty name stands for systemd and the kernel.
var proxies = []string{"", "docker-proxy", "conmon", "rootlessport"}

// TCPPorts returns the TCP client ports of a virtual IP. It asks the node that has the address.
func (c *Checker) TCPPorts(ctx context.Context, f readiness.VirtualIP) ([]readiness.Port, error) {
	return portsRoute.Local(c.cfg.Node, c.tcpPorts).Ask(ctx, c.cfg.Peers, f.Node, f.Resource)
}

func (c *Checker) tcpPorts(ctx context.Context, resource string) ([]readiness.Port, error) {
	a, err := c.address(ctx, resource)
	return slices.DeleteFunc(choosePorts(a, socketsOf(a, c.layout()), virtualServices(a)), func(p readiness.Port) bool { return p.UDP }), err
}

// clientPorts returns the ports of an address that has been on this node for some time.
func clientPorts(a readiness.Address, sockets []socket, age time.Duration) []readiness.Port {
	if ownServerMayFollow := a.Behind != nil && age < warmUp; ownServerMayFollow {
		sockets = slices.DeleteFunc(slices.Clone(sockets), socket.isBystander)
	}
	return choosePorts(a, sockets, virtualServices(a))
}

// isBystander reports whether the socket is that of a program outside the cluster, which probably serves for no other.
func (s socket) isBystander() bool { return s.owner == unmanaged && !s.ofProxy && !isWebPort(s.Port) }

func socketsOf(a readiness.Address, l *layout) (sockets []socket) {
	for _, listener := range footprint.Sockets() {
		sockets = append(sockets, socketOf(listener, a.VirtualIP, l.running, l.vips))
	}
	for _, listener := range footprint.UDPListeners() {
		s := socketOf(listener, a.VirtualIP, l.running, l.vips)
		s.UDP = true
		sockets = append(sockets, s)
	}
	return sockets
}

// socketOf classifies a listener by how likely it is to serve the clients of thisVIP. vips are all virtual IPs of the cluster.
func socketOf(l footprint.Listener, thisVIP readiness.VirtualIP, running []readiness.ActiveResource, vips []readiness.VirtualIP) socket {
	known, _ := servers.Lookup(l.Program)
	s := socket{Port: readiness.Port{Number: l.Addr.Port(), Server: known.Kind, Program: l.Program}, ofProxy: slices.Contains(proxies, l.Program)}
	s.atAddress = l.Blocks(netip.AddrPortFrom(thisVIP.Address, s.Number))
	if s.Number == 22 || s.Number >= firstEphemeral || l.Program == "sshd" || l.Program == "systoled" {
		return s // fail2ban would shut out a node that keeps connecting to SSH
	}
	var owners []string // the resources that the socket belongs to
	for _, res := range running {
		if server := risk.Server(res.Agent); l.Of(res.Resource, res.Agent) || server.KernelPort == s.Number {
			s.Server = cmp.Or(s.Server, server.Kind)
			owners = append(owners, res.Resource)
		}
	}
	isTiedToOwner := func(vip readiness.VirtualIP) bool {
		return slices.ContainsFunc(owners, func(resource string) bool { return slices.Contains(vip.Behind, resource) })
	}
	switch bound := l.Addr.Addr() == thisVIP.Address; {
	case isTiedToOwner(thisVIP), bound && owners == nil && s.ofProxy:
		s.owner = behindAddress
	case bound && !slices.ContainsFunc(vips, isTiedToOwner):
		s.owner = boundToAddress
	case owners == nil:
		s.owner = unmanaged
	}
	return s
}

// virtualServices returns the ports that LVS directors forward for the address. It ignores errors, which their monitors report.
func virtualServices(a readiness.Address) (ports []readiness.Port) {
	for _, params := range a.Directors {
		file, _ := os.ReadFile(params["config"])
		parsed, _ := config.Parse(cmp.Or(string(plaintext.Read(file)), params["services"]), config.Defaults{})
		for _, v := range parsed.Virtuals {
			if v.Addr.Addr() == a.Address && v.Addr.Port() != 0 && v.Protocol != table.SCTP {
				ports = append(ports, readiness.Port{Number: v.Addr.Port(), UDP: v.Protocol == table.UDP, Certainty: readiness.Declared,
					Forwarded: true, ChecksFrontPage: slices.ContainsFunc(v.Reals, checksFrontPage),
					AnswersBypass:       !slices.ContainsFunc(v.Reals, func(r config.Real) bool { return r.Forward.InKernel() == table.Masquerade }),
					RealServersAreAsked: slices.ContainsFunc(v.Reals, func(r config.Real) bool { return slices.ContainsFunc(r.Checks, isRealRequest) })})
			}
		}
	}
	return ports
}

// checksFrontPage reports whether a director requests the front page of a real server, and needs no login for it.
func checksFrontPage(r config.Real) bool {
	return slices.ContainsFunc(r.Checks, func(s check.Spec) bool {
		return asksForPage(s) && s.Path == "/" && s.Port == 0 && s.User == "" && s.Headers == nil
	})
}

// specAt returns the health check that is configured for a port; zero if there is none.
func specAt(a readiness.Address, port uint16) check.Spec {
	spec, _ := check.Parse(a.Checks[port].Text)
	return spec
}

func asksForPage(spec check.Spec) bool {
	return spec.Kind == check.Page || spec.Kind == check.HTTP || spec.Kind == check.HTTPS
}

// checkedPorts returns the client ports that health checks name. It skips an HTTP check for the primary, whose port is likely
// that of a database manager's API. It also skips port 80 if the check overrides the port, as 80 is only the templates' default.
func checkedPorts(a readiness.Address) (ports []readiness.Port) {
	for number, own := range a.Checks {
		spec := specAt(a, number)
		asksManager := own.Primary && asksForPage(spec) && spec.Port == 0
		mayBeDefault := number == 80 && spec.Port != 0 && spec.Port != number
		asksPort := spec.Kind != "" && spec.Kind != check.Ping && spec.AsksTarget() && number != 0
		if asksPort && !asksManager && !mayBeDefault {
			isUDP := spec.Kind.SendsDatagrams() && !spec.TLS && spec.Port == 0
			ports = append(ports, readiness.Port{Number: number, UDP: isUDP, Certainty: readiness.Declared})
		}
	}
	return ports
}

// choosePorts returns the ports of client-ports or, without that, those of the directors, the checks and the listeners.
func choosePorts(a readiness.Address, sockets []socket, forwarded []readiness.Port) (ports []readiness.Port) {
	open := slices.DeleteFunc(slices.Clone(sockets), func(s socket) bool { return !s.atAddress })
	known := slices.Concat(forwarded, checkedPorts(a), guessPorts(open))
	isLikely := func(p readiness.Port) bool { return p.Certainty >= readiness.Likely }
	if a.Ports != nil {
		known = listedPorts(a.Ports, known, open)
	} else if forwarded != nil { // the director's other programs are not the service
		known = lists.Filter(known, isLikely)
	}
	if a.Ports == nil && !slices.ContainsFunc(known, isLikely) { // the server may listen on the wrong address
		known = append(known, guessPorts(slices.DeleteFunc(sockets, func(s socket) bool { return s.owner != behindAddress || s.UDP }))...)
	}
	for _, p := range known {
		if slices.ContainsFunc(ports, samePort(p)) {
			continue
		}
		if i := slices.IndexFunc(open, func(s socket) bool { return samePort(p)(s.Port) }); i >= 0 {
			p.Listens, p.Server, p.Program = true, open[i].Server, open[i].Program
		}
		if p.Number == 443 && a.AwaitsTLS && !p.Listens {
			continue
		}
		if isWebPort(p) {
			p.Server = servers.Web
		}
		ports = append(ports, p)
	}
	slices.SortStableFunc(ports, func(a, b readiness.Port) int { return cmp.Compare(a.Number, b.Number) })
	return ports
}

func isWebPort(p readiness.Port) bool { return p.Number == 80 || p.Number == 443 }

func samePort(p readiness.Port) func(readiness.Port) bool {
	return func(q readiness.Port) bool { return p.Number == q.Number && p.UDP == q.UDP }
}

// listedPorts returns the ports for the numbers in client-ports. A number means TCP, unless it is in use only for UDP.
func listedPorts(numbers []uint16, known []readiness.Port, open []socket) (ports []readiness.Port) {
	for _, s := range open {
		known = append(known, s.Port)
	}
	for _, number := range numbers {
		uses := slices.DeleteFunc(slices.Clone(known), func(p readiness.Port) bool { return p.Number != number })
		if len(uses) == 0 {
			uses = []readiness.Port{{Number: number}}
		}
		for _, p := range uses {
			p.Certainty = readiness.Declared
			ports = append(ports, p)
		}
	}
	return ports
}

// guessPorts guesses the client ports from the open sockets. It takes the ports of the likeliest kind of [owner], and those of a
// web server outside the cluster, which is probably a reverse proxy. UDP ports of programs that are not tied to the address count
// only for DNS, because an NTP server, for example, binds every address.
func guessPorts(open []socket) (ports []readiness.Port) {
	likeliest := unmanaged
	for _, s := range open {
		if !s.UDP || s.owner == behindAddress {
			likeliest = max(likeliest, s.owner)
		}
	}
	for _, s := range open {
		isWeb, isDNS := isWebPort(s.Port), s.Number == 53 && likeliest != behindAddress
		looksLikeService := isDNS || !s.UDP && (isWeb || s.owner == likeliest)
		isUsed := s.owner == behindAddress || s.owner != unrelated && looksLikeService
		if s.owner > unmanaged || isWeb || isDNS || s.Server != "" && s.Server != servers.Other {
			s.Certainty = readiness.Likely
		}
		if isUsed {
			ports = append(ports, s.Port)
		}
	}
	return ports
}

// withHistory returns the current ports (now) with the history that they had in the last round (before). It also keeps a guessed
// port that used to answer and has vanished, because a dead server has no sockets. Such a port is dropped if an equally likely
// port exists; for 80 and 443, that port must also be new.
func withHistory(before, now []readiness.Port) []readiness.Port {
	all := slices.Clone(now)
	for _, old := range before {
		isReplaced := slices.ContainsFunc(now, func(p readiness.Port) bool {
			return p.Certainty >= old.Certainty && !(isWebPort(old) && slices.ContainsFunc(before, samePort(p)))
		})
		if i := slices.IndexFunc(now, samePort(old)); i >= 0 {
			all[i].Answered, all[i].Visited = old.Answered, old.Visited
			all[i].Listened = old.Listened || old.Listens
		} else if old.Answered && old.Certainty != readiness.Declared && !isReplaced {
			all = append(all, old)
		}
	}
	return all
}

// notTakenOver returns the ports without the guessed ones whose socket belongs to another service, such as a web server that the
// cluster has adopted since.
func notTakenOver(ports []readiness.Port, sockets []socket) []readiness.Port {
	return lists.Filter(ports, func(p readiness.Port) bool {
		isOfAnother := func(s socket) bool { return s.owner == unrelated && s.atAddress && samePort(p)(s.Port) }
		return p.Certainty == readiness.Declared || !slices.ContainsFunc(sockets, isOfAnother)
	})
}
