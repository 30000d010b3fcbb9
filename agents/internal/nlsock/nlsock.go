// Package nlsock sends netlink requests and streams the replies, mainly for netquery and sockdiag. Unlike the
// netlink libraries, it never holds a whole dump in memory, and it can stop reading one early.
package nlsock

import (
	"encoding/binary"
	"errors"
	"iter"
	"os"
	"slices"
	"sync"

	"golang.org/x/sys/unix"
)

// ErrInterrupted means that a list changed while it was read, so that entries may be missing.
var ErrInterrupted = errors.New("the list kept changing while it was read")

var native = binary.NativeEndian

// Request is one netlink message to the kernel.
type Request struct {
	Protocol    int
	Kind, Flags uint16
	Body        []byte
}

// AppendTo appends the request with its netlink header to b.
func (r Request) AppendTo(b []byte) []byte {
	b = native.AppendUint32(b, uint32(unix.NLMSG_HDRLEN+len(r.Body)))
	b = native.AppendUint16(b, r.Kind)
	b = native.AppendUint16(b, r.Flags|unix.NLM_F_REQUEST)
	b = native.AppendUint64(b, 0) // Each request has a socket of its own, so it needs no sequence number
	return append(b, r.Body...)
}

// Each sends the request, and passes the replies to take until that returns false.
// A reply is valid only during the call.
func (r Request) Each(take func(reply []byte) bool) error {
	s, err := Open(r.Protocol)
	if err != nil {
		return err
	}
	defer s.Close()
	if err := s.Send(r.AppendTo(nil)); err != nil {
		return err
	}
	var incomplete error
	for {
		datagram, err := s.Receive(0)
		if err != nil {
			return err
		}
		for m := range Messages(datagram) {
			if m.Flags&unix.NLM_F_DUMP_INTR != 0 {
				incomplete = ErrInterrupted
			}
			switch {
			case m.Err() != nil:
				return m.Err()
			case m.isLast(), !take(m.Body), m.Flags&unix.NLM_F_MULTI == 0: // end of the dump, caller is done, or a single reply
				return incomplete
			}
		}
	}
}

// Socket is a netlink socket. The kernel replies within the system call, so it does not need Go's poller.
type Socket struct {
	FD     int
	buffer *buffer
}

// buffer holds the largest datagram of a dump.
type buffer [32 << 10]byte

var buffers = sync.Pool{New: func() any { return new(buffer) }}

// Open opens a socket for a netlink protocol, such as NETLINK_ROUTE.
func Open(protocol int) (Socket, error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, protocol)
	if err != nil {
		return Socket{}, os.NewSyscallError("socket", err)
	}
	// A kernel without strict checks ignores the filters, and the callers apply them again.
	_ = unix.SetsockoptInt(fd, unix.SOL_NETLINK, unix.NETLINK_GET_STRICT_CHK, 1)
	_ = unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Sec: 10}) // the kernel never takes that long
	return Socket{fd, buffers.Get().(*buffer)}, nil
}

// Close closes the socket, and invalidates the last datagram.
func (s Socket) Close() {
	unix.Close(s.FD)
	buffers.Put(s.buffer)
}

// Send sends one or more requests to the kernel.
func (s Socket) Send(datagram []byte) error {
	return unix.Sendto(s.FD, datagram, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK})
}

// Receive returns the kernel's next datagram, which is valid until the next call.
func (s Socket) Receive(flags int) ([]byte, error) {
	for {
		n, from, err := unix.Recvfrom(s.FD, s.buffer[:], flags|unix.MSG_TRUNC)
		sender, _ := from.(*unix.SockaddrNetlink)
		switch {
		case errors.Is(err, unix.EINTR):
		case err != nil:
			return nil, err
		case n > len(s.buffer):
			return nil, unix.EMSGSIZE
		case sender != nil && sender.Pid == 0: // ignore datagrams that are not from the kernel
			return s.buffer[:n], nil
		}
	}
}

// Message is one netlink message from the kernel.
type Message struct {
	Kind, Flags uint16
	Body        []byte
}

func (m Message) isLast() bool { return m.Kind == unix.NLMSG_DONE || m.Kind == unix.NLMSG_ERROR }

// Err returns the errno that the message reports, or nil.
func (m Message) Err() error {
	if !m.isLast() || len(m.Body) < 4 || native.Uint32(m.Body) == 0 {
		return nil
	}
	return unix.Errno(-int32(native.Uint32(m.Body)))
}

// Messages yields the messages of a datagram, up to the first malformed one.
func Messages(b []byte) iter.Seq[Message] {
	return func(yield func(Message) bool) {
		for len(b) >= unix.NLMSG_HDRLEN {
			size := int(native.Uint32(b))
			if size < unix.NLMSG_HDRLEN || size > len(b) {
				return
			}
			if !yield(Message{native.Uint16(b[4:]), native.Uint16(b[6:]), b[unix.NLMSG_HDRLEN:size]}) {
				return
			}
			b = After(b, size)
		}
	}
}

// Attributes yields the type and value of each attribute, up to the first malformed one.
func Attributes(b []byte) iter.Seq2[uint16, []byte] {
	return func(yield func(uint16, []byte) bool) {
		for len(b) >= unix.NLA_HDRLEN {
			size := int(native.Uint16(b))
			if size < unix.NLA_HDRLEN || size > len(b) {
				return
			}
			if !yield(native.Uint16(b[2:])&^unix.NLA_F_NESTED, b[unix.NLA_HDRLEN:size]) {
				return
			}
			b = After(b, size)
		}
	}
}

// After returns what follows an item and its padding.
func After(b []byte, size int) []byte { return b[min(size+padding(size), len(b)):] }

func padding(size int) int { return -size & (unix.NLA_ALIGNTO - 1) }

// Attribute encodes one attribute.
func Attribute(kind uint16, value []byte) []byte {
	b := native.AppendUint16(nil, uint16(unix.NLA_HDRLEN+len(value)))
	b = native.AppendUint16(b, kind)
	return slices.Concat(b, value, make([]byte, padding(len(value))))
}

// Find returns the value of one attribute, or nil.
func Find(all []byte, wanted uint16) []byte {
	for kind, value := range Attributes(all) {
		if kind == wanted {
			return value
		}
	}
	return nil
}
