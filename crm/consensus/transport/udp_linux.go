package transport

import (
	"cmp"
	"encoding/binary"
	"net"
	"net/netip"
	"strconv"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// udpSocket is a non-blocking UDP socket that uses raw system calls, which bypass the Go scheduler. Ordinary calls keep waking
// the runtime's monitor thread, which alone took a third of an idle daemon's CPU time.
type udpSocket struct {
	*net.UDPConn
	conn syscall.RawConn
	v6   bool // an IPv6 socket; it needs IPv4 addresses in mapped form (RFC 4291, 2.5.5.2)
}

func newUDPSocket(c *net.UDPConn) (*udpSocket, error) {
	raw, err := c.SyscallConn()
	if err != nil {
		return nil, err
	}
	u := &udpSocket{UDPConn: c, conn: raw}
	err = raw.Control(func(fd uintptr) {
		name, _ := unix.Getsockname(int(fd)) // cannot fail: the socket is open
		_, u.v6 = name.(*unix.SockaddrInet6)
	})
	return u, err
}

// send hands a datagram to the kernel. If the kernel cannot take it at once, it is lost. The kernel chooses the source
// address if from is the zero value, or is no longer on this machine.
func (u *udpSocket) send(packet []byte, from netip.Addr, to netip.AddrPort) error {
	if to.Addr().Zone() != "" || !u.v6 && !to.Addr().Unmap().Is4() {
		_, err := u.WriteToUDPAddrPort(packet, to) // handles zones, and gives a clear error for the wrong family
		return err
	}
	var name unix.RawSockaddrInet6 // the larger of the two
	data, control := unix.Iovec{Base: unsafe.SliceData(packet)}, packetInfo(from)
	data.SetLen(len(packet))
	message := unix.Msghdr{
		Name: (*byte)(unsafe.Pointer(&name)), Namelen: u.encode(&name, to),
		Iov: &data, Iovlen: 1, Control: unsafe.SliceData(control),
	}
	message.SetControllen(len(control))
	var errno syscall.Errno
	err := u.conn.Control(func(fd uintptr) {
		const flags = unix.MSG_DONTWAIT | unix.MSG_NOSIGNAL
		_, _, errno = unix.RawSyscall(unix.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(&message)), flags)
	})
	switch {
	case err != nil, errno == 0:
		return err
	case from.IsValid() && (errno == syscall.ENETUNREACH || errno == syscall.EINVAL):
		return u.send(packet, netip.Addr{}, to)
	}
	return errno
}

// packetInfo returns the control message that sets a datagram's source address; nil for the zero value.
func packetInfo(from netip.Addr) []byte {
	switch {
	case from.Is4():
		return unix.PktInfo4(&unix.Inet4Pktinfo{Spec_dst: from.As4()})
	case from.Is6():
		return unix.PktInfo6(&unix.Inet6Pktinfo{Addr: from.As16()})
	}
	return nil
}

// receive waits for a datagram, and then calls take for each queued datagram, up to limit. Datagrams longer than buf are
// truncated.
func (u *udpSocket) receive(buf []byte, limit int, take func(packet []byte, from netip.AddrPort)) error {
	var failed error
	err := u.conn.Read(func(fd uintptr) (done bool) {
		for range limit {
			var name unix.RawSockaddrInet6
			size := uint32(unsafe.Sizeof(name))
			n, _, errno := unix.RawSyscall6(unix.SYS_RECVFROM, fd, uintptr(unsafe.Pointer(unsafe.SliceData(buf))), uintptr(len(buf)),
				unix.MSG_DONTWAIT, uintptr(unsafe.Pointer(&name)), uintptr(unsafe.Pointer(&size)))
			switch errno {
			case 0:
				take(buf[:n], decode(&name))
				done = true
			case syscall.EINTR:
			case syscall.EAGAIN:
				return done
			default:
				failed = errno
				return true
			}
		}
		return true
	})
	return cmp.Or(err, failed)
}

// encode writes an address in the kernel's form and returns its length.
func (u *udpSocket) encode(name *unix.RawSockaddrInet6, to netip.AddrPort) uint32 {
	if u.v6 {
		*name = unix.RawSockaddrInet6{Family: unix.AF_INET6, Port: byteOrder(to.Port()), Addr: to.Addr().As16()}
		return unix.SizeofSockaddrInet6
	}
	v4 := (*unix.RawSockaddrInet4)(unsafe.Pointer(name))
	*v4 = unix.RawSockaddrInet4{Family: unix.AF_INET, Port: byteOrder(to.Port()), Addr: to.Addr().Unmap().As4()}
	return unix.SizeofSockaddrInet4
}

// decode reads an address that the kernel has written.
func decode(name *unix.RawSockaddrInet6) netip.AddrPort {
	if name.Family == unix.AF_INET {
		v4 := (*unix.RawSockaddrInet4)(unsafe.Pointer(name))
		return netip.AddrPortFrom(netip.AddrFrom4(v4.Addr), byteOrder(v4.Port))
	}
	addr := netip.AddrFrom16(name.Addr).Unmap()
	if addr.IsLinkLocalUnicast() && addr.Is6() {
		addr = addr.WithZone(strconv.FormatUint(uint64(name.Scope_id), 10))
	}
	return netip.AddrPortFrom(addr, byteOrder(name.Port))
}

// byteOrder converts a port from this machine's byte order into the network's, or back.
func byteOrder(port uint16) uint16 {
	var b [2]byte
	binary.BigEndian.PutUint16(b[:], port)
	return binary.NativeEndian.Uint16(b[:])
}
