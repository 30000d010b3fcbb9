package main

import (
	"fmt"
	"net"
	"net/netip"

	"systole/agents/support/netquery"
	"systole/crm/consensus/transport"
)

// advertised returns the address that the other nodes dial.
func (d *daemon) advertised() string {
	if d.conf.Advertise.IsValid() {
		return d.conf.Advertise.String()
	}
	return d.id.Addr
}

// checkAdvertised returns an error if packets to the advertised address cannot reach this daemon, except through NAT.
func (d *daemon) checkAdvertised() error {
	addr, err := netip.ParseAddrPort(d.advertised())
	if err != nil {
		return nil // a name, which the others resolve
	}
	if !onInterface(addr.Addr()) {
		return fmt.Errorf("this node's address %s is not on any interface of this machine; if the address has changed, %s", addr.Addr(), d.howToRenumber())
	}
	if !transport.Covers(d.conf.Bind, addr) {
		return fmt.Errorf("this node's address is %s, but the daemon listens on %s; change the bind or advertise setting in systole.conf so that the two match", addr, d.conf.Bind)
	}
	return nil
}

// lostAddress returns advice if the advertised address is on no interface, as after a change by DHCP; otherwise "".
func (d *daemon) lostAddress() string {
	addr, err := netip.ParseAddrPort(d.advertised())
	if err != nil || onInterface(addr.Addr()) {
		return ""
	}
	return fmt.Sprintf("The other nodes know it as %s, which is on no interface. Restore that address, or %s. "+
		"A node needs a fixed address.", addr.Addr(), d.howToRenumber())
}

// howToRenumber returns the one remedy for a changed address.
func (d *daemon) howToRenumber() string {
	if d.conf.Advertise.IsValid() {
		return `set "advertise" in systole.conf to the new one, and restart systoled`
	}
	return `stop systoled, run "crm cluster address NEW-ADDRESS" here, and start systoled again`
}

func onInterface(ip netip.Addr) bool {
	there, err := netquery.IsAssigned(ip)
	return err != nil || ip.IsLoopback() || there
}

// overlap reports whether two listen addresses conflict.
func overlap(a, b netip.AddrPort) bool {
	return a.IsValid() && b.IsValid() && (transport.Covers(a, b) || transport.Covers(b, a))
}

// listenAt opens a TCP listener. key is the setting in systole.conf that an error names.
func listenAt(key string, addr netip.AddrPort) (net.Listener, error) {
	l, err := net.Listen("tcp", addr.String())
	if err != nil {
		return nil, fmt.Errorf("cannot use %s = %s in systole.conf: %w", key, addr, err)
	}
	return l, nil
}
