// Package footprint finds out what services use on this machine: ports, kernel modules and accounts. It changes nothing.
package footprint

import (
	"cmp"
	"maps"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"systole/agents/internal/daemon"
	"systole/agents/internal/proc"
	"systole/agents/internal/sockdiag"
	"systole/resources"
)

// Listener is a listening socket, and a process that holds it.
type Listener struct {
	Addr    netip.AddrPort
	Program string

	origin Origin
	// ipv6Only is true for a socket at "::" that takes no IPv4 clients, as those of nginx and PostgreSQL.
	ipv6Only bool
}

// Listeners returns the TCP listeners, sorted by address, except for those of process 1 (socket activation).
func Listeners() []Listener {
	return withFamilies(tcpHolders.listeners(daemon.TCPSockets()), eachTCPListener)
}

// UDPListeners is like [Listeners] for UDP, without ephemeral ports.
func UDPListeners() []Listener {
	return withFamilies(udpHolders.listeners(daemon.UDPSockets()), sockdiag.UDPServers)
}

func eachTCPListener(each func(sockdiag.Socket)) error {
	return sockdiag.TCP(sockdiag.Query{States: sockdiag.Listening}, each)
}

// withFamilies notes which of the listeners take only IPv6 clients. /proc does not show that.
func withFamilies(all []Listener, eachSocket func(func(sockdiag.Socket)) error) []Listener {
	if !slices.ContainsFunc(all, func(l Listener) bool { return l.Addr.Addr() == netip.IPv6Unspecified() }) {
		return all
	}
	_ = eachSocket(func(s sockdiag.Socket) { // on a kernel without sock_diag, the default of ipv6(7) is assumed
		for i := range all {
			if all[i].Addr == s.Local {
				all[i].ipv6Only = s.IPv6Only
			}
		}
	})
	return all
}

// holderCache remembers which processes held the sockets at the last search.
type holderCache struct{ last atomic.Pointer[[]int] }

var tcpHolders, udpHolders holderCache

func (h *holderCache) listeners(sockets map[string]netip.AddrPort) (all []Listener) {
	hasOrigin := map[netip.AddrPort]bool{}
	for _, pid := range h.of(sockets) {
		for _, name := range proc.EarlySockets(pid) {
			if addr, ok := sockets[name]; ok {
				origin := OriginOf(pid)
				all = append(all, Listener{Addr: addr, Program: proc.Name(pid), origin: origin})
				hasOrigin[addr] = hasOrigin[addr] || origin != Origin{}
			}
		}
	}
	// An exiting worker has no origin any more. Drop it, so that it is not taken for another program on its server's port.
	all = slices.DeleteFunc(all, func(l Listener) bool { return l.origin == Origin{} && hasOrigin[l.Addr] })
	slices.SortFunc(all, func(a, b Listener) int { return cmp.Or(a.Addr.Compare(b.Addr), strings.Compare(a.Program, b.Program)) })
	return slices.Compact(all)
}

// of returns the processes that hold the sockets. It scans all processes only if the cached ones lack a socket.
func (h *holderCache) of(sockets map[string]netip.AddrPort) (pids []int) {
	if last := h.last.Load(); last != nil && holdAll(*last, sockets) {
		return *last
	}
	listens := func(name string) bool { return sockets[name].IsValid() }
	for pid := range proc.All() {
		if pid != 1 && slices.ContainsFunc(proc.EarlySockets(pid), listens) {
			pids = append(pids, pid)
		}
	}
	h.last.Store(&pids)
	return pids
}

func holdAll(pids []int, sockets map[string]netip.AddrPort) bool {
	missing := maps.Clone(sockets)
	for _, pid := range pids {
		for _, name := range proc.EarlySockets(pid) {
			delete(missing, name)
		}
	}
	return len(missing) == 0
}

// Sockets returns the [Listeners], plus the sockets of process 1 and of the kernel, which have no Program.
func Sockets() []Listener {
	sockets := daemon.TCPSockets() // read once: one that is opened meanwhile would seem to have no program
	all := tcpHolders.listeners(sockets)
	for _, addr := range sockets {
		if !slices.ContainsFunc(all, func(l Listener) bool { return l.Addr == addr }) {
			all = append(all, Listener{Addr: addr})
		}
	}
	return withFamilies(all, eachTCPListener)
}

// Bound returns the listening sockets without their programs, which is much cheaper.
func Bound() (tcp, udp []Listener) {
	sorted := func(sockets map[string]netip.AddrPort) (all []Listener) {
		for _, addr := range slices.Compact(slices.SortedFunc(maps.Values(sockets), netip.AddrPort.Compare)) {
			all = append(all, Listener{Addr: addr})
		}
		return all
	}
	return withFamilies(sorted(daemon.TCPSockets()), eachTCPListener), withFamilies(sorted(daemon.UDPSockets()), sockdiag.UDPServers)
}

// CountsConnections reports whether the firewall keeps a list of recent connections, as it does for "ufw limit".
func CountsConnections() bool {
	lists, _ := os.ReadDir("/proc/self/net/xt_recent") // it is absent without the module
	return len(lists) > 0
}

// Of reports whether the process belongs to a resource.
func (l Listener) Of(resource string, agent resources.AgentID) bool {
	return l.origin.Is(resource, agent)
}

// Blocks reports whether this socket keeps another program from listening on the address wanted.
func (l Listener) Blocks(wanted netip.AddrPort) bool {
	if l.ipv6Only && wanted.Addr().Is4() {
		return false
	}
	return l.Addr.Port() == wanted.Port() && (covers(l.Addr.Addr(), wanted.Addr()) || covers(wanted.Addr(), l.Addr.Addr()))
}

// covers reports whether a socket bound to a also gets b's connections. By default, "::" covers IPv4 too (ipv6(7)).
func covers(a, b netip.Addr) bool {
	return a == b || a == netip.IPv6Unspecified() || a == netip.IPv4Unspecified() && b.Is4()
}
