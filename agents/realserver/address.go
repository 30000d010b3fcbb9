package realserver

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/internal/addrs"
	"systole/agents/support/netquery"
)

// This file adds and removes the virtual IP on a real server's lo or tunnel device.

const loopback = "lo"

// lifetimeForever is INFINITY_LIFE_TIME of IFA_CACHEINFO.
const lifetimeForever = 1<<32 - 1

// holders returns the devices that have the address.
func holders(ip netip.Addr) (devices []string, err error) {
	held, err := netquery.FindOnAnyDevice(ip)
	for _, a := range held {
		if link, err := netlink.LinkByIndex(a.Device); err == nil {
			devices = append(devices, link.Attrs().Name)
		}
	}
	return devices, err
}

// hostAddr returns the virtual IP as a real server holds it: without a subnet, and never the source of outgoing connections.
func hostAddr(ip netip.Addr) *netlink.Addr {
	a := &netlink.Addr{IPNet: &net.IPNet{IP: ip.AsSlice(), Mask: net.CIDRMask(ip.BitLen(), ip.BitLen())}}
	if ip.Is4() {
		a.Scope = unix.RT_SCOPE_HOST
		a.Broadcast = net.IPv4zero.To4() // none; for nil, the netlink library would calculate one
		return a
	}
	a.Flags = unix.IFA_F_NODAD // other nodes have the address too
	a.PreferedLft, a.ValidLft = 0, lifetimeForever
	return a
}

// addAddress puts the address on the device; one that is there is fine.
func addAddress(ip netip.Addr, device string) error {
	link, err := netlink.LinkByName(device)
	if err != nil {
		return fmt.Errorf("cannot look up device %s: %w", device, err)
	}
	if err := netlink.AddrAdd(link, hostAddr(ip)); err != nil && !errors.Is(err, syscall.EEXIST) {
		return fmt.Errorf("cannot add %v to %s: %w", ip, device, err)
	}
	return nil
}

// removeAddress takes the address from the device; one that is not there is fine.
func removeAddress(ip netip.Addr, device string) error {
	link, err := netlink.LinkByName(device)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot look up device %s: %w", device, err)
	}
	return addrs.Remove(link, ip)
}

// ensureDevice brings a device up. It creates the tunnel devices tunl0 and ip6tnl0, which loads their kernel module.
func ensureDevice(device string) error {
	link, err := netlink.LinkByName(device)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		var created netlink.Link
		attrs := netlink.LinkAttrs{Name: device}
		switch device {
		case "tunl0":
			created = &netlink.Iptun{LinkAttrs: attrs}
		case "ip6tnl0":
			created = &netlink.Ip6tnl{LinkAttrs: attrs}
		default:
			return fmt.Errorf("there is no device %s on this node: create it, or set the nic parameter", device)
		}
		if err := netlink.LinkAdd(created); err != nil && !errors.Is(err, syscall.EEXIST) {
			return fmt.Errorf("cannot create %s: %w; is the kernel module ipip (ip6_tunnel for IPv6) available?", device, err)
		}
		link, err = netlink.LinkByName(device)
	}
	if err != nil {
		return fmt.Errorf("cannot look up device %s: %w", device, err)
	}
	if link.Attrs().Flags&net.FlagUp != 0 {
		return nil
	}
	if err := netlink.LinkSetUp(link); err != nil {
		return fmt.Errorf("cannot set %s up: %w", device, err)
	}
	return nil
}
