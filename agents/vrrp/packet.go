package vrrp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"time"
)

// This file encodes and parses VRRP advertisements (RFC 3768 §5, RFC 9568 §5). It does not interpret them.

const (
	protocol      = 112
	onLink        = 255 // the TTL of a packet that no router has forwarded
	advertisement = 1   // the only type
	headerSize    = 8
	passwordSize  = 8
	authPassword  = 1 // RFC 2338 §5.3.6.2; 0 is none
	centisecond   = 10 * time.Millisecond
	resigning     = 0 // the priority of a master that leaves
)

// advert is one advertisement.
type advert struct {
	version, routerID, priority uint8
	interval                    time.Duration
	addresses                   []netip.Addr
	// auth and password are in version 2 only.
	auth     uint8
	password [passwordSize]byte
	// pseudo is true if the checksum includes the IP pseudo-header. It never does in version 2, and always does for IPv6. For
	// IPv4 in version 3, implementations differ: RFC 5798 was ambiguous, and RFC 9568 omits the pseudo-header.
	pseudo bool
}

// marshal returns the payload of an IP packet between these addresses.
func (a advert) marshal(from, to netip.Addr) []byte {
	b := []byte{a.version<<4 | advertisement, a.routerID, a.priority, byte(len(a.addresses)), a.auth, byte(a.interval / time.Second), 0, 0}
	for _, ip := range a.addresses {
		b = append(b, ip.AsSlice()...)
	}
	if a.version == 2 {
		b = append(b, a.password[:]...)
	} else {
		binary.BigEndian.PutUint16(b[4:], uint16(a.interval/centisecond))
	}
	binary.BigEndian.PutUint16(b[6:], checksum(b, a.pseudo, from, to))
	return b
}

// parse reads the payload of an IP packet between these addresses.
func parse(b []byte, from, to netip.Addr) (advert, error) {
	if len(b) < headerSize || b[0]&0xf != advertisement {
		return advert{}, errors.New("not an advertisement")
	}
	a := advert{version: b[0] >> 4, routerID: b[1], priority: b[2]}
	size := from.BitLen() / 8
	end := headerSize + int(b[3])*size
	switch {
	case a.version == 2 && from.Is4() && len(b) >= end+passwordSize:
		a.auth, a.interval = b[4], time.Duration(b[5])*time.Second
		if a.auth == authPassword {
			copy(a.password[:], b[end:])
		}
	case a.version == 3 && len(b) >= end:
		a.interval = time.Duration(binary.BigEndian.Uint16(b[4:])&0xfff) * centisecond
		a.pseudo = from.Is6() || checksum(b, true, from, to) == 0
	default:
		return advert{}, fmt.Errorf("a packet of %d bytes has the wrong length for a version %d advertisement with %d addresses", len(b), a.version, b[3])
	}
	if checksum(b, a.pseudo, from, to) != 0 {
		return advert{}, errors.New("wrong checksum")
	}
	for rest := b[headerSize:end]; len(rest) > 0; rest = rest[size:] {
		ip, _ := netip.AddrFromSlice(rest[:size])
		a.addresses = append(a.addresses, ip)
	}
	return a, nil
}

// checksum computes the Internet checksum (RFC 1071). It is 0 for a message that contains the right one.
func checksum(message []byte, pseudo bool, from, to netip.Addr) uint16 {
	var sum int
	if pseudo {
		sum = sumWords(from.AsSlice()) + sumWords(to.AsSlice()) + protocol + len(message)
	}
	sum += sumWords(message)
	for sum > 0xffff {
		sum = sum&0xffff + sum>>16
	}
	return ^uint16(sum)
}

func sumWords(b []byte) (sum int) {
	for i, v := range b {
		sum += int(v) << (8 * (1 - i%2))
	}
	return sum
}
