package lab

import (
	"encoding/binary"
	"net/netip"
	"sync"
	"time"
)

// Handshakes records what the nodes do with attempts to connect to one address and port. With direct routing only the
// switch can tell which machine has answered. Safe for concurrent use.
type Handshakes struct {
	at netip.AddrPort

	mu       sync.Mutex
	accepted map[string]time.Time      // by node, the last time
	attempts map[attempt]attemptRecord // of the test's own clients
}

// attempt is the first packet of a connection, and its repetitions.
type attempt struct {
	port     uint16
	sequence uint32
}

// attemptRecord is when and where an attempt went first, and how often it was sent.
type attemptRecord struct {
	to    [6]byte
	sends int
}

// Handshakes begins a new record, and ends the one before.
func (s *Segment) Handshakes(at netip.AddrPort) *Handshakes {
	h := &Handshakes{
		at: at, accepted: map[string]time.Time{}, attempts: map[attempt]attemptRecord{},
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handshakes = h
	return h
}

// LastAccepted returns when a node has last accepted a connection, or the zero time.
func (h *Handshakes) LastAccepted(n *Node) time.Time {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.accepted[n.Name]
}

// HeldBack counts the connections that the test has tried to open at a node's hardware address, and had to try again.
func (h *Handshakes) HeldBack(n *Node) (held int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, record := range h.attempts {
		if record.sends > 1 && record.to == [6]byte(n.lab.LAN.MAC(n)) {
			held++
		}
	}
	return held
}

// see notes a frame that a port of the switch has sent.
func (h *Handshakes) see(from string, f []byte) {
	const flags, syn, ack = 13, 0x02, 0x10
	h.mu.Lock()
	defer h.mu.Unlock()
	tcp := tcpHeader(f)
	if tcp == nil || tcp[flags]&syn == 0 {
		return
	}
	source := netip.AddrPortFrom(netip.AddrFrom4([4]byte(f[ipHeader+12:])), binary.BigEndian.Uint16(tcp))
	target := netip.AddrPortFrom(netip.AddrFrom4([4]byte(f[ipHeader+16:])), binary.BigEndian.Uint16(tcp[2:]))
	switch {
	case source == h.at && tcp[flags]&ack != 0:
		h.accepted[from] = time.Now()
	case target == h.at && from == outside:
		key := attempt{source.Port(), binary.BigEndian.Uint32(tcp[4:])}
		record, repeated := h.attempts[key]
		if !repeated {
			record.to = [6]byte(f)
		}
		record.sends++
		h.attempts[key] = record
	}
}
