package netquery

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// This file lists and resets TCP sockets (sock_diag(7), linux/inet_diag.h).

const (
	sizeofID      = 48 // struct inet_diag_sockid
	sizeofMessage = 72 // struct inet_diag_msg

	attrBytecode = 1 // INET_DIAG_REQ_BYTECODE
	attrInfo     = 2 // INET_DIAG_INFO
	opSource     = 7 // INET_DIAG_BC_S_COND
)

// States is a set of TCP states: 1<<unix.BPF_TCP_ESTABLISHED and so on.
type States uint32

// The states of the two kinds of socket.
const (
	Listening States = 1 << unix.BPF_TCP_LISTEN
	Connected States = (1<<(unix.BPF_TCP_CLOSING+1) - 1) &^ Listening
)

// SocketID names one socket, and no later one with the same addresses.
type SocketID struct {
	Family Family
	Raw    [sizeofID]byte
}

// Socket is a TCP socket.
type Socket struct {
	ID                     SocketID
	Local, Peer            netip.AddrPort
	State, Timer           uint8
	Retransmissions        uint8         // in a row
	Expires                time.Duration // of the timer
	Unread, Unacknowledged uint32        // bytes
	Info                   unix.TCPInfo
}

// Sockets selects TCP sockets by their state and their local end. A zero Addr or Port selects all.
type Sockets struct {
	States States
	Addr   netip.Addr
	Port   uint16
}

// Each passes the sockets to take until that returns false. It needs the module tcp_diag.
func (q Sockets) Each(take func(Socket) bool) error {
	families := []Family{IPv6} // whose sockets take IPv4 too
	if !q.Addr.Is6() {
		families = append(families, IPv4)
	}
	more := true
	for _, family := range families {
		body := append(socketRequest(SocketID{Family: family}, q.States), q.filter()...)
		ask := request{unix.NETLINK_SOCK_DIAG, unix.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP, body}
		err := ask.each(func(reply []byte) bool {
			s, ok := parseSocket(reply)
			more = !ok || take(s)
			return more
		})
		if err != nil || !more {
			return err
		}
	}
	return nil
}

// filter is a program with one condition. A jump to its end accepts a socket, and one beyond its end rejects it.
func (q Sockets) filter() []byte {
	family, port := Both, int32(q.Port)
	if q.Addr.IsValid() {
		family = FamilyOf(q.Addr)
	}
	if port == 0 {
		port = -1
	}
	length := uint8(12 + q.Addr.BitLen()/8)
	b := native.AppendUint16([]byte{opSource, length}, uint16(length)+4)
	b = append(b, uint8(family), uint8(q.Addr.BitLen()), 0, 0)
	b = native.AppendUint32(b, uint32(port))
	return attribute(attrBytecode, append(b, q.Addr.AsSlice()...))
}

// ResetBatch is how many sockets [Reset] takes at once. The kernel's complaints about them fit in a socket's buffer.
const ResetBatch = 128

// Reset aborts up to [ResetBatch] connections with one request. Those that have closed meanwhile are no error.
// It needs CONFIG_INET_DIAG_DESTROY.
func Reset(all []SocketID) error {
	s, err := open(unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return err
	}
	defer s.close()
	var batch []byte
	for _, id := range all {
		batch = request{kind: unix.SOCK_DESTROY, body: socketRequest(id, Connected)}.appendTo(batch)
	}
	if err := s.send(batch); err != nil {
		return err
	}
	for {
		datagram, err := s.receive(unix.MSG_DONTWAIT)
		if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.ENOBUFS) {
			return nil
		}
		if err != nil {
			return err
		}
		for m := range messages(datagram) {
			if err := m.failure(); err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.ESTALE) {
				return err
			}
		}
	}
}

// socketRequest is a struct inet_diag_req_v2.
func socketRequest(id SocketID, states States) []byte {
	b := []byte{uint8(id.Family), unix.IPPROTO_TCP, 1 << (attrInfo - 1), 0}
	return slices.Concat(native.AppendUint32(b, uint32(states)), id.Raw[:])
}

// parseSocket reads a struct inet_diag_msg and its attributes.
func parseSocket(b []byte) (s Socket, ok bool) {
	if len(b) < sizeofMessage {
		return s, false
	}
	family := Family(b[0])
	s = Socket{
		ID:    SocketID{family, [sizeofID]byte(b[4:])},
		Local: endpoint(family, b[8:], b[4:]), Peer: endpoint(family, b[24:], b[6:]),
		State: b[1], Timer: b[2], Retransmissions: b[3],
		Expires: time.Duration(native.Uint32(b[52:])) * time.Millisecond,
		Unread:  native.Uint32(b[56:]), Unacknowledged: native.Uint32(b[60:]),
	}
	info := unsafe.Slice((*byte)(unsafe.Pointer(&s.Info)), unsafe.Sizeof(s.Info)) // the kernel's may be of another size
	copy(info, find(b[sizeofMessage:], attrInfo))
	return s, true
}

func endpoint(family Family, addr, port []byte) netip.AddrPort {
	ip := netip.AddrFrom16([16]byte(addr)).Unmap()
	if family == IPv4 {
		ip = netip.AddrFrom4([4]byte(addr))
	}
	return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(port))
}
