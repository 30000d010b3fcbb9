// Package netquery queries the kernel for particular routes, addresses, devices and sockets. It stays fast on a router with a
// million routes, or on a container host with thousands of devices and addresses.
//
// It prefers a lookup to a dump, lets the kernel filter a dump (which needs Linux 4.20), and leaves a dump as soon as
// it has the answer. Where only a whole list proves that something is absent, it reads the list without storing it.
// Everything is safe for concurrent use, and asks in the network namespace of the calling thread.
package netquery

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"systole/agents/internal/nlsock"
)

// ErrInterrupted means that a list changed while it was read, so that entries may be missing.
var ErrInterrupted = nlsock.ErrInterrupted

var native = binary.NativeEndian

func get(kind uint16, parts ...[]byte) nlsock.Request {
	return nlsock.Request{Protocol: unix.NETLINK_ROUTE, Kind: kind, Body: slices.Concat(parts...)}
}

func dump(kind uint16, parts ...[]byte) nlsock.Request {
	return nlsock.Request{Protocol: unix.NETLINK_ROUTE, Kind: kind, Flags: unix.NLM_F_DUMP, Body: slices.Concat(parts...)}
}

// maxTries limits how often an interrupted dump is repeated. It is far more than is needed in practice.
const maxTries = 20

// collect returns the replies that parse accepts. It repeats a dump that a change has interrupted, which may lack entries.
func collect[T any](r nlsock.Request, parse func(reply []byte) (T, bool)) (all []T, err error) {
	for range maxTries {
		all = nil
		err = r.Each(func(reply []byte) bool {
			if one, ok := parse(reply); ok {
				all = append(all, one)
			}
			return true
		})
		if !errors.Is(err, ErrInterrupted) {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	return all, nil
}

// optional encodes a 32-bit netlink attribute, or returns nil if n is 0.
func optional(kind uint16, n int) []byte {
	if n == 0 {
		return nil
	}
	return nlsock.Attribute(kind, native.AppendUint32(nil, uint32(n)))
}

func number(value []byte) int {
	if len(value) < 4 {
		return 0
	}
	return int(native.Uint32(value))
}

func address(value []byte) netip.Addr {
	ip, _ := netip.AddrFromSlice(value) // the zero value stands for none
	return ip
}

// Family is an address family.
type Family uint8

// The families. Only [Addresses] takes Both.
const (
	Both Family = unix.AF_UNSPEC
	IPv4 Family = unix.AF_INET
	IPv6 Family = unix.AF_INET6
)

// FamilyOf returns the family of an address.
func FamilyOf(ip netip.Addr) Family {
	if ip.Is4() {
		return IPv4
	}
	return IPv6
}

func (f Family) unspecified() netip.Addr {
	if f == IPv4 {
		return netip.IPv4Unspecified()
	}
	return netip.IPv6Unspecified()
}
