package drain

import (
	"fmt"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/support/netquery"
)

type socketID = netquery.SocketID

// linux implements the interface kernel with sock_diag(7). Tests replace it.
type linux struct{}

func (linux) connections(addr netip.Addr, take func(connection) bool) error {
	sockets := netquery.Sockets{States: netquery.Connected, Addr: addr}
	return wrapListError(sockets.Each(func(s netquery.Socket) bool { return take(connectionOf(s)) }))
}

func (linux) listening(addr netip.Addr) (map[uint16]bool, error) {
	ports := map[uint16]bool{}
	err := netquery.Sockets{States: netquery.Listening}.Each(func(s netquery.Socket) bool {
		anyAddress := s.Local.Addr().IsUnspecified() && (addr.Is4() || s.ID.Family == netquery.IPv6)
		if s.Local.Addr() == addr || anyAddress {
			ports[s.Local.Port()] = true
		}
		return true
	})
	return ports, wrapListError(err)
}

func wrapListError(err error) error {
	if err != nil {
		return fmt.Errorf("list connections (needs the module tcp_diag): %w", err)
	}
	return nil
}

func (linux) reset(batch []connection) error {
	ids := make([]socketID, len(batch))
	for i, c := range batch {
		ids[i] = c.id
	}
	if err := netquery.Reset(ids); err != nil {
		return fmt.Errorf("reset connections (needs CONFIG_INET_DIAG_DESTROY): %w", err)
	}
	return nil
}

func (linux) has(addr netip.Addr) bool {
	there, err := netquery.IsAssigned(addr)
	return there || err != nil
}

// connectionOf converts the kernel's description of a socket.
func connectionOf(s netquery.Socket) connection {
	c := connection{
		id: s.ID, local: s.Local, peer: s.Peer,
		unread: s.Unread, unacknowledged: s.Unacknowledged,
		retransmissions: s.Retransmissions, roundTrip: time.Duration(s.Info.Rtt) * time.Microsecond,
		sinceReceived: time.Duration(s.Info.Last_data_recv) * time.Millisecond,
		sinceSent:     time.Duration(s.Info.Last_data_sent) * time.Millisecond,
		segmentsIn:    s.Info.Data_segs_in, segmentsOut: s.Info.Data_segs_out, bytesOut: s.Info.Bytes_acked,
	}
	switch s.State {
	case unix.BPF_TCP_SYN_RECV:
		c.phase = handshaking
	case unix.BPF_TCP_ESTABLISHED:
		c.phase = open
	case unix.BPF_TCP_CLOSE_WAIT:
		c.phase, c.unread = open, max(c.unread, 1)-1 // a FIN counts as a byte
	case unix.BPF_TCP_FIN_WAIT1, unix.BPF_TCP_LAST_ACK, unix.BPF_TCP_CLOSING:
		if c.unacknowledged > 1 { // more than just the FIN
			c.phase = flushing
		}
	}
	return c
}
