package pair

import (
	"maps"
	"math"
	"time"

	"systole/crm/lease"
)

// This file numbers the pulses that a machine sends, and finds out from those that it receives how the two hear each other.

// Ear keeps what one run of a daemon has heard of its peer. The caller says what time it is.
type Ear struct {
	timing   lease.Timing
	own      Stamp // of the last pulse sent
	floor    Stamp // of the first pulse since this machine last resigned
	outlived uint64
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

// NewEar makes the ear of a run. The peer counts as heard at its start.
func NewEar(t lease.Timing, incarnation uint64, now time.Duration) Ear {
	return Ear{timing: t, own: Stamp{Incarnation: incarnation}, floor: Stamp{incarnation, 1}, told: map[Standing]Stamp{}, pulsed: now, mutual: now}
}

// Forget drops all that was heard, because another machine has become the peer. The stamps of two machines cannot be compared.
func (e *Ear) Forget(now time.Duration) {
	fresh := NewEar(e.timing, e.own.Incarnation, now)
	fresh.own = e.own
	fresh.floor = e.floor
	*e = fresh
}

// Next numbers the next pulse to send.
func (e *Ear) Next(now time.Duration, p Pulse) Pulse {
	e.own.Seq++
	if p.State == Resigned {
		e.floor.Seq = e.own.Seq + 1
	}
	e.told[p.Standing] = e.own
	switch {
	case p.State == Isolated: // the peer takes over although it hears this one
		e.timed = sending{}
	case e.timed.Seq == 0:
		e.timed = sending{e.own, now}
	}
	p.Stamp, p.Deaf = e.own, now-e.pulsed
	return p
}

// Hear takes a pulse, unless a newer one has come.
func (e *Ear) Hear(now time.Duration, p Pulse) {
	if !e.Last.before(p.Stamp) {
		return
	}
	e.Last = p
	e.pulsed, e.plain = now, 0
	if p.Echo != (Stamp{}) || p.Seq == 1 { // a daemon that has just started has heard nothing yet
		e.mutual = max(e.mutual, now-max(0, p.Deaf-2*e.timing.Beat))
	}
	if p.Echo.Incarnation > e.own.Incarnation {
		e.outlived = p.Echo.Incarnation
	}
	if e.own.before(p.Echo) { // this machine has been set back, and the peer would take its pulses for late ones
		e.own = p.Echo
		e.floor = Stamp{e.own.Incarnation, e.own.Seq + 1}
	}
	if e.timed.Seq > 0 && !p.Echo.before(e.timed.Stamp) {
		e.echoed = e.timed
		e.timed = sending{}
	}
	maps.DeleteFunc(e.told, func(_ Standing, last Stamp) bool { return last.before(p.Echo) })
}

// Learn takes a pulse that has come in a meeting. It is no contact: that needs datagrams, as the leases do.
func (e *Ear) Learn(now time.Duration, p Pulse) {
	e.other = now
	if e.Last.before(p.Stamp) {
		p.Verdicts = e.Last.Verdicts
		e.Last = p
	}
}

// Overhear notes any other datagram of the peer. incarnation is that of a beat, else 0.
func (e *Ear) Overhear(now time.Duration, incarnation uint64) {
	e.other = now
	if e.plain == 0 && (e.Last.Seq == 0 || incarnation > e.Last.Incarnation) {
		e.plain = now
	}
}

// Resume lets the peer's silence count from now on if this machine has not been listening since its last decision: it was in no pair, or it
// was held up, and the peer's pulses may be waiting to be read.
func (e *Ear) Resume(now, elapsed time.Duration, last Decision) {
	heldUp := last.State == Together && elapsed > e.timing.Beat+e.timing.DetectWithin/4
	if heldUp || last.Facts.Seat == NoPair {
		e.other, e.mutual = now, now
		e.plain = 0
	}
}

// Silence is how long nothing has come from the peer.
func (e *Ear) Silence(now time.Duration) time.Duration { return now - max(e.pulsed, e.other) }

// Hearing is what an ear knows at one moment. [Facts] explains Current and Older.
type Hearing struct {
	Contact Contact
	// Lasts is how long the two stay in touch unless another pulse comes.
	Lasts time.Duration
	// Excused says that they count as in touch only because the peer has a restart grant.
	Excused bool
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
func (e *Ear) Hearing(now, grace time.Duration, n Names) Hearing {
	span := max(e.timing.DetectWithin, lease.Stretch(grace))
	h := Hearing{
		Lasts:    max(e.mutual, e.plain) + span - now,
		Heard:    e.Last,
		Current:  !e.Last.Echo.before(e.floor),
		Older:    e.plain > 0 && e.other-e.plain > e.timing.DetectWithin*3/4,
		Outlived: e.outlived,
		Order:    e.order(n),
		Unheard:  neverHeard,
	}
	if e.echoed.Seq > 0 {
		h.Unheard = now - e.echoed.at
	}
	switch {
	case h.Lasts > 0:
		h.Contact = InTouch
		h.Excused = h.Lasts <= span-e.timing.DetectWithin
	case e.Silence(now) < span:
		h.Contact = OneWay
	}
	return h
}

// order is sure if it is the same whichever pulse the peer has heard last. A daemon that has never heard its peer goes second.
func (e *Ear) order(n Names) (order Order) {
	longest := e.Last.RideOut
	for own := range e.told {
		longest = max(longest, own.RideOut)
	}
	if e.Last.Seq == 0 {
		return Order{RideOut: longest}
	}
	first := true
	for own := range e.told {
		other := n.order(own, e.Last.Standing)
		if e.Last.Brief {
			other.RideOut = 0
		}
		if !first && other != order {
			return Order{Unsure: true, Opens: n.lower(), RideOut: longest}
		}
		order, first = other, false
	}
	return order
}
