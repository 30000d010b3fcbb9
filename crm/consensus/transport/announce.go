package transport

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// This file has the format of a probe, which also announces its sender's addresses:
//
//	kind 1 | number 8 | addrsVersion 4 | count 1 | count × (length 1 | "ip:port") | padding
//
// A later release may use the padding, and other kinds.

const (
	kindAsk    byte = '?'
	kindAnswer byte = '!'
	kindDisown byte = 'x' // an answer that says: another machine has your name
	probeHead       = 14
)

// probe is a datagram that tests a link, or the answer to one. Both carry the sender's addresses.
type probe struct {
	kind         byte
	number       uint64 // identifies the round of probes; the answer repeats it
	addrsVersion uint32 // grows with each change of addrs
	addrs        []string
}

// encode pads the probe to the given size.
func (p probe) encode(size int) []byte {
	b := append(make([]byte, 0, size), p.kind)
	b = binary.BigEndian.AppendUint64(b, p.number)
	b = append(binary.BigEndian.AppendUint32(b, p.addrsVersion), byte(len(p.addrs)))
	for _, a := range p.addrs {
		b = append(append(b, byte(len(a))), a...)
	}
	return b[:max(len(b), size)]
}

func decodeProbe(b []byte) (p probe, ok bool) {
	if len(b) < probeHead || !slices.Contains([]byte{kindAsk, kindAnswer, kindDisown}, b[0]) {
		return probe{}, false
	}
	p = probe{kind: b[0], number: binary.BigEndian.Uint64(b[1:]), addrsVersion: binary.BigEndian.Uint32(b[9:])}
	rest := b[probeHead:]
	for range b[probeHead-1] {
		if len(rest) == 0 || len(rest) <= int(rest[0]) {
			return probe{}, false
		}
		end := 1 + int(rest[0])
		p.addrs, rest = append(p.addrs, string(rest[1:end])), rest[end:]
	}
	sorted := slices.Sorted(slices.Values(p.addrs))
	return p, len(p.addrs) > 0 && len(p.addrs) <= MaxLinks && len(slices.Compact(sorted)) == len(p.addrs)
}

// ParseAddr reads "IP" or "IP:PORT", and returns it as "IP:PORT" in canonical form, so that addresses can be compared as strings.
func ParseAddr(text string, defaultPort uint16) (string, error) {
	a, err := netip.ParseAddrPort(text)
	if ip, bad := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(text, "["), "]")); bad == nil && err != nil {
		a, err = netip.AddrPortFrom(ip, defaultPort), nil
	}
	const maxZone = 15 // the name of an interface
	ip := a.Addr().Unmap()
	validZone := len(ip.Zone()) <= maxZone && !strings.ContainsAny(ip.Zone(), "[]:%")
	if err == nil && a.Port() != 0 && !ip.IsUnspecified() && !ip.IsMulticast() && validZone {
		return netip.AddrPortFrom(ip, a.Port()).String(), nil
	}
	return "", fmt.Errorf("invalid node address %q: expected IP or IP:PORT, such as 192.168.1.11 or [fd00::11]:%d", text, defaultPort)
}
