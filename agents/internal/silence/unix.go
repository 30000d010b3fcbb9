package silence

import (
	"encoding/binary"
	"errors"
	"strings"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"systole/agents/internal/sockdiag"
)

// This file lists Unix stream sockets. netlink.UnixSocketDiagInfo would stop at the first datagram socket, and garbles names.

type unixSocket struct {
	socket
	inode     uint32
	peer      uint32 // 0 until the server has accepted the connection
	connected bool
}

// The sizes of struct unix_diag_req and struct unix_diag_msg, and the flags UDIAG_SHOW_* (sock_diag(7)).
const (
	requestSize, messageSize      = 24, 16
	showName, showPeer, showQueue = 0x01, 0x04, 0x10
)

func unixSockets(states sockdiag.States) (all []unixSocket, err error) {
	body := make([]byte, requestSize)
	body[0] = unix.AF_UNIX
	binary.NativeEndian.PutUint32(body[4:], uint32(states))
	binary.NativeEndian.PutUint32(body[12:], showName|showPeer|showQueue)
	request := nl.NewNetlinkRequest(nl.SOCK_DIAG_BY_FAMILY, unix.NLM_F_DUMP)
	request.AddRawData(body)
	messages, err := request.Execute(unix.NETLINK_SOCK_DIAG, nl.SOCK_DIAG_BY_FAMILY)
	for _, message := range messages {
		if s, ok := parseUnix(message); ok {
			all = append(all, s)
		}
	}
	if errors.Is(err, netlink.ErrDumpInterrupted) {
		return all, nil
	}
	return all, err
}

func parseUnix(message []byte) (s unixSocket, ok bool) {
	if len(message) < messageSize || len(message)%unix.NLA_ALIGNTO != 0 || message[1] != unix.SOCK_STREAM {
		return s, false
	}
	number := binary.NativeEndian.Uint32
	s.listens = message[2] == netlink.TCP_LISTEN
	s.connected = !s.listens
	s.inode = number(message[4:])
	s.cookie = cookie([2]uint32{number(message[8:]), number(message[12:])})
	attributes, err := nl.ParseRouteAttr(message[messageSize:])
	for _, a := range attributes {
		switch kind := a.Attr.Type; {
		case kind == netlink.UNIX_DIAG_NAME:
			s.local = strings.Trim(string(a.Value), "\x00")
		case kind == netlink.UNIX_DIAG_PEER && len(a.Value) >= 4:
			s.peer = number(a.Value)
		case kind == netlink.UNIX_DIAG_RQLEN && len(a.Value) >= 4:
			s.queue = number(a.Value) > 0
		case kind == netlink.UNIX_DIAG_SHUTDOWN && string(a.Value) != "\x00":
			s.connected = false
		}
	}
	return s, err == nil
}
