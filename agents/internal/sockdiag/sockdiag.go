// Package sockdiag lists sockets through sock_diag(7). The kernel does the filtering, and the list is never held in
// memory, so that the connections of other servers cost little.
package sockdiag

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// States is a set of TCP states.
type States uint32

// The sets that callers ask for.
const (
	Listening   States = 1 << netlink.TCP_LISTEN
	Established States = 1 << netlink.TCP_ESTABLISHED
	// Connected has all states of a connection, from its first packet to TIME_WAIT.
	Connected = (1<<(netlink.TCP_CLOSING+1) - 1) &^ Listening
)

// Query says which sockets to list.
type Query struct {
	States States
	// NotPorts are local ports to leave out. Of very many, some may be listed all the same.
	NotPorts []uint16
	// Info asks for the counters and times of each socket.
	Info bool
}

// Socket is one end of a connection, or a listener.
type Socket struct {
	Local, Remote           netip.AddrPort
	State                   uint8
	Cookie                  uint64 // unique until the next boot
	Inode                   uint32 // 0 if no process has it
	ReceiveQueue, SendQueue uint32

	// These need [Query.Info].
	Acked, Received          uint64 // bytes
	SinceSent, SinceReceived time.Duration
}

// TCP calls each for the sockets of IPv4, and for those of IPv6 unless that is turned off.
func TCP(q Query, each func(Socket)) error {
	err := q.dump(unix.AF_INET, unix.IPPROTO_TCP, each)
	_ = q.dump(unix.AF_INET6, unix.IPPROTO_TCP, each)
	return err
}

// UDPServers is [TCP] for the UDP sockets that are not connected.
func UDPServers(each func(Socket)) error {
	q := Query{States: 1 << netlink.TCP_CLOSE}
	err := q.dump(unix.AF_INET, unix.IPPROTO_UDP, each)
	_ = q.dump(unix.AF_INET6, unix.IPPROTO_UDP, each)
	return err
}

// The sizes of struct inet_diag_req_v2 and struct inet_diag_msg, and their attributes (linux/inet_diag.h).
const (
	requestSize, messageSize = 56, 72
	attrBytecode, attrInfo   = 1, 2
)

func (q Query) dump(family, protocol uint8, each func(Socket)) error {
	body := make([]byte, requestSize)
	body[0], body[1] = family, protocol
	if q.Info {
		body[2] = 1 << (attrInfo - 1)
	}
	binary.NativeEndian.PutUint32(body[4:], uint32(q.States))
	if len(q.NotPorts) > 0 {
		body = append(body, nl.NewRtAttr(attrBytecode, without(q.NotPorts)).Serialize()...)
	}
	request := nl.NewNetlinkRequest(nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP)
	request.AddRawData(body)
	err := request.ExecuteIter(unix.NETLINK_SOCK_DIAG, nl.SOCK_DIAG_BY_FAMILY, func(message []byte) bool {
		if s, ok := parse(message); ok {
			each(s)
		}
		return true
	})
	if errors.Is(err, netlink.ErrDumpInterrupted) { // sockets come and go
		return nil
	}
	return err
}

// mostPorts keeps a filter within the reach of its jumps.
const mostPorts = 1024

// without compiles a filter that rejects some local ports. A socket passes if the program ends exactly at its end.
func without(ports []uint16) (program []byte) {
	const jump, sourcePortIs, opSize, testSize = 1, 11, 4, 12
	ports = slices.Compact(slices.Sorted(slices.Values(ports)))
	ports = ports[:min(len(ports), mostPorts)]
	op := func(code, yes uint8, no int) {
		program = binary.NativeEndian.AppendUint16(append(program, code, yes), uint16(no))
	}
	for i, port := range ports {
		op(sourcePortIs, 2*opSize, testSize)
		op(0, 0, int(port))
		op(jump, opSize, (len(ports)-i-1)*testSize+2*opSize)
	}
	return program
}

func parse(message []byte) (s Socket, ok bool) {
	if len(message) < messageSize || len(message)%unix.NLA_ALIGNTO != 0 {
		return s, false
	}
	number := binary.NativeEndian.Uint32
	end := func(address, port int) netip.AddrPort {
		ip := netip.AddrFrom16([16]byte(message[address:])).Unmap()
		if message[0] == unix.AF_INET {
			ip = netip.AddrFrom4([4]byte(message[address:]))
		}
		return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(message[port:]))
	}
	s = Socket{
		State: message[1], Local: end(8, 4), Remote: end(24, 6),
		Cookie:       uint64(number(message[48:]))<<32 | uint64(number(message[44:])),
		ReceiveQueue: number(message[56:]), SendQueue: number(message[60:]), Inode: number(message[68:]),
	}
	attributes, err := nl.ParseRouteAttr(message[messageSize:])
	for _, a := range attributes {
		if a.Attr.Type == attrInfo {
			s.addInfo(a.Value)
		}
	}
	return s, err == nil
}

// addInfo reads struct tcp_info (linux/tcp.h).
func (s *Socket) addInfo(info []byte) {
	const lastSent, lastReceived, acked, received, size = 44, 52, 120, 128, 136
	if len(info) < size {
		return
	}
	s.SinceSent = time.Duration(binary.NativeEndian.Uint32(info[lastSent:])) * time.Millisecond
	s.SinceReceived = time.Duration(binary.NativeEndian.Uint32(info[lastReceived:])) * time.Millisecond
	s.Acked = binary.NativeEndian.Uint64(info[acked:])
	s.Received = binary.NativeEndian.Uint64(info[received:])
}
