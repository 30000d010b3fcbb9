package netquery

import (
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/sockdiag"
)

// This file lists and resets TCP sockets for users of the library. The internal package sockdiag does the work.

// States is a set of TCP states: 1<<unix.BPF_TCP_ESTABLISHED and so on.
type States uint32

// These are the sets of states of listening and of connected sockets.
const (
	Listening = States(sockdiag.Listening)
	Connected = States(sockdiag.Connected)
)

// SocketID names one socket, and no later one with the same addresses.
type SocketID struct {
	Family Family
	Raw    [48]byte // struct inet_diag_sockid
}

// Socket is a TCP socket.
type Socket struct {
	ID                     SocketID
	Local, Peer            netip.AddrPort
	State, Timer           uint8
	Retransmissions        uint8         // in a row
	Expires                time.Duration // of the timer
	Unread, Unacknowledged uint32        // bytes
	Info                   unix.TCPInfo
}

// Sockets selects TCP sockets by their state and their local end. A zero Addr or Port selects all.
type Sockets struct {
	States States
	Addr   netip.Addr
	Port   uint16
}

// Each passes the sockets to take until that returns false. It needs the module tcp_diag.
func (q Sockets) Each(take func(Socket) bool) error {
	families := []Family{IPv6} // an IPv6 socket may carry IPv4 too
	if !q.Addr.Is6() {
		families = append(families, IPv4)
	}
	query := sockdiag.Query{States: sockdiag.States(q.States), Addr: q.Addr, Port: q.Port, Info: true}
	more := true
	for _, family := range families {
		err := query.Each(uint8(family), unix.IPPROTO_TCP, func(s sockdiag.Socket) bool {
			more = take(Socket{
				ID: SocketID{family, s.ID.Raw}, Local: s.Local, Peer: s.Remote,
				State: s.State, Timer: s.Timer, Retransmissions: s.Retransmissions, Expires: s.Expires,
				Unread: s.ReceiveQueue, Unacknowledged: s.SendQueue, Info: s.Info,
			})
			return more
		})
		if err != nil || !more {
			return err
		}
	}
	return nil
}

// ResetBatch is how many sockets [Reset] takes at once. The kernel's errors for them fit in a socket's buffer.
const ResetBatch = 128

// Reset aborts up to [ResetBatch] connections with one request. Those that have closed meanwhile are no error.
// It needs CONFIG_INET_DIAG_DESTROY.
func Reset(all []SocketID) error {
	ids := make([]sockdiag.ID, len(all))
	for i, id := range all {
		ids[i] = sockdiag.ID{Family: uint8(id.Family), Raw: id.Raw}
	}
	return sockdiag.Destroy(ids)
}
