package mounts

import (
	"cmp"
	"net"
	"net/netip"
	"strings"
)

// This file reads the options of an NFS mount.

// NFSServer returns the address and port that the kernel connects to; false for any other kind of mount.
func (m Mount) NFSServer() (netip.AddrPort, bool) {
	server, err := netip.ParseAddrPort(net.JoinHostPort(m.option("addr"), cmp.Or(m.option("port"), "2049")))
	return server, err == nil && strings.HasPrefix(m.Type, "nfs")
}

// option takes 0 for unset, as NFS does.
func (m Mount) option(name string) string {
	for _, o := range m.Super {
		if value, found := strings.CutPrefix(o, name+"="); found && value != "0" {
			return value
		}
	}
	return ""
}
