package transport

import (
	"crypto/tls"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// This file sets the socket options by which the kernel notices dead peers.

// keepAliveAfter is long, because a pair has two dozen idle connections, and no failover waits for one of them to end.
const keepAliveAfter = 15 * time.Second

// keepAlive notices that a peer has died while the connection was idle. The kernel counts in whole seconds.
func keepAlive(deadPeer time.Duration) net.KeepAliveConfig {
	every := max(deadPeer/3, time.Second)
	return net.KeepAliveConfig{Enable: true, Idle: max(every, keepAliveAfter), Interval: every, Count: 3}
}

// userTimeout notices that a peer has died while data was on the way. Without it the kernel
// repeats the data for a quarter of an hour (tcp(7), TCP_USER_TIMEOUT).
func userTimeout(deadPeer time.Duration) func(network, address string, c syscall.RawConn) error {
	return func(_, _ string, c syscall.RawConn) error {
		var setErr error
		err := c.Control(func(fd uintptr) {
			setErr = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(deadPeer.Milliseconds()))
		})
		if err != nil {
			return err
		}
		return setErr
	}
}

// Tolerate raises a stream's TCP_USER_TIMEOUT to stall, for a peer that may read slowly: the kernel applies that timeout also
// while the peer's receive window is full. restore sets the previous timeout again. Closed and non-TCP streams are left alone.
func Tolerate(c net.Conn, stall time.Duration) (restore func()) {
	sys := socketOf(c)
	if sys == nil {
		return func() {}
	}
	usual := DefaultDeadPeer
	_ = sys.Control(func(fd uintptr) { // these calls fail only on a closed socket
		if millis, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT); err == nil {
			usual = time.Duration(millis) * time.Millisecond
		}
	})
	_ = userTimeout(stall)("", "", sys)
	return func() { _ = userTimeout(usual)("", "", sys) }
}

// socketOf is nil for a stream without a TCP socket.
func socketOf(c net.Conn) syscall.RawConn {
	switch c := c.(type) {
	case *stream:
		return socketOf(c.Conn)
	case *conn:
		return socketOf(c.Conn)
	case *tls.Conn:
		return socketOf(c.NetConn())
	case *net.TCPConn:
		sys, _ := c.SyscallConn() // nil on failure
		return sys
	}
	return nil
}
