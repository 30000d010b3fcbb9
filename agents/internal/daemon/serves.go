package daemon

import (
	"fmt"
	"net/netip"
	"slices"

	"systole/agents/internal/proc"
	"systole/agents/internal/sockdiag"
)

// This file recognises a server by its ports, those of UDP included.

// FirstEphemeral is the lowest port that Linux assigns automatically by default.
const FirstEphemeral = 32768

// UDPSockets is [TCPSockets] for UDP, without the ports that the kernel has chosen.
func UDPSockets() map[string]netip.AddrPort {
	sockets := map[string]netip.AddrPort{}
	_ = sockdiag.UDPServers(func(s sockdiag.Socket) { // a kernel without udp_diag shows none
		if s.Local.Port() < FirstEphemeral && s.Inode != 0 {
			sockets[fmt.Sprintf("socket:[%d]", s.Inode)] = s.Local
		}
	})
	return sockets
}

// AnyListens reports whether one of some processes has a TCP or UDP port open for clients.
func AnyListens(pids []int) bool {
	var held []string
	for _, pid := range pids {
		held = append(held, proc.EarlySockets(pid)...)
	}
	if held == nil {
		return false
	}
	tcp, udp := TCPSockets(), UDPSockets()
	return slices.ContainsFunc(held, func(name string) bool { return tcp[name].IsValid() || udp[name].IsValid() })
}
