package vip

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"
)

// This file serves the visitors (clients that are trying to connect) whose SYNs were collected for a move that left the
// address on this machine; see waiting.go. Packets that the machine sent to itself would pass its firewall as local
// traffic. So they make a detour: another node gets them from [Waiting.Take], and sends them back with [Return],
// over the clients' network.

// maxReturned bounds the bytes that [Waiting.Take] returns.
// They are enough for 6,000 visitors, and fit into one request to a node.
const maxReturned = 512 << 10

// Take ends [Waiting.Collect] for an address that has stayed. It returns the frames that attempt to connect,
// for [Return].
func (w *Waiting) Take(ip netip.Addr) [][]byte {
	c := w.takeUnclaimed(ip)
	if c == nil {
		return nil
	}
	defer w.release(c)
	byPort := c.takeQueued()
	delete(byPort, notAnAttempt)
	visitors, size := slices.Concat(slices.Collect(maps.Values(byPort))...), 0
	for i, packet := range visitors {
		if size += len(packet); size > maxReturned {
			return visitors[:i]
		}
	}
	return visitors
}

// Return sends the visitors of an address back to the machine that has collected them. It sends nothing but
// attempts to connect to that address.
func Return(ip netip.Addr, visitors [][]byte) error {
	isNoAttempt := func(packet []byte) bool {
		_, opens := attemptIn(packet, ip)
		return !opens
	}
	if !ip.IsValid() || len(visitors) == 0 || slices.ContainsFunc(visitors, isNoAttempt) {
		return fmt.Errorf("the packets are no attempts to connect to %v", ip)
	}
	p, err := config{ip: ip}.chooseDevice()
	if err != nil || !p.ethernet() {
		return errors.Join(fmt.Errorf("this node is not on the network of %v", ip), err)
	}
	s, err := openSocket(p, 0) // with protocol 0 it only sends
	if err != nil {
		return err
	}
	defer func() { go s.close() }() // closing a packet socket is slow
	// Each collected frame begins with a virtio header.
	if err := unix.SetsockoptInt(s.fd, unix.SOL_PACKET, unix.PACKET_VNET_HDR, 1); err != nil {
		return err
	}
	collectedBy := net.HardwareAddr(visitors[0][virtioHeader:][:sourceMACAt]) // the frame's destination MAC address
	s.resend(visitors, p.hw(), collectedBy)
	return nil
}
