package vrrp

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"

	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"
)

// This file sends and receives advertisements on one device. It never waits for the network when it sends.

// networkControl is the traffic class of routing protocols (CS6).
const networkControl = 0xc0

// socket is a raw IPv4 or IPv6 socket for VRRP.
type socket struct {
	net.PacketConn
	index int
	v4    *ipv4.PacketConn // one of the two is nil
	v6    *ipv6.PacketConn
}

// open opens the socket on the device with that index, and joins the multicast groups.
func (c config) open(index int) (*socket, error) {
	network := fmt.Sprintf("ip4:%d", protocol)
	if c.peers[0].Is6() {
		network = fmt.Sprintf("ip6:%d", protocol)
	}
	bound := net.ListenConfig{Control: func(_, _ string, raw syscall.RawConn) (err error) {
		controlErr := raw.Control(func(fd uintptr) { err = unix.BindToDevice(int(fd), c.nic) })
		return errors.Join(controlErr, err)
	}}
	conn, err := bound.ListenPacket(context.Background(), network, "")
	if err != nil {
		return nil, err
	}
	s := &socket{PacketConn: conn, index: index}
	var join func(*net.Interface, net.Addr) error
	if c.peers[0].Is6() {
		p := ipv6.NewPacketConn(conn)
		s.v6, join = p, p.JoinGroup
		err = errors.Join(p.SetControlMessage(ipv6.FlagHopLimit|ipv6.FlagDst, true), p.SetHopLimit(onLink), p.SetMulticastHopLimit(onLink), p.SetMulticastLoopback(false), p.SetTrafficClass(networkControl))
	} else {
		p := ipv4.NewPacketConn(conn)
		s.v4, join = p, p.JoinGroup
		err = errors.Join(p.SetControlMessage(ipv4.FlagTTL|ipv4.FlagDst, true), p.SetTTL(onLink), p.SetMulticastTTL(onLink), p.SetMulticastLoopback(false), p.SetTOS(networkControl))
	}
	for _, to := range c.peers {
		if to.IsMulticast() {
			err = errors.Join(err, join(&net.Interface{Index: index}, &net.IPAddr{IP: to.AsSlice()}))
		}
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return s, nil
}

// send sends an advertisement to each peer. It ignores errors, which a peer that is off would cause.
func (s *socket) send(a advert, from netip.Addr, peers []netip.Addr) {
	raw, err := s.PacketConn.(*net.IPConn).SyscallConn()
	if err != nil {
		return
	}
	for _, to := range peers {
		if to == from {
			continue
		}
		var where unix.Sockaddr
		var source []byte
		if to.Is6() {
			where = &unix.SockaddrInet6{Addr: to.As16()}
			source = unix.PktInfo6(&unix.Inet6Pktinfo{Addr: from.As16(), Ifindex: uint32(s.index)})
		} else {
			where = &unix.SockaddrInet4{Addr: to.As4()}
			source = unix.PktInfo4(&unix.Inet4Pktinfo{Spec_dst: from.As4(), Ifindex: int32(s.index)})
		}
		_ = raw.Control(func(fd uintptr) { _ = unix.Sendmsg(int(fd), a.marshal(from, to), source, where, unix.MSG_DONTWAIT) })
	}
}

// receive sends the advertisements that concern this router to the channel, until the socket is closed.
func (s *socket) receive(c config, to chan<- received) {
	buf := make([]byte, 1<<16)
	for {
		n, from, dest, ttl, err := s.read(buf)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			continue
		}
		h := received{from: addrOf(from.(*net.IPAddr).IP), ttl: ttl}
		if h.advert, err = parse(buf[:n], h.from, addrOf(dest)); err == nil && c.concerns(h) {
			to <- h
		}
	}
}

func (s *socket) read(buf []byte) (n int, from net.Addr, dest net.IP, ttl int, err error) {
	if s.v6 != nil {
		n, m, from, err := s.v6.ReadFrom(buf)
		if m != nil {
			dest, ttl = m.Dst, m.HopLimit
		}
		return n, from, dest, ttl, err
	}
	n, m, from, err := s.v4.ReadFrom(buf)
	if m != nil {
		dest, ttl = m.Dst, m.TTL
	}
	return n, from, dest, ttl, err
}

func addrOf(ip net.IP) netip.Addr {
	a, _ := netip.AddrFromSlice(ip)
	return a.Unmap()
}
