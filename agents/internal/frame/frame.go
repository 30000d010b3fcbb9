// Package frame encodes and parses the Ethernet frames that announce an IP address or ask who has it: ARP (RFC 826,
// 5227) and IPv6 neighbour discovery (RFC 4861). It does no I/O.
package frame

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
)

// EtherTypes.
const (
	TypeARP  = 0x0806
	TypeIPv6 = 0x86dd
)

// Operations of ARP.
const (
	Request = 1
	Reply   = 2
)

// Broadcast is the Ethernet broadcast address.
var Broadcast = net.HardwareAddr{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}

var zero = net.HardwareAddr{0, 0, 0, 0, 0, 0}

const (
	hardwareLen = 6
	etherLen    = 14
	arpLen      = 28
	ip6Len      = 40
	naLen       = 32 // neighbour advertisement with one link-layer option
)

// ARP is an ARP packet for IPv4 over Ethernet in its frame.
type ARP struct {
	Dest     net.HardwareAddr // of the frame
	Source   net.HardwareAddr // of the frame; the sender's, usually
	Op       uint16
	SenderHW net.HardwareAddr
	Sender   netip.Addr
	TargetHW net.HardwareAddr
	Target   netip.Addr
}

// Gratuitous returns an ARP request or reply that announces that ip is at hw. Some hosts heed only one of the two.
func Gratuitous(op uint16, hw net.HardwareAddr, ip netip.Addr) ARP {
	target := zero
	if op == Reply {
		target = Broadcast
	}
	return ARP{Dest: Broadcast, Source: hw, Op: op, SenderHW: hw, Sender: ip, TargetHW: target, Target: ip}
}

// Probe returns a request that asks who has ip, without claiming it (RFC 5227: sender 0.0.0.0).
func Probe(hw net.HardwareAddr, ip netip.Addr) ARP {
	return ARP{Dest: Broadcast, Source: hw, Op: Request, SenderHW: hw, Sender: netip.IPv4Unspecified(), TargetHW: zero, Target: ip}
}

// Marshal returns the whole frame.
func (a ARP) Marshal() []byte {
	b := make([]byte, 0, etherLen+arpLen)
	b = ether(b, a.Dest, a.Source, TypeARP)
	b = binary.BigEndian.AppendUint16(b, 1) // Ethernet
	b = binary.BigEndian.AppendUint16(b, 0x0800)
	b = append(b, hardwareLen, 4)
	b = binary.BigEndian.AppendUint16(b, a.Op)
	b = append(b, a.SenderHW[:hardwareLen]...)
	b = append(b, a.Sender.AsSlice()...)
	b = append(b, a.TargetHW[:hardwareLen]...)
	return append(b, a.Target.AsSlice()...)
}

func ether(b []byte, dest, source net.HardwareAddr, typ uint16) []byte {
	b = append(b, dest[:hardwareLen]...)
	b = append(b, source[:hardwareLen]...)
	return binary.BigEndian.AppendUint16(b, typ)
}

// ErrOther means that a frame is complete, but of another protocol.
var ErrOther = errors.New("a frame of another protocol")

// ParseARP reads a frame.
func ParseARP(b []byte) (ARP, error) {
	if len(b) < etherLen {
		return ARP{}, fmt.Errorf("frame of %d bytes is too short to contain a complete header", len(b))
	}
	if binary.BigEndian.Uint16(b[12:]) != TypeARP {
		return ARP{}, ErrOther
	}
	p := b[etherLen:]
	if len(p) < arpLen {
		return ARP{}, fmt.Errorf("ARP packet of %d bytes is truncated", len(p))
	}
	if binary.BigEndian.Uint16(p) != 1 || binary.BigEndian.Uint16(p[2:]) != 0x0800 || p[4] != hardwareLen || p[5] != 4 {
		return ARP{}, ErrOther
	}
	return ARP{
		Dest: b[0:6:6], Source: b[6:12:12], Op: binary.BigEndian.Uint16(p[6:]),
		SenderHW: p[8:14:14], Sender: netip.AddrFrom4([4]byte(p[14:18])),
		TargetHW: p[18:24:24], Target: netip.AddrFrom4([4]byte(p[24:28])),
	}, nil
}

// IsProbe reports whether the packet is a probe: its sender does not have the address.
func (a ARP) IsProbe() bool { return a.Sender == netip.IPv4Unspecified() }

// Claims reports whether a host other than hw sends from ip, or is probing for it too (RFC 5227, 2.1.1).
func (a ARP) Claims(ip netip.Addr, hw net.HardwareAddr) bool {
	if string(a.SenderHW) == string(hw) {
		return false
	}
	return a.Sender == ip || (a.Op == Request && a.Sender == netip.IPv4Unspecified() && a.Target == ip)
}
