package client

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// OpenAndClose sends only the SYN and the FIN of a TCP connection, and returns the client address that it has used. The caller
// can then see in the IPVS director's connection table which of the two arrived. The server accepts no connection, because the
// handshake is never completed. It also works on a real server, which has the address on lo. It needs CAP_NET_RAW.
func OpenAndClose(server netip.AddrPort) (netip.AddrPort, error) {
	conn, err := dialRaw(server.Addr())
	if err != nil {
		return netip.AddrPort{}, err
	}
	defer conn.Close()
	const aboveEphemeral, ports = 61000, 4000
	own, _ := netip.AddrFromSlice(conn.LocalAddr().(*net.IPAddr).IP)
	client := netip.AddrPortFrom(own.Unmap(), aboveEphemeral+rand.N[uint16](ports))
	sequence := rand.Uint32()
	for i, flags := range []byte{flagSYN, flagFIN | flagACK} {
		if _, err := conn.Write(segment{client, server, flags}.header(sequence + uint32(i))); err != nil {
			return netip.AddrPort{}, err
		}
	}
	return client, nil
}

// closeAtDirector sends a FIN for a handshake that has been given up. IPVS ignores a reset in that state, and would count the
// connection as active for a minute, so that its scheduler avoids the real server. Only that count depends on the FIN, so errors
// are ignored.
func closeAtDirector(client, server netip.AddrPort) {
	conn, err := dialRaw(server.Addr())
	if err != nil {
		return
	}
	defer conn.Close()
	_, _ = conn.Write(segment{client, server, flagFIN | flagACK}.header(rand.Uint32()))
}

// dialRaw returns a socket for TCP segments. They leave through the NIC, even if this machine has the address on lo.
func dialRaw(server netip.Addr) (net.Conn, error) {
	var dialer net.Dialer
	if IsLocal(server) {
		own, err := localAddressNear(server)
		if err != nil {
			return nil, err
		}
		dialer.LocalAddr = &net.IPAddr{IP: own.IP.AsSlice()}
		dialer.Control = func(_, _ string, c syscall.RawConn) (err error) {
			failure := c.Control(func(fd uintptr) { err = bindToDevice(int(fd), own.Device) })
			return errors.Join(failure, err)
		}
	}
	return dialer.Dial("ip:6", server.String())
}

// header encodes a TCP header without options (RFC 9293). The checksum code serves both IPv4 and IPv6.
func (s segment) header(sequence uint32) []byte {
	const size, window = 20, 1024
	h := make([]byte, size)
	binary.BigEndian.PutUint16(h, s.from.Port())
	binary.BigEndian.PutUint16(h[2:], s.to.Port())
	binary.BigEndian.PutUint32(h[4:], sequence)
	h[12], h[13] = size/4<<4, s.flags
	binary.BigEndian.PutUint16(h[14:], window)
	sum := uint32(unix.IPPROTO_TCP + size)
	for word := range slices.Chunk(slices.Concat(s.from.Addr().AsSlice(), s.to.Addr().AsSlice(), h), 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
		sum = sum&0xffff + sum>>16
	}
	binary.BigEndian.PutUint16(h[16:], ^uint16(sum))
	return h
}
