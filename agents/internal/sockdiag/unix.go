package sockdiag

import (
	"errors"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"systole/agents/internal/nlsock"
)

// UnixSocket is a Unix stream socket.
type UnixSocket struct {
	Path                 string
	Cookie               uint64 // unique until the next boot
	Inode, Peer          uint32 // Peer is the inode of the other end; 0 until the server has accepted the connection
	Listening, Connected bool   // a connection that has been shut down is neither
	ReceiveQueue         uint32 // for a listener, the connections that wait to be accepted
}

// Unix lists Unix stream sockets. netlink.UnixSocketDiagInfo would stop at the first datagram socket, and garbles names.
func Unix(states States) (all []UnixSocket, err error) {
	const showName, showPeer, showQueue = 0x01, 0x04, 0x10 // UDIAG_SHOW_*
	body := make([]byte, 24)                               // struct unix_diag_req
	body[0] = unix.AF_UNIX
	native.PutUint32(body[4:], uint32(states))
	native.PutUint32(body[12:], showName|showPeer|showQueue)
	err = dump(body).Each(func(reply []byte) bool {
		if s, ok := parseUnix(reply); ok {
			all = append(all, s)
		}
		return true
	})
	if errors.Is(err, nlsock.ErrInterrupted) {
		return all, nil
	}
	return all, err
}

// parseUnix reads a struct unix_diag_msg and its attributes.
func parseUnix(b []byte) (s UnixSocket, ok bool) {
	const size = 16
	if len(b) < size || b[1] != unix.SOCK_STREAM {
		return s, false
	}
	listening := b[2] == unix.BPF_TCP_LISTEN
	s = UnixSocket{Listening: listening, Connected: !listening, Inode: native.Uint32(b[4:]), Cookie: cookie(b[8:])}
	for kind, value := range nlsock.Attributes(b[size:]) {
		switch {
		case kind == netlink.UNIX_DIAG_NAME:
			s.Path = strings.Trim(string(value), "\x00")
		case kind == netlink.UNIX_DIAG_PEER && len(value) >= 4:
			s.Peer = native.Uint32(value)
		case kind == netlink.UNIX_DIAG_RQLEN && len(value) >= 4:
			s.ReceiveQueue = native.Uint32(value)
		case kind == netlink.UNIX_DIAG_SHUTDOWN && string(value) != "\x00":
			s.Connected = false
		}
	}
	return s, true
}
