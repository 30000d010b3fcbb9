package vrrp

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	rtnetlink "github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/guard"
	"systole/agents/internal/addrs"
	"systole/agents/internal/frame"
	"systole/agents/internal/links"
)

// This file asks the kernel for the device and the addresses. It removes and announces addresses, and never adds one.

// sight is what the kernel has at one moment.
type sight struct {
	facts
	index int // of the device for advertisements
	held  []held
}

// held is one of the addresses on its device.
type held struct {
	ip   netip.Addr
	addr netlink.Addr
	link netlink.Link
}

// look returns an error if the kernel has not answered. That says nothing about the addresses.
func (c config) look(guards *guard.View) (s sight, err error) {
	devices, err := addrs.Dump(netlink.LinkList)
	if err != nil {
		return s, fmt.Errorf("cannot list devices: %w", err)
	}
	all, err := addrs.Dump(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	if err != nil {
		return s, fmt.Errorf("cannot list addresses: %w", err)
	}
	byIndex, up := map[int]netlink.Link{}, false
	for _, l := range devices {
		byIndex[l.Attrs().Index] = l
		if links.IsNamed(l, c.nic) {
			s.index, up = l.Attrs().Index, l.Attrs().RawFlags&unix.IFF_RUNNING != 0
		}
	}
	for _, a := range all {
		ip, link := addrOf(a.IP), byIndex[a.LinkIndex]
		switch {
		case link == nil:
		case slices.Contains(c.all, ip):
			if link.Attrs().RawFlags&(unix.IFF_LOOPBACK|unix.IFF_NOARP) == 0 { // there a real server of a director has it
				s.held = append(s.held, held{ip, a, link})
			}
		case a.Flags&unix.IFA_F_TENTATIVE == 0 && c.sendsFrom(ip, a.LinkIndex == s.index) && (!s.source.IsValid() || ip.Is6()):
			s.source = ip // the kernel lists the oldest IPv4 address first, and the oldest IPv6 address last
		}
	}
	s.present = len(s.held) > 0
	s.silenced = s.present && !slices.ContainsFunc(s.held, func(h held) bool {
		return !guards.Silenced(guard.Address{Device: h.link.Attrs().Name, Addr: h.ip})
	})
	switch {
	case s.index == 0:
		s.trouble = "interface " + c.nic + " does not exist"
	case !up:
		s.trouble = c.nic + " has no link"
	case !s.source.IsValid() && c.source.IsValid():
		s.trouble = fmt.Sprintf("the source address %v is not configured on this node", c.source)
	case !s.source.IsValid():
		s.trouble = c.nic + " has no address of its own to send advertisements from"
	}
	return s, nil
}

// sendsFrom says whether an address of this machine can be the source.
func (c config) sendsFrom(ip netip.Addr, onDevice bool) bool {
	if c.source.IsValid() {
		return ip == c.source
	}
	to := c.peers[0]
	return onDevice && ip.Is6() == to.Is6() && (ip.Is4() || ip.IsLinkLocalUnicast() == (to.IsMulticast() || to.IsLinkLocalUnicast()))
}

// remove takes the addresses away. One that stays is seen by the next look.
func (s sight) remove() {
	for _, h := range s.held {
		_ = netlink.AddrDel(h.link, &netlink.Addr{IPNet: h.addr.IPNet})
	}
}

// announce tells the neighbours where the addresses are. If that fails, the address agent's next announcement does it.
func (s sight) announce() {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return
	}
	defer func() { go unix.Close(fd) }() // that takes the kernel 10 ms and more
	for _, h := range s.held {
		hw := h.link.Attrs().HardwareAddr
		if len(hw) != ethernetSize {
			continue
		}
		_ = unix.Sendto(fd, announcement(hw, h.ip), 0, &unix.SockaddrLinklayer{Ifindex: h.link.Attrs().Index})
	}
}

const ethernetSize = 6

func announcement(hw net.HardwareAddr, ip netip.Addr) []byte {
	if ip.Is6() {
		return frame.Unsolicited(hw, ip).Marshal()
	}
	return frame.Gratuitous(frame.Request, hw, ip).Marshal()
}

// changes reports that a device or an address has changed, as long as this process lives.
func changes() (<-chan struct{}, error) {
	conn, err := rtnetlink.Dial(unix.NETLINK_ROUTE, &rtnetlink.Config{Groups: unix.RTMGRP_LINK | unix.RTMGRP_IPV4_IFADDR | unix.RTMGRP_IPV6_IFADDR})
	if err != nil {
		return nil, fmt.Errorf("cannot watch devices and addresses: %w", err)
	}
	changed := make(chan struct{}, 1)
	go func() {
		for {
			if _, err := conn.Receive(); err != nil && !errors.Is(err, unix.ENOBUFS) {
				return // the speaker also looks by its timer
			}
			select {
			case changed <- struct{}{}:
			default:
			}
		}
	}()
	return changed, nil
}
