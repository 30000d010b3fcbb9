package pair

import (
	"maps"
	"math"
	"time"

	"systole/crm/lease"
)

// This file numbers the pulses that a machine sends, and finds out from those that it receives how the two hear each other.

// Detector is the failure detector of a pair: it says whether the two machines hear each other. Make one with [NewDetector] for each run
// of the daemon.
//
// Pass each outgoing pulse through [Detector.Next], each incoming one to [Detector.Receive], and report other datagrams with
// [Detector.NoteTraffic]. Before a step of the [Machine], call [Detector.Resume] and then [Detector.ContactState]. It never reads a clock, and is
// not safe for concurrent use.
type Detector struct {
	timing   lease.Timing
	own      Stamp // of the last pulse sent
	floor    Stamp // of the first pulse since this machine last resigned
	outlived uint64
	// beforeGrant is the run of the peer that was heard last while it had no restart grant.
	beforeGrant uint64
	// sentRanks has each standing that may be the last one that the peer has heard, with the last pulse that had it.
	sentRanks map[Rank]Stamp
	// awaited is a pulse whose echo is awaited, echoed the last such pulse that has had one.
	awaited, echoed sentHeartbeat

	// Last is the newest pulse of the peer.
	Last        Heartbeat
	heartbeatAt time.Duration // when that came; the start before the first
	mutualUntil time.Duration // until when the peer is known to have heard this machine
	trafficAt   time.Duration // when another datagram last came
	legacySince time.Duration // since when a run of the peer has sent datagrams, but no pulse; 0 if none has
}

// sentHeartbeat says when a pulse was sent. The zero value is no pulse.
type sentHeartbeat struct {
	Stamp
	at time.Duration
}

// noEcho is [ContactState.Unheard] before the first echo.
const noEcho time.Duration = math.MaxInt64

// NewDetector makes the detector of a run. The peer counts as heard at its start.
func NewDetector(t lease.Timing, incarnation uint64, now time.Duration) Detector {
	return Detector{timing: t, own: Stamp{Incarnation: incarnation}, floor: Stamp{incarnation, 1}, sentRanks: map[Rank]Stamp{}, heartbeatAt: now, mutualUntil: now}
}

// Forget drops all that was heard, because another machine has become the peer. The stamps of two machines cannot be compared.
func (d *Detector) Forget(now time.Duration) {
	fresh := NewDetector(d.timing, d.own.Incarnation, now)
	fresh.own = d.own
	fresh.floor = d.floor
	*d = fresh
}

// Next numbers the next pulse to send.
func (d *Detector) Next(now time.Duration, p Heartbeat) Heartbeat {
	d.own.Seq++
	if p.State == Resigned {
		d.floor.Seq = d.own.Seq + 1
	}
	d.sentRanks[p.Rank] = d.own
	switch {
	case p.State == Isolated: // the peer takes over although it hears this one
		d.awaited = sentHeartbeat{}
	case d.awaited.Seq == 0:
		d.awaited = sentHeartbeat{d.own, now}
	}
	p.Stamp, p.Deaf = d.own, now-d.heartbeatAt
	return p
}

// Receive takes a pulse, unless a newer one has come.
func (d *Detector) Receive(now time.Duration, p Heartbeat) {
	if !d.Last.before(p.Stamp) {
		return
	}
	d.Last = p
	d.heartbeatAt, d.legacySince = now, 0
	if p.Echo != (Stamp{}) || p.Seq == 1 { // a daemon that has just started has heard nothing yet
		d.mutualUntil = max(d.mutualUntil, now-max(0, p.Deaf-2*d.timing.Beat))
	}
	if p.Echo.Incarnation > d.own.Incarnation {
		d.outlived = p.Echo.Incarnation
	}
	if d.own.before(p.Echo) { // this machine has been set back, and the peer would take its pulses for late ones
		d.own = p.Echo
		d.floor = Stamp{d.own.Incarnation, d.own.Seq + 1}
	}
	if d.awaited.Seq > 0 && !p.Echo.before(d.awaited.Stamp) {
		d.echoed = d.awaited
		d.awaited = sentHeartbeat{}
	}
	maps.DeleteFunc(d.sentRanks, func(_ Rank, last Stamp) bool { return last.before(p.Echo) })
}

// ReceiveInMeeting takes a pulse that has come in a meeting. It is no contact: that needs datagrams, as the leases do.
func (d *Detector) ReceiveInMeeting(now time.Duration, p Heartbeat) {
	d.trafficAt = now
	if d.Last.before(p.Stamp) {
		p.Assessments = d.Last.Assessments
		d.Last = p
	}
}

// NoteTraffic notes any other datagram of the peer. incarnation is that of a beat, else 0.
func (d *Detector) NoteTraffic(now time.Duration, incarnation uint64) {
	d.trafficAt = now
	if d.legacySince == 0 && (d.Last.Seq == 0 || incarnation > d.Last.Incarnation) {
		d.legacySince = now
	}
}

// Resume lets the peer's silence count from now on if this machine has not been listening since its last decision: it was in no pair, or it
// was held up, and the peer's pulses may be waiting to be read.
func (d *Detector) Resume(now, elapsed time.Duration, last Decision) {
	heldUp := last.State == Together && elapsed > d.timing.Beat+d.timing.DetectWithin/4
	if heldUp || last.Facts.VoteRole == NoPair {
		d.trafficAt, d.mutualUntil = now, now
		d.legacySince = 0
	}
}

// Silence is how long nothing has come from the peer.
func (d *Detector) Silence(now time.Duration) time.Duration {
	return now - max(d.heartbeatAt, d.trafficAt)
}

// ContactState is what a detector knows at one moment. [Facts] explains Current and Older.
type ContactState struct {
	Contact Contact
	// Lasts is how long the two stay in touch unless another pulse comes.
	Lasts time.Duration
	// Excused says that they count as in touch only because the peer has a restart grant.
	Excused bool
	// LeftoverGrant says that the peer has restarted, but still has the grant. It would miss this machine long before this one misses it.
	LeftoverGrant bool
	// EchoAge is the age of a pulse that the peer is known to have heard (rule P17). Unlike the contact, it includes a pause of this machine.
	EchoAge time.Duration
	// PeerHeartbeat is the peer's newest pulse; zero before the first.
	PeerHeartbeat       Heartbeat
	Current, PeerTooOld bool
	// Outlived is a later run of this machine's daemon than the present one, which the peer has heard; 0 unless the machine has been set back.
	Outlived uint64
	Order    Order
}

// ContactState returns the present one. grace is the peer's restart grant, or 0.
func (d *Detector) ContactState(now, grace time.Duration, n Names) ContactState {
	if grace == 0 {
		d.beforeGrant = d.Last.Incarnation
	}
	span := max(d.timing.DetectWithin, lease.Stretch(grace))
	h := ContactState{
		Lasts:         max(d.mutualUntil, d.legacySince) + span - now,
		PeerHeartbeat: d.Last,
		Current:       !d.Last.Echo.before(d.floor),
		PeerTooOld:    d.legacySince > 0 && d.trafficAt-d.legacySince > d.timing.DetectWithin*3/4,
		Outlived:      d.outlived,
		Order:         d.order(n),
		EchoAge:       noEcho,
	}
	h.LeftoverGrant = d.Last.Incarnation != d.beforeGrant
	if d.echoed.Seq > 0 {
		h.EchoAge = now - d.echoed.at
	}
	switch {
	case h.Lasts > 0:
		h.Contact = InTouch
		h.Excused = h.Lasts <= span-d.timing.DetectWithin
	case d.Silence(now) < span:
		h.Contact = OneWay
	}
	return h
}

// order is sure if it is the same whichever pulse the peer has heard last. A daemon that has never heard its peer goes second.
func (d *Detector) order(n Names) (order Order) {
	longest := d.Last.RideOut
	for own := range d.sentRanks {
		longest = max(longest, own.RideOut)
	}
	if d.Last.Seq == 0 {
		return Order{RideOut: longest}
	}
	first := true
	for own := range d.sentRanks {
		other := n.order(own, d.Last.Rank)
		if d.Last.Legacy {
			other.RideOut = 0
		}
		if !first && other != order {
			return Order{Unsure: true, Opens: n.lower(), RideOut: longest}
		}
		order, first = other, false
	}
	return order
}
