package mounts

import (
	"cmp"
	"net"
	"net/netip"
	"strings"
)

// NFSServer returns the address and port that the kernel connects to; false for any other kind of mount.
func (m Mount) NFSServer() (netip.AddrPort, bool) {
	server, err := netip.ParseAddrPort(net.JoinHostPort(m.option("addr"), cmp.Or(m.option("port"), "2049")))
	return server, err == nil && strings.HasPrefix(m.Type, "nfs")
}

// option returns the value of a super option; "" if it is missing or 0, which to NFS means unset.
func (m Mount) option(name string) string {
	for _, o := range m.Super {
		if value, found := strings.CutPrefix(o, name+"="); found && value != "0" {
			return value
		}
	}
	return ""
}
