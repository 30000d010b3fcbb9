package drain

import (
	"net/netip"
	"time"
)

// This file decides whether a connection is in use. DESIGN.md gives the reasons for its times.

// phase is what a drain needs to know of a TCP state.
type phase int

const (
	over     phase = iota // the server has nothing more to say
	greeting              // the handshake is not complete
	open
	flushing // the server has closed it, and the client has not acknowledged all data
)

// connection is the server's end of one.
type connection struct {
	id          socketID
	local, peer netip.AddrPort
	phase       phase

	unread, unacknowledged uint32 // bytes
	retransmissions        uint8  // in a row
	roundTrip              time.Duration

	sinceReceived, sinceSent time.Duration // the last data, to a jiffy
	segmentsIn, segmentsOut  uint32        // with data
	bytesOut                 uint64
}

const (
	longPoll      = 10 * time.Second
	firstAnswer   = 3 * time.Second
	shortestPause = 250 * time.Millisecond
	longestPause  = 1200 * time.Millisecond // rate limits send once a second
	// lateRequest lets a drain of quick requests end before the first dropped SYN is repeated.
	lateRequest = 600 * time.Millisecond
	// unreachable is after how many retransmissions nobody waits for a client. The address may be leaving a broken network.
	unreachable = 2

	// The most that TLS and HTTP/2 exchange before the first answer, and how soon they reply by themselves.
	handshakeSegments = 10
	handshakeBytes    = 8 << 10
	handshakeReply    = 100 * time.Millisecond

	portSSH, portHTTP, portNFS = 22, 80, 2049
)

func (c connection) spared() bool { return c.local.Port() == portSSH || c.local.Port() == portNFS }

// divide sorts the connections of a drain that has lasted for some time.
func divide(all []connection, lasted time.Duration) (busy, idle []connection) {
	for _, c := range all {
		if c.inUse(lasted) {
			busy = append(busy, c)
		} else {
			idle = append(idle, c)
		}
	}
	return busy, idle
}

func (c connection) inUse(lasted time.Duration) bool {
	silence := min(c.sinceReceived, c.sinceSent)
	pause := min(c.answeringFor(), longestPause)
	switch {
	case c.phase == greeting:
		return c.retransmissions == 0
	case c.retransmissions >= unreachable:
		return false
	case c.owesAnswer(), c.unacknowledged > 0:
		return silence < longPoll
	case c.mayOweAnswer():
		return silence < firstAnswer
	case lasted-c.sinceReceived > lateRequest:
		return silence < pause/10
	}
	return silence < max(pause, shortestPause)+2*c.roundTrip
}

// answeringFor is the time from the client's last data to the server's. It is negative if the client spoke last.
func (c connection) answeringFor() time.Duration { return c.sinceReceived - c.sinceSent }

func (c connection) owesAnswer() bool {
	return c.unread > 0 || c.segmentsIn > 0 && (c.segmentsOut == 0 || c.answeringFor() < 0)
}

// mayOweAnswer says that the server's last data may have been no answer to the client's last request.
func (c connection) mayOweAnswer() bool {
	askedAgainAtOnce := c.answeringFor() == 0 && c.segmentsIn > c.segmentsOut
	onlyHandshake := c.segmentsIn > 1 && c.segmentsIn <= handshakeSegments && c.bytesOut <= handshakeBytes
	return askedAgainAtOnce || onlyHandshake && c.answeringFor() < handshakeReply && c.local.Port() != portHTTP
}
