package client

import (
	"errors"
	"net/netip"

	"golang.org/x/sys/unix"
)

// IsRejected reports whether a connection is refused by an ICMP error, as a firewall sends, rather than by the TCP reset of a
// closed port. connect(2) reports both alike, but only the ICMP error appears in the socket's error queue (ip(7), IP_RECVERR).
func IsRejected(at netip.AddrPort) bool {
	family, level, option := unix.AF_INET6, unix.IPPROTO_IPV6, unix.IPV6_RECVERR
	var to unix.Sockaddr = &unix.SockaddrInet6{Addr: at.Addr().As16(), Port: int(at.Port())}
	if at.Addr().Is4() {
		family, level, option = unix.AF_INET, unix.IPPROTO_IP, unix.IP_RECVERR
		to = &unix.SockaddrInet4{Addr: at.Addr().As4(), Port: int(at.Port())}
	}
	fd, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	_ = unix.SetsockoptInt(fd, level, option, 1) // if this fails, no error is queued
	_ = unix.Connect(fd, to)                     // the handshake goes on in the background
	for {
		_, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, int(connectTimeout.Milliseconds()))
		if !errors.Is(err, unix.EINTR) {
			break
		}
	}
	_, _, _, _, err = unix.Recvmsg(fd, make([]byte, 1), nil, unix.MSG_ERRQUEUE)
	return err == nil
}
