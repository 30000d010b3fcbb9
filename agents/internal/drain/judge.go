package drain

import (
	"net/netip"
	"time"
)

// This file decides whether a connection is in use. DESIGN.md gives the reasons for its times.

// phase is what a drain needs to know of a TCP state.
type phase int

const (
	finished    phase = iota // the server has nothing more to say
	handshaking              // the handshake is not complete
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

func (c connection) exempt() bool { return c.local.Port() == portSSH || c.local.Port() == portNFS }

// classifier follows the connections through one drain. The zero value has seen none.
type classifier struct {
	paused map[socketID]connection // at the last look
	// streams says that an answer has gone on after a pause, so that others may too.
	streams bool
}

// classify sorts the connections of a drain that has lasted for some time. Nobody waits for a doubtful one, but it is not reset early.
// It reuses the slice.
func (j *classifier) classify(all []connection, lasted time.Duration) (busy, undecided, idle []connection) {
	j.detectStreaming(all)
	idle = all[:0]
	for _, c := range all {
		switch {
		case c.inUse(lasted), c.mayContinue() && j.streams && !c.requestedLate(lasted):
			busy = append(busy, c)
		case c.mayContinue() && lasted < shortestPause:
			undecided = append(undecided, c)
		default:
			idle = append(idle, c)
			delete(j.paused, c.id)
		}
	}
	return busy, undecided, idle
}

// detectStreaming looks at what has become of the paused connections. One that is gone may have ended with its last part.
func (j *classifier) detectStreaming(all []connection) {
	paused := map[socketID]connection{}
	for _, c := range all {
		if was, known := j.paused[c.id]; known && (c.segmentsIn != was.segmentsIn || c.segmentsOut == was.segmentsOut) {
			delete(j.paused, c.id)
		}
		if c.mayContinue() && c.sinceSent >= shortestPause {
			paused[c.id] = c
		}
	}
	j.streams, j.paused = j.streams || len(j.paused) > 0, paused
}

// mayContinue says that the server spoke last, and so recently that more may follow.
func (c connection) mayContinue() bool {
	return c.segmentsOut > 0 && !c.owesAnswer() && !c.mayOweAnswer() && c.sinceSent < longestPause && c.retransmissions < unreachable
}

func (c connection) inUse(lasted time.Duration) bool {
	silence := min(c.sinceReceived, c.sinceSent)
	pause := min(c.answeringFor()/2, longestPause)
	switch {
	case c.phase == handshaking:
		return c.retransmissions == 0
	case c.retransmissions >= unreachable:
		return false
	case c.owesAnswer(), c.unacknowledged > 0:
		return silence < longPoll
	case c.mayOweAnswer():
		return silence < firstAnswer
	case c.requestedLate(lasted):
		return silence < pause/5
	}
	return silence < max(pause, shortestPause)+2*c.roundTrip
}

func (c connection) requestedLate(lasted time.Duration) bool {
	return lasted-c.sinceReceived > lateRequest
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
