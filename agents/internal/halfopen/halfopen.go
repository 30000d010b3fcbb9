// Package halfopen tests a TCP port without the server's program noticing, for health checks and port probes.
package halfopen

import (
	"errors"
	"syscall"

	"golang.org/x/sys/unix"
)

// Control is for [net.Dialer]. If the connection is closed at once, a reset takes the place of the handshake's last
// packet. The server then never accepts it, and so neither logs it nor counts a failed login. No privilege is needed.
func Control(_, _ string, c syscall.RawConn) (err error) {
	failure := c.Control(func(fd uintptr) {
		err = errors.Join(
			unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_DEFER_ACCEPT, 1), // delays the handshake's final ACK
			unix.SetsockoptLinger(int(fd), unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1}))
	})
	return errors.Join(failure, err)
}
