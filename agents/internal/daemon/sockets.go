package daemon

import "net/netip"

// TCPSockets returns the addresses of all listening TCP sockets, by the names of their descriptors in /proc.
func TCPSockets() map[string]netip.AddrPort {
	all := map[string]netip.AddrPort{}
	for _, l := range tcpListeners() {
		all[l.name] = l.addr
	}
	return all
}
