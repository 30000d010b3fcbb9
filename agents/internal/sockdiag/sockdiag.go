// Package sockdiag lists and destroys sockets through sock_diag(7). The kernel does the filtering, and the list is
// never held in memory, so that the connections of other servers cost little. Layouts are from linux/inet_diag.h.
package sockdiag

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"systole/agents/internal/nlsock"
)

// States is a set of TCP states.
type States uint32

// The sets that callers ask for.
const (
	Listening   States = 1 << unix.BPF_TCP_LISTEN
	Established States = 1 << unix.BPF_TCP_ESTABLISHED
	// Connected has all states of a connection, from its first packet to TIME_WAIT.
	Connected = (1<<(unix.BPF_TCP_CLOSING+1) - 1) &^ Listening
)

// Query selects IP sockets by their state and their local end.
type Query struct {
	States   States
	Addr     netip.Addr // the zero value selects all
	Port     uint16     // 0 selects all
	NotPorts []uint16   // ports to leave out; of very many, some may be listed all the same
	Info     bool       // true fills in [Socket.Info]
}

// ID identifies one socket, and no later one with the same addresses.
type ID struct {
	Family uint8
	Raw    [48]byte // struct inet_diag_sockid
}

// Cookie returns the socket's number, which is unique until the next boot.
func (id ID) Cookie() uint64 { return cookie(id.Raw[40:]) }

func cookie(b []byte) uint64 { return uint64(native.Uint32(b[4:]))<<32 | uint64(native.Uint32(b)) }

// Socket is one end of a connection, or a listener.
type Socket struct {
	ID                      ID
	Local, Remote           netip.AddrPort
	State, Timer            uint8
	Retransmissions         uint8         // in a row
	Expires                 time.Duration // when the timer fires
	ReceiveQueue, SendQueue uint32
	Inode                   uint32 // 0 if no process has the socket
	Info                    unix.TCPInfo
	IPv6Only                bool // a listener with IPV6_V6ONLY, which takes no IPv4 clients
}

// TCP calls each for the TCP sockets of IPv4, and for those of IPv6 unless that is turned off.
func TCP(q Query, each func(Socket)) error { return q.bothFamilies(unix.IPPROTO_TCP, each) }

// UDPServers is like [TCP] for the UDP sockets that are not connected.
func UDPServers(each func(Socket)) error {
	return Query{States: 1 << unix.BPF_TCP_CLOSE}.bothFamilies(unix.IPPROTO_UDP, each)
}

func (q Query) bothFamilies(protocol uint8, each func(Socket)) error {
	take := func(s Socket) bool {
		each(s)
		return true
	}
	err := q.Each(unix.AF_INET, protocol, take)
	_ = q.Each(unix.AF_INET6, protocol, take)
	if errors.Is(err, nlsock.ErrInterrupted) { // sockets come and go
		return nil
	}
	return err
}

// Each passes the sockets of one address family and protocol to take, until that returns false.
func (q Query) Each(family, protocol uint8, take func(Socket) bool) error {
	body := q.header(ID{Family: family}, protocol)
	if program := q.filter(); program != nil {
		body = append(body, nlsock.Attribute(attrBytecode, program)...)
	}
	return dump(body).Each(func(reply []byte) bool {
		s, ok := parse(reply)
		return !ok || take(s)
	})
}

func dump(body []byte) nlsock.Request {
	return nlsock.Request{Protocol: unix.NETLINK_SOCK_DIAG, Kind: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_DUMP, Body: body}
}

// Destroy resets TCP connections with one request. Those that have closed meanwhile are no error.
func Destroy(all []ID) error {
	s, err := nlsock.Open(unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return err
	}
	defer s.Close()
	var batch []byte
	for _, id := range all {
		body := Query{States: Connected, Info: true}.header(id, unix.IPPROTO_TCP)
		batch = nlsock.Request{Kind: unix.SOCK_DESTROY, Body: body}.AppendTo(batch)
	}
	if err := s.Send(batch); err != nil {
		return err
	}
	for {
		datagram, err := s.Receive(unix.MSG_DONTWAIT)
		if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.ENOBUFS) {
			return nil
		}
		if err != nil {
			return err
		}
		for m := range nlsock.Messages(datagram) {
			if err := m.Err(); err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.ESTALE) {
				return err
			}
		}
	}
}

const (
	messageSize            = 72   // struct inet_diag_msg
	attrBytecode, attrInfo = 1, 2 // INET_DIAG_REQ_BYTECODE, INET_DIAG_INFO
	attrIPv6Only           = 11   // INET_DIAG_SKV6ONLY
	maxNotPorts            = 1024 // keeps a filter within the reach of its jumps
)

var native = binary.NativeEndian

// header returns a struct inet_diag_req_v2.
func (q Query) header(id ID, protocol uint8) []byte {
	b := []byte{id.Family, protocol, 0, 0}
	if q.Info {
		b[2] = 1 << (attrInfo - 1)
	}
	return append(native.AppendUint32(b, uint32(q.States)), id.Raw[:]...)
}

// filter compiles the query's addresses and ports for the kernel. Each instruction says how many bytes to jump if its
// test is true, and how many if it is false. A jump to the program's end accepts a socket; one beyond it rejects it.
func (q Query) filter() (program []byte) {
	const jump, sourceIs, sourcePortIs, opSize, testSize = 1, 7, 11, 4, 12
	op := func(code, yes uint8, no int) { program = native.AppendUint16(append(program, code, yes), uint16(no)) }
	notPorts := slices.Compact(slices.Sorted(slices.Values(q.NotPorts)))
	notPorts = notPorts[:min(len(notPorts), maxNotPorts)]
	if q.Addr.IsValid() || q.Port != 0 {
		source := q.hostCondition()
		op(sourceIs, uint8(opSize+len(source)), len(source)+len(notPorts)*testSize+2*opSize)
		program = append(program, source...)
	}
	for i, port := range notPorts {
		op(sourcePortIs, 2*opSize, testSize)                    // on a match go to the jump below, otherwise to the next test
		op(0, 0, int(port))                                     // the operand of that comparison
		op(jump, opSize, (len(notPorts)-i-1)*testSize+2*opSize) // beyond the program's end: reject
	}
	return program
}

// hostCondition returns a struct inet_diag_hostcond.
func (q Query) hostCondition() []byte {
	family := map[int]uint8{0: unix.AF_UNSPEC, 32: unix.AF_INET, 128: unix.AF_INET6}[q.Addr.BitLen()]
	port := int32(q.Port)
	if port == 0 {
		port = -1
	}
	b := native.AppendUint32([]byte{family, uint8(q.Addr.BitLen()), 0, 0}, uint32(port))
	return append(b, q.Addr.AsSlice()...)
}

// parse reads a struct inet_diag_msg and its attributes.
func parse(b []byte) (s Socket, ok bool) {
	if len(b) < messageSize {
		return s, false
	}
	endpoint := func(address, port int) netip.AddrPort {
		ip := netip.AddrFrom16([16]byte(b[address:])).Unmap()
		if b[0] == unix.AF_INET {
			ip = netip.AddrFrom4([4]byte(b[address:]))
		}
		return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(b[port:]))
	}
	s = Socket{
		ID: ID{b[0], [48]byte(b[4:])}, Local: endpoint(8, 4), Remote: endpoint(24, 6),
		State: b[1], Timer: b[2], Retransmissions: b[3],
		Expires:      time.Duration(native.Uint32(b[52:])) * time.Millisecond,
		ReceiveQueue: native.Uint32(b[56:]), SendQueue: native.Uint32(b[60:]), Inode: native.Uint32(b[68:]),
	}
	info := unsafe.Slice((*byte)(unsafe.Pointer(&s.Info)), unsafe.Sizeof(s.Info)) // the kernel's may be of another size
	copy(info, nlsock.Find(b[messageSize:], attrInfo))
	s.IPv6Only = slices.Contains(nlsock.Find(b[messageSize:], attrIPv6Only), 1)
	return s, true
}
