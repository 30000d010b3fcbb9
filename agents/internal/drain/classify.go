package drain

import (
	"net/netip"
	"time"
)

// This file guesses from TCP's counters whether a connection has a request in progress, since the kernel knows no requests.

// phase is what a drain needs to know of a TCP state.
type phase int

const (
	finished    phase = iota // the server has nothing more to send
	handshaking              // the handshake is not complete
	open
	flushing // the server has closed it, and the client has not acknowledged all data
)

// connection is the server's end of a TCP connection.
type connection struct {
	id          socketID
	local, peer netip.AddrPort
	phase       phase

	unread, unacknowledged uint32 // bytes
	retransmissions        uint8  // in a row
	roundTrip              time.Duration

	sinceReceived, sinceSent time.Duration // since the last data, to a jiffy
	segmentsIn, segmentsOut  uint32        // only those with data
	bytesOut                 uint64
}

const (
	longPoll      = 10 * time.Second        // a request that is unanswered for longer is not waited for
	firstAnswer   = 3 * time.Second         // the wait for a response after a TLS handshake
	shortestPause = 250 * time.Millisecond  // the least time allowed between parts of a response
	longestPause  = 1200 * time.Millisecond // the most; rate limits send once a second
	// lateRequest is how far into a drain a request counts as late. Waiting less for those ends the drain before SYNs are
	// resent.
	lateRequest = 600 * time.Millisecond
	// unreachable is the number of retransmissions after which a client counts as gone.
	unreachable = 2

	// Upper limits for a TLS and HTTP/2 handshake: its segments, its bytes, and the server's delay in replying.
	handshakeSegments = 10
	handshakeBytes    = 8 << 10
	handshakeReply    = 100 * time.Millisecond

	portSSH, portHTTP, portNFS = 22, 80, 2049
)

// exempt reports whether a connection must never be reset: SSH and NFS may survive the stop.
func (c connection) exempt() bool { return c.local.Port() == portSSH || c.local.Port() == portNFS }

// classifier sorts the connections during one drain. The zero value is ready.
type classifier struct {
	paused map[socketID]connection // those whose response had paused at the last poll
	// streaming is true once any response has resumed after a pause, which shows that this site sends its pages in parts.
	streaming bool
}

// classify sorts the connections, reusing the slice; elapsed is the age of the drain. The drain waits for busy connections and
// resets idle ones. Undecided ones have paused in a response that may continue: they are neither awaited nor reset early.
func (j *classifier) classify(all []connection, elapsed time.Duration) (busy, undecided, idle []connection) {
	j.detectStreaming(all)
	idle = all[:0]
	for _, c := range all {
		switch {
		case c.inUse(elapsed), c.mayContinue() && j.streaming && !c.requestedLate(elapsed):
			busy = append(busy, c)
		case c.mayContinue() && elapsed < shortestPause:
			undecided = append(undecided, c)
		default:
			idle = append(idle, c)
			delete(j.paused, c.id)
		}
	}
	return busy, undecided, idle
}

// detectStreaming sets j.streaming if a connection that was paused at the last poll has closed, or has sent more data without a
// new request. It removes all other connections from j.paused, so that any remaining entry is such a connection.
func (j *classifier) detectStreaming(all []connection) {
	paused := map[socketID]connection{}
	for _, c := range all {
		was, known := j.paused[c.id]
		resumed := c.segmentsIn == was.segmentsIn && c.segmentsOut != was.segmentsOut
		if known && !resumed {
			delete(j.paused, c.id)
		}
		if c.mayContinue() && c.sinceSent >= shortestPause {
			paused[c.id] = c
		}
	}
	j.streaming = j.streaming || len(j.paused) > 0
	j.paused = paused
}

// mayContinue reports whether the server sent last, and so recently that more may follow.
func (c connection) mayContinue() bool {
	return c.segmentsOut > 0 && !c.owesAnswer() && !c.mayOweAnswer() && c.sinceSent < longestPause && c.retransmissions < unreachable
}

// inUse reports whether a request seems to be in progress. The time that a connection may be silent depends on its state.
func (c connection) inUse(elapsed time.Duration) bool {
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
	case c.requestedLate(elapsed): // this client would keep sending requests until the deadline
		return silence < pause/5
	}
	return silence < max(pause, shortestPause)+2*c.roundTrip
}

func (c connection) requestedLate(elapsed time.Duration) bool {
	return elapsed-c.sinceReceived > lateRequest
}

// answeringFor returns the time from the client's last data to the server's. It is negative if the client sent last.
func (c connection) answeringFor() time.Duration { return c.sinceReceived - c.sinceSent }

func (c connection) owesAnswer() bool {
	return c.unread > 0 || c.segmentsIn > 0 && (c.segmentsOut == 0 || c.answeringFor() < 0)
}

// mayOweAnswer reports whether the server's last data may have been only a handshake, or an earlier response.
func (c connection) mayOweAnswer() bool {
	askedAgainAtOnce := c.answeringFor() == 0 && c.segmentsIn > c.segmentsOut
	onlyHandshake := c.segmentsIn > 1 && c.segmentsIn <= handshakeSegments && c.bytesOut <= handshakeBytes
	return askedAgainAtOnce || onlyHandshake && c.answeringFor() < handshakeReply && c.local.Port() != portHTTP
}
