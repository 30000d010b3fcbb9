package vip

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"syscall"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/internal/links"
	"systole/agents/support/netquery"
)

// This file finds the device of a virtual IP, and adds the address to it.

const loopback = "lo"

// attachPoint is the device and the prefix length that an address has, or will have.
type attachPoint struct {
	link netlink.Link
	bits int
}

func (p attachPoint) device() string       { return p.link.Attrs().Name }
func (p attachPoint) hw() net.HardwareAddr { return p.link.Attrs().HardwareAddr }
func (p attachPoint) index() int           { return p.link.Attrs().Index }
func (p attachPoint) ethernet() bool       { return len(p.hw()) == 6 && p.device() != loopback }

// locate returns where the address is, and whether it was found. It searches the configured nic, or else all devices but lo.
func (c config) locate() (attachPoint, bool, error) {
	if c.nic == "" {
		held, there, err := netquery.FindWithLink(c.ip, notLoopback)
		return attachPoint{held.Link, held.Prefix().Bits()}, there, err
	}
	link, err := links.Find(c.nic)
	if errors.Is(err, links.ErrUnusable) {
		return attachPoint{}, false, nil // an address leaves with its device
	}
	if err != nil {
		return attachPoint{}, false, err
	}
	held, err := netquery.FindOnDevice(link.Attrs().Index, c.ip)
	if len(held) == 0 {
		return attachPoint{}, false, err
	}
	return attachPoint{link, held[0].Prefix().Bits()}, true, nil
}

func notLoopback(link netlink.Link) bool { return link.Attrs().Name != loopback }

// loopbackIndex is the same in every network namespace.
const loopbackIndex = 1

// chooseDevice returns where to add the address: on the configured device, or else on the one with the most specific direct
// route.
func (c config) chooseDevice() (attachPoint, error) {
	var p attachPoint
	routes := mainTable(netquery.FamilyOf(c.ip))
	if c.nic != "" {
		link, err := links.Find(c.nic)
		if err != nil {
			return p, err
		}
		p.link, routes.Device = link, link.Attrs().Index
	}
	usable := func(r netquery.Route) bool { return c.nic != "" || r.Device != loopbackIndex }
	route, found, err := routes.Direct(c.ip, usable)
	if err != nil {
		return p, err
	}
	if found && p.link == nil {
		p.link, _ = netlink.LinkByIndex(route.Device) // nil if it has just gone
	}
	p.bits = route.To.Bits()
	switch {
	case p.link == nil:
		return p, links.Unusable("no device has a direct route to %v: set the nic parameter, and cidr_netmask if needed", c.ip)
	case c.bits >= 0:
		p.bits = c.bits
	case !found:
		p.bits = c.ip.BitLen()
	}
	return p, nil
}

func mainTable(family netquery.Family) netquery.Routes {
	return netquery.Routes{Family: family, Table: unix.RT_TABLE_MAIN}
}

// add puts the address on the device; one that is there already is fine.
func (c config) add(p attachPoint) error {
	prefix := netip.PrefixFrom(c.ip, p.bits)
	addr := &netlink.Addr{IPNet: &net.IPNet{IP: c.ip.AsSlice(), Mask: net.CIDRMask(p.bits, c.ip.BitLen())}}
	if c.ip.Is4() {
		if c.label != "" {
			addr.Label = p.device() + ":" + c.label
		}
		switch c.broadcast {
		case "", "+":
			if last := broadcastOf(prefix); last.IsValid() {
				addr.Broadcast = last.AsSlice()
			}
		case "-": // no broadcast address
		default:
			addr.Broadcast = net.ParseIP(c.broadcast).To4()
		}
		// 0.0.0.0 means no broadcast address. If the field were nil, the netlink library would calculate one.
		if addr.Broadcast == nil {
			addr.Broadcast = net.IPv4zero.To4()
		}
	}
	if c.ip.Is6() && c.nodad {
		addr.Flags |= unix.IFA_F_NODAD
	}
	if c.noprefixroute {
		addr.Flags |= unix.IFA_F_NOPREFIXROUTE
	}
	if c.preferred >= 0 {
		addr.PreferedLft, addr.ValidLft = c.preferred, lifetimeForever
	}
	if err := netlink.AddrAdd(p.link, addr); err != nil && !errors.Is(err, syscall.EEXIST) {
		return fmt.Errorf("cannot add %v to %s: %w", prefix, p.device(), err)
	}
	return nil
}

// lifetimeForever is INFINITY_LIFE_TIME of IFA_CACHEINFO.
const lifetimeForever = 1<<32 - 1

// flushRoutes makes the kernel forget what it has learned about destinations.
func (c config) flushRoutes() error {
	family := "ipv4"
	if c.ip.Is6() {
		family = "ipv6"
	}
	return os.WriteFile("/proc/sys/net/"+family+"/route/flush", []byte("1"), 0)
}
