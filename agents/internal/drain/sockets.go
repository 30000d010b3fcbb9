package drain

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"time"
	"unsafe"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// This file lists and resets TCP sockets (sock_diag(7), linux/inet_diag.h).

const (
	sizeofID      = 48 // struct inet_diag_sockid
	sizeofMessage = 72 // struct inet_diag_msg

	attrBytecode = 1 // INET_DIAG_REQ_BYTECODE
	attrInfo     = 2 // INET_DIAG_INFO
	opSource     = 7 // INET_DIAG_BC_S_COND

	listenerStates   = 1 << unix.BPF_TCP_LISTEN
	connectionStates = (1<<(unix.BPF_TCP_CLOSING+1) - 1) &^ listenerStates
)

// socketID names one socket, and no later one with the same addresses.
type socketID struct {
	family uint8
	raw    [sizeofID]byte
}

// linux is the real kernel. The zero value is ready for use.
type linux struct{ diag *netlink.Conn }

func (k *linux) close() {
	if k.diag != nil {
		k.diag.Close()
	}
}

func (k *linux) connections(addr netip.Addr) ([]connection, error) {
	return k.list(addr, connectionStates, sourceIs(addr))
}

func (k *linux) listening(addr netip.Addr) (map[uint16]bool, error) {
	all, err := k.list(addr, listenerStates, nil)
	ports := map[uint16]bool{}
	for _, l := range all {
		if l.local.Addr() == addr || l.local.Addr().IsUnspecified() {
			ports[l.local.Port()] = true
		}
	}
	return ports, err
}

func (k *linux) reset(c connection) error {
	_, err := k.ask(unix.SOCK_DESTROY, netlink.Acknowledge, request(c.id, connectionStates))
	if err == nil || errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ESTALE) { // it has closed meanwhile
		return nil
	}
	return fmt.Errorf("reset connections (needs CONFIG_INET_DIAG_DESTROY): %w", err)
}

func (k *linux) list(addr netip.Addr, states uint32, filter []byte) (all []connection, err error) {
	families := []uint8{unix.AF_INET6} // whose sockets take IPv4 too
	if addr.Is4() {
		families = append(families, unix.AF_INET)
	}
	for _, family := range families {
		replies, err := k.ask(unix.SOCK_DIAG_BY_FAMILY, netlink.Dump, append(request(socketID{family: family}, states), filter...))
		if err != nil {
			return nil, fmt.Errorf("list connections (needs the module tcp_diag): %w", err)
		}
		for _, reply := range replies {
			if c, ok := parseSocket(reply.Data); ok {
				all = append(all, c)
			}
		}
	}
	return all, nil
}

func (k *linux) ask(kind netlink.HeaderType, flags netlink.HeaderFlags, data []byte) (_ []netlink.Message, err error) {
	if k.diag == nil {
		if k.diag, err = netlink.Dial(unix.NETLINK_SOCK_DIAG, nil); err != nil {
			return nil, err
		}
	}
	return k.diag.Execute(netlink.Message{Header: netlink.Header{Type: kind, Flags: netlink.Request | flags}, Data: data})
}

// request is a struct inet_diag_req_v2.
func request(id socketID, states uint32) []byte {
	b := []byte{id.family, unix.IPPROTO_TCP, 1 << (attrInfo - 1), 0}
	return append(binary.NativeEndian.AppendUint32(b, states), id.raw[:]...)
}

// sourceIs is a filter with one condition. A jump to its end accepts a socket, and one beyond its end rejects it.
func sourceIs(addr netip.Addr) []byte {
	const anyPort = 0xffffffff
	length := uint8(12 + addr.BitLen()/8)
	b := binary.NativeEndian.AppendUint16([]byte{opSource, length}, uint16(length)+4)
	b = binary.NativeEndian.AppendUint32(append(b, familyOf(addr), uint8(addr.BitLen()), 0, 0), anyPort)
	return attribute(attrBytecode, append(b, addr.AsSlice()...))
}

func familyOf(addr netip.Addr) uint8 {
	if addr.Is4() {
		return unix.AF_INET
	}
	return unix.AF_INET6
}

// parseSocket reads a struct inet_diag_msg and its attributes.
func parseSocket(b []byte) (c connection, ok bool) {
	if len(b) < sizeofMessage {
		return c, false
	}
	attributes, err := netlink.UnmarshalAttributes(b[sizeofMessage:])
	if err != nil {
		return c, false
	}
	var info unix.TCPInfo // the kernel's may be shorter or longer
	for _, a := range attributes {
		if a.Type == attrInfo {
			copy(unsafe.Slice((*byte)(unsafe.Pointer(&info)), unsafe.Sizeof(info)), a.Data)
		}
	}
	c = connection{
		id:    socketID{b[0], [sizeofID]byte(b[4:])},
		local: endpoint(b[0], b[8:], b[4:]), peer: endpoint(b[0], b[24:], b[6:]),
		unread: binary.NativeEndian.Uint32(b[56:]), unacknowledged: binary.NativeEndian.Uint32(b[60:]),
		retransmissions: b[3], roundTrip: time.Duration(info.Rtt) * time.Microsecond,
		sinceReceived: time.Duration(info.Last_data_recv) * time.Millisecond, sinceSent: time.Duration(info.Last_data_sent) * time.Millisecond,
		segmentsIn: info.Data_segs_in, segmentsOut: info.Data_segs_out, bytesOut: info.Bytes_acked,
	}
	switch b[1] {
	case unix.BPF_TCP_SYN_RECV:
		c.phase = greeting
	case unix.BPF_TCP_ESTABLISHED:
		c.phase = open
	case unix.BPF_TCP_CLOSE_WAIT:
		c.phase, c.unread = open, max(c.unread, 1)-1 // a FIN counts as a byte
	case unix.BPF_TCP_FIN_WAIT1, unix.BPF_TCP_LAST_ACK, unix.BPF_TCP_CLOSING:
		if c.unacknowledged > 1 {
			c.phase = flushing
		}
	}
	return c, true
}

func endpoint(family uint8, addr, port []byte) netip.AddrPort {
	ip := netip.AddrFrom16([16]byte(addr)).Unmap()
	if family == unix.AF_INET {
		ip = netip.AddrFrom4([4]byte(addr))
	}
	return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(port))
}
