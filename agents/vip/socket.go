package vip

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/frame"
	"systole/agents/internal/links"
)

// This file sends and receives ARP and neighbour discovery: the probes for duplicates, and the announcements.

// socket is a packet socket on one device, for ARP and neighbour discovery.
type socket struct {
	fd    int
	index int
}

// openSocket opens a socket that receives frames of an EtherType, or none for 0.
func openSocket(p attachPoint, protocol uint16) (*socket, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, fmt.Errorf("cannot open a raw socket: %w", err)
	}
	if protocol != 0 {
		if err := unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: protocol<<8 | protocol>>8, Ifindex: p.index()}); err != nil { // htons
			unix.Close(fd)
			return nil, fmt.Errorf("cannot open a raw socket on %s: %w", p.device(), err)
		}
	}
	return &socket{fd, p.index()}, nil
}

// close blocks for an RCU grace period, 10 ms or more, so callers run it in a goroutine.
func (s *socket) close() { unix.Close(s.fd) }

func (s *socket) send(b []byte) error {
	return unix.Sendto(s.fd, b, 0, &unix.SockaddrLinklayer{Ifindex: s.index})
}

// receive returns the next frame, nil when none comes before the deadline.
func (s *socket) receive(deadline time.Time, buf []byte) ([]byte, error) {
	for {
		n, _, err := unix.Recvfrom(s.fd, buf, 0)
		if err == nil {
			return buf[:n], nil
		}
		left := time.Until(deadline)
		if !errors.Is(err, unix.EAGAIN) && !errors.Is(err, unix.EINTR) {
			return nil, err
		}
		if left <= 0 {
			return nil, nil
		}
		_, err = unix.Poll([]unix.PollFd{{Fd: int32(s.fd), Events: unix.POLLIN}}, int(left/time.Millisecond)+1)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return nil, err
		}
	}
}

// These limit the duplicate check. Hosts on a LAN answer within 1 ms. A host that answers is probed again, in case it is just
// giving the address up.
const (
	probeTimeout = 20 * time.Millisecond
	maxProbes    = 3
)

// conflictScope says which hosts count as a conflict for an address.
type conflictScope int

const (
	holders    conflictScope = iota // hosts that have the address
	candidates                      // also hosts that are probing for the address, and may be about to take it
)

// holder probes the link, and returns the MAC address of another host that has the address, or "" if none answers.
func (c config) holder(ctx context.Context, p attachPoint, scope conflictScope) (string, error) {
	if !p.ethernet() {
		return "", nil
	}
	c.probeLock().RLock()
	defer c.probeLock().RUnlock()
	s, err := openSocket(p, c.protocol())
	if err != nil {
		return "", err
	}
	defer func() { go s.close() }()
	who, buf := "", make([]byte, 2048)
	for range maxProbes {
		if err := s.send(c.probe(p, nil)); err != nil {
			return "", fmt.Errorf("cannot send a probe for %v on %s: %w", c.ip, p.device(), err)
		}
		who = ""
		for deadline := time.Now().Add(probeTimeout); who == "" && ctx.Err() == nil; {
			b, err := s.receive(deadline, buf)
			if err != nil {
				return "", fmt.Errorf("cannot receive replies to the probe for %v on %s: %w", c.ip, p.device(), err)
			}
			if b == nil {
				return "", nil
			}
			who = c.claimant(b, p, scope)
		}
	}
	return who, nil
}

// claimant returns the MAC address of the host that claims the address in this frame, or "".
func (c config) claimant(b []byte, p attachPoint, scope conflictScope) string {
	if c.ip.Is4() {
		if a, err := frame.ParseARP(b); err == nil && a.Claims(c.ip, p.hw()) && (scope == candidates || !a.IsProbe()) {
			return a.SenderHW.String()
		}
		return ""
	}
	if n, err := frame.ParseNeighbour(b); err == nil && n.Claims(c.ip, p.hw()) && (scope == candidates || !n.IsProbe()) {
		return n.Source.String()
	}
	return ""
}

// announce sends one announcement. For IPv4 it is both a request and a reply, because some hosts heed only one of them.
func (c config) announce(s *socket, p attachPoint) error {
	if c.ip.Is6() {
		return s.send(frame.Unsolicited(p.hw(), c.ip, links.Forwards6(p.link)).Marshal())
	}
	return errors.Join(
		s.send(frame.Gratuitous(frame.Request, p.hw(), c.ip).Marshal()),
		s.send(frame.Gratuitous(frame.Reply, p.hw(), c.ip).Marshal()),
	)
}
