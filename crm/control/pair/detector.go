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
// Pass each outgoing pulse through [Detector.Next], each incoming one to [Detector.Hear], and report other datagrams with
// [Detector.Overhear]. Before a step of the [Machine], call [Detector.Resume] and then [Detector.Hearing]. It never reads a clock, and is
// not safe for concurrent use.
type Detector struct {
	timing   lease.Timing
	own      Stamp // of the last pulse sent
	floor    Stamp // of the first pulse since this machine last resigned
	outlived uint64
	// beforeGrant is the run of the peer that was heard last while it had no restart grant.
	beforeGrant uint64
	// told has each standing that may be the last one that the peer has heard, with the last pulse that had it.
	told map[Standing]Stamp
	// timed is a pulse whose echo is awaited, echoed the last such pulse that has had one.
	timed, echoed sending

	// Last is the newest pulse of the peer.
	Last   Pulse
	pulsed time.Duration // when that came; the start before the first
	mutual time.Duration // until when the peer is known to have heard this machine
	other  time.Duration // when another datagram last came
	plain  time.Duration // since when a run of the peer has sent datagrams, but no pulse; 0 if none has
}

// sending says when a pulse was sent. The zero value is no pulse.
type sending struct {
	Stamp
	at time.Duration
}

// neverHeard is [Hearing.Unheard] before the first echo.
const neverHeard time.Duration = math.MaxInt64

// NewDetector makes the detector of a run. The peer counts as heard at its start.
func NewDetector(t lease.Timing, incarnation uint64, now time.Duration) Detector {
	return Detector{timing: t, own: Stamp{Incarnation: incarnation}, floor: Stamp{incarnation, 1}, told: map[Standing]Stamp{}, pulsed: now, mutual: now}
}

// Forget drops all that was heard, because another machine has become the peer. The stamps of two machines cannot be compared.
func (d *Detector) Forget(now time.Duration) {
	fresh := NewDetector(d.timing, d.own.Incarnation, now)
	fresh.own = d.own
	fresh.floor = d.floor
	*d = fresh
}

// Next numbers the next pulse to send.
func (d *Detector) Next(now time.Duration, p Pulse) Pulse {
	d.own.Seq++
	if p.State == Resigned {
		d.floor.Seq = d.own.Seq + 1
	}
	d.told[p.Standing] = d.own
	switch {
	case p.State == Isolated: // the peer takes over although it hears this one
		d.timed = sending{}
	case d.timed.Seq == 0:
		d.timed = sending{d.own, now}
	}
	p.Stamp, p.Deaf = d.own, now-d.pulsed
	return p
}

// Hear takes a pulse, unless a newer one has come.
func (d *Detector) Hear(now time.Duration, p Pulse) {
	if !d.Last.before(p.Stamp) {
		return
	}
	d.Last = p
	d.pulsed, d.plain = now, 0
	if p.Echo != (Stamp{}) || p.Seq == 1 { // a daemon that has just started has heard nothing yet
		d.mutual = max(d.mutual, now-max(0, p.Deaf-2*d.timing.Beat))
	}
	if p.Echo.Incarnation > d.own.Incarnation {
		d.outlived = p.Echo.Incarnation
	}
	if d.own.before(p.Echo) { // this machine has been set back, and the peer would take its pulses for late ones
		d.own = p.Echo
		d.floor = Stamp{d.own.Incarnation, d.own.Seq + 1}
	}
	if d.timed.Seq > 0 && !p.Echo.before(d.timed.Stamp) {
		d.echoed = d.timed
		d.timed = sending{}
	}
	maps.DeleteFunc(d.told, func(_ Standing, last Stamp) bool { return last.before(p.Echo) })
}

// Learn takes a pulse that has come in a meeting. It is no contact: that needs datagrams, as the leases do.
func (d *Detector) Learn(now time.Duration, p Pulse) {
	d.other = now
	if d.Last.before(p.Stamp) {
		p.Verdicts = d.Last.Verdicts
		d.Last = p
	}
}

// Overhear notes any other datagram of the peer. incarnation is that of a beat, else 0.
func (d *Detector) Overhear(now time.Duration, incarnation uint64) {
	d.other = now
	if d.plain == 0 && (d.Last.Seq == 0 || incarnation > d.Last.Incarnation) {
		d.plain = now
	}
}

// Resume lets the peer's silence count from now on if this machine has not been listening since its last decision: it was in no pair, or it
// was held up, and the peer's pulses may be waiting to be read.
func (d *Detector) Resume(now, elapsed time.Duration, last Decision) {
	heldUp := last.State == Together && elapsed > d.timing.Beat+d.timing.DetectWithin/4
	if heldUp || last.Facts.Seat == NoPair {
		d.other, d.mutual = now, now
		d.plain = 0
	}
}

// Silence is how long nothing has come from the peer.
func (d *Detector) Silence(now time.Duration) time.Duration { return now - max(d.pulsed, d.other) }

// Hearing is what a detector knows at one moment. [Facts] explains Current and Older.
type Hearing struct {
	Contact Contact
	// Lasts is how long the two stay in touch unless another pulse comes.
	Lasts time.Duration
	// Excused says that they count as in touch only because the peer has a restart grant.
	Excused bool
	// LeftoverGrant says that the peer has restarted, but still has the grant. It would miss this machine long before this one misses it.
	LeftoverGrant bool
	// Unheard is the age of a pulse that the peer is known to have heard (rule P17). Unlike the contact, it includes a pause of this machine.
	Unheard time.Duration
	// Heard is the peer's newest pulse; zero before the first.
	Heard          Pulse
	Current, Older bool
	// Outlived is a later run of this machine's daemon than the present one, which the peer has heard; 0 unless the machine has been set back.
	Outlived uint64
	Order    Order
}

// Hearing returns the present one. grace is the peer's restart grant, or 0.
func (d *Detector) Hearing(now, grace time.Duration, n Names) Hearing {
	if grace == 0 {
		d.beforeGrant = d.Last.Incarnation
	}
	span := max(d.timing.DetectWithin, lease.Stretch(grace))
	h := Hearing{
		Lasts:    max(d.mutual, d.plain) + span - now,
		Heard:    d.Last,
		Current:  !d.Last.Echo.before(d.floor),
		Older:    d.plain > 0 && d.other-d.plain > d.timing.DetectWithin*3/4,
		Outlived: d.outlived,
		Order:    d.order(n),
		Unheard:  neverHeard,
	}
	h.LeftoverGrant = d.Last.Incarnation != d.beforeGrant
	if d.echoed.Seq > 0 {
		h.Unheard = now - d.echoed.at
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
	for own := range d.told {
		longest = max(longest, own.RideOut)
	}
	if d.Last.Seq == 0 {
		return Order{RideOut: longest}
	}
	first := true
	for own := range d.told {
		other := n.order(own, d.Last.Standing)
		if d.Last.Brief {
			other.RideOut = 0
		}
		if !first && other != order {
			return Order{Unsure: true, Opens: n.lower(), RideOut: longest}
		}
		order, first = other, false
	}
	return order
}
