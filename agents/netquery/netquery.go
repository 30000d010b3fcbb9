// Package netquery asks the kernel about particular routes, addresses, devices and sockets, at a cost that does not
// grow with the others. A router has a million routes, and a container host has thousands of devices and addresses.
//
// It prefers a lookup to a dump, lets the kernel filter a dump (which needs Linux 4.20), and leaves a dump as soon as
// it has the answer. Where only a whole list proves that something is absent, it reads the list without storing it.
// Everything is safe for concurrent use, and asks in the network namespace of the calling thread.
package netquery

import (
	"encoding/binary"
	"errors"
	"iter"
	"net/netip"
	"os"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

// ErrInterrupted says that a list changed while it was read, so that entries may be missing.
var ErrInterrupted = errors.New("the list kept changing while it was read")

var native = binary.NativeEndian

// request is one netlink message to the kernel.
type request struct {
	protocol    int
	kind, flags uint16
	body        []byte
}

func get(kind uint16, parts ...[]byte) request {
	return request{unix.NETLINK_ROUTE, kind, 0, slices.Concat(parts...)}
}

func dump(kind uint16, parts ...[]byte) request {
	return request{unix.NETLINK_ROUTE, kind, unix.NLM_F_DUMP, slices.Concat(parts...)}
}

func (r request) appendTo(b []byte) []byte {
	b = native.AppendUint32(b, uint32(unix.NLMSG_HDRLEN+len(r.body)))
	b = native.AppendUint16(b, r.kind)
	b = native.AppendUint16(b, r.flags|unix.NLM_F_REQUEST)
	b = native.AppendUint64(b, 0) // each request has a socket of its own, so it needs no sequence number
	return append(b, r.body...)
}

// each passes the replies to take until that returns false. A reply is valid only during the call.
func (r request) each(take func(reply []byte) bool) error {
	s, err := open(r.protocol)
	if err != nil {
		return err
	}
	defer s.close()
	if err := s.send(r.appendTo(nil)); err != nil {
		return err
	}
	var incomplete error
	for {
		datagram, err := s.receive(0)
		if err != nil {
			return err
		}
		for m := range messages(datagram) {
			if m.flags&unix.NLM_F_DUMP_INTR != 0 {
				incomplete = ErrInterrupted
			}
			switch {
			case m.failure() != nil:
				return m.failure()
			case m.isVerdict(), !take(m.body), m.flags&unix.NLM_F_MULTI == 0:
				return incomplete
			}
		}
	}
}

// mostTries is far more often than a list changes while it is read.
const mostTries = 20

// collect returns the replies that parse accepts. It repeats a dump that a change has interrupted, because what is
// missing from it may be there.
func collect[T any](r request, parse func(reply []byte) (T, bool)) (all []T, err error) {
	for range mostTries {
		all = nil
		err = r.each(func(reply []byte) bool {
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

// socket is a netlink socket. The kernel replies within the system call, so it does not need Go's poller.
type socket struct {
	fd     int
	buffer *buffer
}

// buffer holds the largest datagram of a dump.
type buffer [32 << 10]byte

var buffers = sync.Pool{New: func() any { return new(buffer) }}

func open(protocol int) (socket, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, protocol)
	if err != nil {
		return socket{}, os.NewSyscallError("socket", err)
	}
	// A kernel without strict checks ignores the filters, and the callers apply them again.
	_ = unix.SetsockoptInt(fd, unix.SOL_NETLINK, unix.NETLINK_GET_STRICT_CHK, 1)
	_ = unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Sec: 10}) // a formality
	return socket{fd, buffers.Get().(*buffer)}, nil
}

func (s socket) close() {
	unix.Close(s.fd)
	buffers.Put(s.buffer)
}

func (s socket) send(datagram []byte) error {
	return unix.Sendto(s.fd, datagram, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK})
}

// receive returns the kernel's next datagram, which is valid until the next call.
func (s socket) receive(flags int) ([]byte, error) {
	for {
		n, from, err := unix.Recvfrom(s.fd, s.buffer[:], flags|unix.MSG_TRUNC)
		sender, _ := from.(*unix.SockaddrNetlink)
		switch {
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return nil, err
		case n > len(s.buffer):
			return nil, unix.EMSGSIZE
		case sender != nil && sender.Pid == 0:
			return s.buffer[:n], nil
		}
	}
}

// message is one netlink message from the kernel.
type message struct {
	kind, flags uint16
	body        []byte
}

func (m message) isVerdict() bool { return m.kind == unix.NLMSG_DONE || m.kind == unix.NLMSG_ERROR }

func (m message) failure() error {
	if !m.isVerdict() || len(m.body) < 4 || native.Uint32(m.body) == 0 {
		return nil
	}
	return unix.Errno(-int32(native.Uint32(m.body)))
}

func messages(b []byte) iter.Seq[message] {
	return func(yield func(message) bool) {
		for len(b) >= unix.NLMSG_HDRLEN {
			size := int(native.Uint32(b))
			if size < unix.NLMSG_HDRLEN || size > len(b) {
				return
			}
			if !yield(message{native.Uint16(b[4:]), native.Uint16(b[6:]), b[unix.NLMSG_HDRLEN:size]}) {
				return
			}
			b = after(b, size)
		}
	}
}

func attributes(b []byte) iter.Seq2[uint16, []byte] {
	return func(yield func(uint16, []byte) bool) {
		for len(b) >= unix.NLA_HDRLEN {
			size := int(native.Uint16(b))
			if size < unix.NLA_HDRLEN || size > len(b) {
				return
			}
			if !yield(native.Uint16(b[2:])&^unix.NLA_F_NESTED, b[unix.NLA_HDRLEN:size]) {
				return
			}
			b = after(b, size)
		}
	}
}

// after returns what follows an item and its padding.
func after(b []byte, size int) []byte { return b[min(size+padding(size), len(b)):] }

func padding(size int) int { return -size & (unix.NLA_ALIGNTO - 1) }

func attribute(kind uint16, value []byte) []byte {
	b := native.AppendUint16(nil, uint16(unix.NLA_HDRLEN+len(value)))
	b = native.AppendUint16(b, kind)
	return slices.Concat(b, value, make([]byte, padding(len(value))))
}

// optional is an attribute with a number, or nothing for 0.
func optional(kind uint16, n int) []byte {
	if n == 0 {
		return nil
	}
	return attribute(kind, native.AppendUint32(nil, uint32(n)))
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
