package vrrp

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	rtnetlink "github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/internal/frame"
	"systole/agents/internal/links"
	"systole/agents/support/guard"
	"systole/agents/support/netquery"
)

// This file reads the state of the VRRP device and the virtual IPs. It removes and announces addresses, and never adds one.

// snapshot is the state of the device and the addresses at one moment.
type snapshot struct {
	facts
	index int // of the device for advertisements
	held  []netquery.AddressOnLink
}

// takeSnapshot reads the kernel's state. After an error, nothing is known about the addresses.
func (c config) takeSnapshot(guards *guard.View) (s snapshot, err error) {
	var own []netquery.Address
	up := false
	link, err := links.Find(c.nic)
	if err == nil {
		s.index, up = link.Attrs().Index, link.Attrs().RawFlags&unix.IFF_RUNNING != 0
		own, err = netquery.Addresses(s.index, netquery.Both)
	}
	if err != nil && !errors.Is(err, links.ErrUnusable) {
		return s, err
	}
	for _, ip := range c.all {
		h, there, err := netquery.FindWithLink(ip, answersARP)
		if err != nil {
			return s, err
		}
		if there {
			s.held = append(s.held, h)
		}
	}
	if s.source, err = c.sourceAmong(own); err != nil {
		return s, err
	}
	s.present = len(s.held) > 0
	s.silenced = s.present && !slices.ContainsFunc(s.held, func(h netquery.AddressOnLink) bool {
		return !guards.Silenced(guard.Address{Device: h.Link.Attrs().Name, Addr: h.IP})
	})
	switch {
	case s.index == 0:
		s.problem = "interface " + c.nic + " does not exist"
	case !up:
		s.problem = c.nic + " has no link"
	case !s.source.IsValid() && c.source.IsValid():
		s.problem = fmt.Sprintf("the source address %v is not configured on this node", c.source)
	case !s.source.IsValid():
		s.problem = c.nic + " has no address of its own to send advertisements from"
	}
	return s, nil
}

// answersARP is false for lo and NOARP devices. A load balancer's backend holds the virtual IP there without owning it.
func answersARP(link netlink.Link) bool {
	return link.Attrs().RawFlags&(unix.IFF_LOOPBACK|unix.IFF_NOARP) == 0
}

// sourceAmong returns the configured source if the machine has it, or else chooses from the addresses of the device.
func (c config) sourceAmong(own []netquery.Address) (source netip.Addr, err error) {
	if c.source.IsValid() && !slices.ContainsFunc(own, func(a netquery.Address) bool { return a.IP == c.source }) {
		elsewhere, there, err := netquery.FindWithLink(c.source, func(netlink.Link) bool { return true })
		if !there {
			return source, err
		}
		own = []netquery.Address{elsewhere.Address}
	}
	for _, a := range own {
		usable := a.Flags&unix.IFA_F_TENTATIVE == 0 && !slices.Contains(c.all, a.IP) && c.sendsFrom(a.IP)
		if usable && (!source.IsValid() || a.IP.Is6()) {
			source = a.IP // the kernel lists the oldest IPv4 address first, and the oldest IPv6 address last
		}
	}
	return source, nil
}

// sendsFrom reports whether ip can be the source of advertisements. It must have the peers' family. An IPv6 source must be
// link-local exactly if the destination is multicast or link-local.
func (c config) sendsFrom(ip netip.Addr) bool {
	if c.source.IsValid() {
		return ip == c.source
	}
	to := c.peers[0]
	return ip.Is6() == to.Is6() && (ip.Is4() || ip.IsLinkLocalUnicast() == (to.IsMulticast() || to.IsLinkLocalUnicast()))
}

// remove deletes the addresses. If that fails, the next snapshot shows them again.
func (s snapshot) remove() {
	for _, h := range s.held {
		_ = h.Delete()
	}
}

// announce sends gratuitous ARP or neighbour advertisements. If that fails, the next one from IPaddr2 makes up for it.
func (s snapshot) announce() {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return
	}
	defer func() { go unix.Close(fd) }() // closing a packet socket blocks for 10 ms or more
	for _, h := range s.held {
		hw := h.Link.Attrs().HardwareAddr
		if len(hw) != ethernetSize {
			continue
		}
		_ = unix.Sendto(fd, announcement(h.Link, h.IP), 0, &unix.SockaddrLinklayer{Ifindex: h.Link.Attrs().Index})
	}
}

const ethernetSize = 6

func announcement(link netlink.Link, ip netip.Addr) []byte {
	hw := link.Attrs().HardwareAddr
	if ip.Is6() {
		return frame.Unsolicited(hw, ip, links.Forwards6(link)).Marshal()
	}
	return frame.Gratuitous(frame.Request, hw, ip).Marshal()
}

// changes returns a channel that signals each change of a device or an address, for as long as this process lives.
func changes() (<-chan struct{}, error) {
	conn, err := rtnetlink.Dial(unix.NETLINK_ROUTE, &rtnetlink.Config{Groups: unix.RTMGRP_LINK | unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV6_IFADDR})
	if err != nil {
		return nil, fmt.Errorf("cannot watch devices and addresses: %w", err)
	}
	changed := make(chan struct{}, 1)
	go func() {
		for {
			if _, err := conn.Receive(); err != nil && !errors.Is(err, unix.ENOBUFS) {
				return // the speaker also polls on a timer
			}
			select {
			case changed <- struct{}{}:
			default:
			}
		}
	}()
	return changed, nil
}
