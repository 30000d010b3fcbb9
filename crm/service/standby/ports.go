package standby

import (
	"cmp"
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
	"systole/crm/readiness/pages"
	"systole/crm/service/standby/usage"
	"systole/crm/view/lists"
	"systole/resources/plaintext"
	"systole/resources/servers"
)

// This file works out the client ports of a virtual IP on this node: the ports to which its clients connect, and which
// the readiness checks therefore try. The sources are, most certain first:
//
//   - the setting client-ports, which overrides all others
//   - the ports that an LVS director (the kernel's load balancer) forwards, and those that health checks name
//   - a guess from the sockets that listen on this machine

// firstEphemeral is where Linux begins to choose ports, which are different on each machine.
const firstEphemeral = 32768

// socket is a listening socket, as seen from one virtual IP.
type socket struct {
	readiness.Port
	likelihood likelihood
	// atAddress is true if the socket receives packets for the virtual IP: it is bound to it, or to a wildcard.
	atAddress bool
	ofProxy   bool // its program is one of the [proxies]
}

// likelihood says how likely the clients of a virtual IP are to use a socket, judging by the program behind it.
// Greater values are likelier.
type likelihood int

const (
	unrelated      likelihood = iota // another service, or the machine's administration
	unmanaged                        // a program outside the cluster, a container's proxy, systemd or the kernel
	boundToAddress                   // a program that is bound to the address, but not tied to it by a constraint
	behindAddress                    // a resource that a constraint ties to the address, or a proxy that is bound to it
)

// proxies are programs that listen on behalf of others. The empty name stands for systemd and the kernel.
var proxies = []string{"", "docker-proxy", "conmon", "rootlessport"}

// clientPorts returns the client ports of an address that has been on this node for age. During the warm-up, the
// address's own server may not listen yet, so no bystander is mistaken for it.
func clientPorts(a readiness.Address, sockets []socket, age time.Duration) []readiness.Port {
	if ownServerMayFollow := a.Behind != nil && age < warmUp; ownServerMayFollow {
		sockets = slices.DeleteFunc(slices.Clone(sockets), socket.isBystander)
	}
	return choosePorts(a, sockets, virtualServices(a))
}

// isBystander reports whether the socket's program is outside the cluster, and is neither a proxy nor a web server.
func (s socket) isBystander() bool {
	return s.likelihood == unmanaged && !s.ofProxy && !s.IsWeb()
}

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

// socketOf classifies a listener by how likely it is to serve the clients of thisVIP.
// vips are all virtual IPs of the cluster.
func socketOf(
	l footprint.Listener, thisVIP readiness.VirtualIP, running []readiness.ActiveResource, vips []readiness.VirtualIP,
) socket {
	known, _ := servers.Lookup(l.Program)
	s := socket{
		Port:    readiness.Port{Number: l.Addr.Port(), Server: known.Kind, Program: l.Program},
		ofProxy: slices.Contains(proxies, l.Program),
	}
	s.atAddress = l.Blocks(netip.AddrPortFrom(thisVIP.Address, s.Number))
	isSSH := s.Number == 22 || l.Program == "sshd" // fail2ban would shut out a node that keeps connecting to it
	if isSSH || s.Number >= firstEphemeral || l.Program == "systoled" {
		s.likelihood = unrelated
		return s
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
	isBound := l.Addr.Addr() == thisVIP.Address
	isOutsideProxy := owners == nil && s.ofProxy
	switch { // the likeliest first; what matches no case is unrelated
	case isTiedToOwner(thisVIP), isBound && isOutsideProxy:
		s.likelihood = behindAddress
	case isBound && !slices.ContainsFunc(vips, isTiedToOwner):
		s.likelihood = boundToAddress
	case owners == nil:
		s.likelihood = unmanaged
	}
	return s
}

// virtualServices returns the ports that LVS directors forward for the address.
// It ignores errors, which their monitors report.
func virtualServices(a readiness.Address) (ports []readiness.Port) {
	for _, params := range a.Directors {
		file, _ := os.ReadFile(params["config"])
		parsed, _ := config.Parse(cmp.Or(string(plaintext.Read(file)), params["services"]), config.Defaults{})
		for _, v := range parsed.Virtuals {
			if v.Addr.Addr() == a.Address && v.Addr.Port() != 0 && v.Protocol != table.SCTP {
				ports = append(ports, forwardedPort(v))
			}
		}
	}
	return ports
}

// forwardedPort returns the client port of a director's virtual service.
func forwardedPort(v config.Virtual) readiness.Port {
	isMasqueraded := func(r config.Real) bool { return r.Forward.InKernel() == table.Masquerade }
	getsRequests := func(r config.Real) bool { return slices.ContainsFunc(r.Checks, isRealRequest) }
	return readiness.Port{
		Number: v.Addr.Port(), UDP: v.Protocol == table.UDP, Certainty: readiness.Declared, Forwarded: true,
		ChecksFrontPage:     slices.ContainsFunc(v.Reals, checksFrontPage),
		AnswersBypass:       !slices.ContainsFunc(v.Reals, isMasqueraded),
		RealServersAreAsked: slices.ContainsFunc(v.Reals, getsRequests),
	}
}

// checksFrontPage reports whether a director requests the front page of a real server, and needs no login for it.
func checksFrontPage(r config.Real) bool {
	return slices.ContainsFunc(r.Checks, func(s check.Spec) bool {
		return s.AsksForPage() && s.Path == "/" && s.Port == 0 && s.User == "" && s.Headers == nil
	})
}

// specAt returns the health check that is configured for a port; zero if there is none.
func specAt(a readiness.Address, port uint16) check.Spec {
	spec, _ := check.Parse(a.Checks[port].Text)
	return spec
}

// isRealRequest reports whether a check has the server do something for a client.
func isRealRequest(spec check.Spec) bool {
	return !slices.Contains([]check.Kind{"", check.None, check.TCP, check.Alive, check.Ping, check.File}, spec.Kind)
}

// withMonitors adds to an address what its health checks say about their ports.
func withMonitors(a readiness.Address) pages.Address {
	monitors := map[uint16]pages.Monitor{}
	for port := range a.Checks {
		monitors[port] = usage.MonitorOf(specAt(a, port), port)
	}
	return pages.Address{Address: a, Monitors: monitors}
}

// checkedPorts returns the client ports that health checks name. It skips an HTTP check for the primary, whose port is
// likely that of a database manager's API. It also skips port 80 if the check overrides the port, as 80 is only the
// templates' default.
func checkedPorts(a readiness.Address) (ports []readiness.Port) {
	for number, own := range a.Checks {
		spec := specAt(a, number)
		asksManager := own.Primary && spec.AsksForPage() && spec.Port == 0
		mayBeDefault := number == 80 && spec.Port != 0 && spec.Port != number
		asksPort := spec.Kind != "" && spec.Kind != check.Ping && spec.AsksTarget() && number != 0
		if asksPort && !asksManager && !mayBeDefault {
			isUDP := spec.Kind.SendsDatagrams() && !spec.TLS && spec.Port == 0
			ports = append(ports, readiness.Port{Number: number, UDP: isUDP, Certainty: readiness.Declared})
		}
	}
	return ports
}

// choosePorts returns the client ports of an address, sorted by number. forwarded are those of its directors.
func choosePorts(a readiness.Address, sockets []socket, forwarded []readiness.Port) (ports []readiness.Port) {
	open := slices.DeleteFunc(slices.Clone(sockets), func(s socket) bool { return !s.atAddress })
	candidates := slices.Concat(forwarded, checkedPorts(a), guessPorts(open))
	isLikely := func(p readiness.Port) bool { return p.Certainty >= readiness.Likely }
	hasClientPortsSetting := a.Ports != nil
	if hasClientPortsSetting {
		candidates = listedPorts(a.Ports, candidates, open)
	} else if forwarded != nil { // the director's other programs are not the service
		candidates = lists.Filter(candidates, isLikely)
	}
	if !hasClientPortsSetting && !slices.ContainsFunc(candidates, isLikely) {
		// The server may listen on the wrong address, so take its TCP sockets at any address.
		ofServer := slices.DeleteFunc(sockets, func(s socket) bool { return s.likelihood != behindAddress || s.UDP })
		candidates = append(candidates, guessPorts(ofServer)...)
	}
	for _, p := range candidates {
		if slices.ContainsFunc(ports, samePort(p)) { // an earlier source is more certain
			continue
		}
		if i := slices.IndexFunc(open, func(s socket) bool { return samePort(p)(s.Port) }); i >= 0 {
			p.Listens, p.Server, p.Program = true, open[i].Server, open[i].Program
		}
		if httpsIsNotSetUp := p.Number == 443 && a.AwaitsTLS && !p.Listens; httpsIsNotSetUp {
			continue
		}
		if p.IsWeb() {
			p.Server = servers.Web
		}
		ports = append(ports, p)
	}
	slices.SortStableFunc(ports, func(a, b readiness.Port) int { return cmp.Compare(a.Number, b.Number) })
	return ports
}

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

// guessPorts guesses the client ports from the open sockets.
func guessPorts(open []socket) (ports []readiness.Port) {
	likeliest := unmanaged
	for _, s := range open {
		if !s.UDP || s.likelihood == behindAddress {
			likeliest = max(likeliest, s.likelihood)
		}
	}
	for _, s := range open {
		if !s.isClientPort(likeliest) {
			continue
		}
		isKnownServer := s.Server != "" && s.Server != servers.Other
		if s.likelihood > unmanaged || s.IsWeb() || s.isDNSService(likeliest) || isKnownServer {
			s.Certainty = readiness.Likely
		}
		ports = append(ports, s.Port)
	}
	return ports
}

// isClientPort guesses whether clients use the socket. likeliest is the best likelihood among the address's sockets.
func (s socket) isClientPort(likeliest likelihood) bool {
	switch { // the first case that matches decides
	case s.likelihood == behindAddress:
		return true
	case s.likelihood == unrelated:
		return false
	case s.isDNSService(likeliest):
		return true
	case s.UDP: // an NTP server, for example, binds every address
		return false
	case s.IsWeb(): // a web server outside the cluster is probably a reverse proxy
		return true
	}
	return s.likelihood == likeliest
}

// isDNSService reports whether the socket is a name server's, at an address that has no server of its own.
func (s socket) isDNSService(likeliest likelihood) bool {
	return s.Number == 53 && likeliest != behindAddress
}

// withHistory returns the current ports (now) with the history that they had in the last round of checks (before).
// A dead server has no sockets, so a guessed port that used to answer is kept, until another port replaces it.
func withHistory(before, now []readiness.Port) []readiness.Port {
	all := slices.Clone(now)
	for _, old := range before {
		if i := slices.IndexFunc(now, samePort(old)); i >= 0 {
			all[i].Answered, all[i].Visited = old.Answered, old.Visited
			all[i].Listened = old.Listened || old.Listens
			continue
		}
		wasGuessed := old.Certainty != readiness.Declared
		isReplaced := slices.ContainsFunc(now, func(p readiness.Port) bool { return replaces(p, old, before) })
		if old.Answered && wasGuessed && !isReplaced {
			all = append(all, old)
		}
	}
	return all
}

// replaces reports whether a current port takes the place of one that has vanished. It must be at least as certain.
// Only a new port replaces a web port: 443 does not replace a dead 80 if both were open before.
func replaces(current, vanished readiness.Port, before []readiness.Port) bool {
	if vanished.IsWeb() && slices.ContainsFunc(before, samePort(current)) {
		return false
	}
	return current.Certainty >= vanished.Certainty
}

// notTakenOver returns the ports without the guessed ones whose socket belongs to another service, such as a web server
// that the cluster has adopted since.
func notTakenOver(ports []readiness.Port, sockets []socket) []readiness.Port {
	return lists.Filter(ports, func(p readiness.Port) bool {
		isOfAnother := func(s socket) bool { return s.likelihood == unrelated && s.atAddress && samePort(p)(s.Port) }
		return p.Certainty == readiness.Declared || !slices.ContainsFunc(sockets, isOfAnother)
	})
}
