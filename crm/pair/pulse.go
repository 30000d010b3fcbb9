package pair

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"time"

	"systole/crm/lease"
)

// This file has the datagram that the two send each other, and what a machine concludes from those that it receives.

// Stamp names one pulse: a run of a daemon, and a number within it.
type Stamp struct{ Incarnation, Seq uint64 }

func (s Stamp) before(other Stamp) bool {
	return cmp.Or(cmp.Compare(s.Incarnation, other.Incarnation), cmp.Compare(s.Seq, other.Seq)) < 0
}

// Weight is how much a machine runs, or ran when the two parted.
type Weight struct{ Promoted, Active uint32 }

// First says whether a machine goes before its peer: it fences first, and keeps what runs on both.
func First(name string, weight Weight, peer string, its Weight) bool {
	return cmp.Or(cmp.Compare(weight.Promoted, its.Promoted), cmp.Compare(weight.Active, its.Active), cmp.Compare(peer, name)) > 0
}

// Pulse is what a machine tells its peer in each beat interval.
type Pulse struct {
	Stamp
	State  State
	Weight Weight
	// Dirty is the mark of rule P9.
	Dirty bool
	// Since is when the sender last went alone, in Unix nanoseconds.
	Since uint64
	// Echo is the newest pulse that the sender has heard and acted on, Deaf how long ago that came.
	Echo Stamp
	Deaf time.Duration
}

// pulseKind is the first byte of a pulse. Earlier releases take it for a version of crm/lease that they do not know.
const pulseKind = 'P'

// Encode makes the datagram: the fields in their order, with fixed sizes.
func (p Pulse) Encode() []byte {
	b, _ := binary.Append([]byte{pulseKind}, binary.BigEndian, p) // all fields have a fixed size
	return b
}

// IsPulse says whether a datagram is meant to be one.
func IsPulse(b []byte) bool { return len(b) > 0 && b[0] == pulseKind }

// Decode reads a pulse. Later releases may append fields.
func Decode(b []byte) (p Pulse, err error) {
	if !IsPulse(b) {
		return p, fmt.Errorf("a datagram of %d bytes is not a pair heartbeat", len(b))
	}
	if _, err := binary.Decode(b[1:], binary.BigEndian, &p); err != nil || p.State >= states || p.Deaf < 0 {
		return Pulse{}, fmt.Errorf("a pair heartbeat of %d bytes is malformed", len(b))
	}
	return p, nil
}

// Ear keeps what one run of a daemon has heard of its peer. The caller says what time it is.
type Ear struct {
	timing lease.Timing
	own    Stamp // of the last pulse sent
	floor  Stamp // of the first pulse since this machine last resigned

	// Last is the newest pulse of the peer.
	Last   Pulse
	pulsed time.Duration // when that came; the start before the first
	mutual time.Duration // until when the peer is known to have heard this machine
	other  time.Duration // when another datagram last came
	plain  time.Duration // since when a run of the peer has sent datagrams, but no pulse; 0 if none has
}

// NewEar makes the ear of a run. The peer counts as heard at its start.
func NewEar(t lease.Timing, incarnation uint64, now time.Duration) Ear {
	return Ear{timing: t, own: Stamp{Incarnation: incarnation}, floor: Stamp{incarnation, 1}, pulsed: now, mutual: now}
}

// Next numbers the next pulse to send.
func (e *Ear) Next(now time.Duration, p Pulse) Pulse {
	e.own.Seq++
	if p.State == Resigned {
		e.floor.Seq = e.own.Seq + 1
	}
	p.Stamp, p.Deaf = e.own, now-e.pulsed
	return p
}

// Hear takes a pulse, unless a newer one has come.
func (e *Ear) Hear(now time.Duration, p Pulse) {
	if !e.Last.before(p.Stamp) {
		return
	}
	e.Last, e.pulsed, e.plain = p, now, 0
	if p.Echo != (Stamp{}) || e.Last.Seq == 1 { // a daemon that has just started has heard nothing yet
		e.mutual = max(e.mutual, now-max(0, p.Deaf-2*e.timing.Beat))
	}
}

// Learn takes a pulse that has come in a meeting. It is no contact: that needs datagrams, as the leases do.
func (e *Ear) Learn(now time.Duration, p Pulse) {
	if e.other = now; e.Last.before(p.Stamp) {
		e.Last = p
	}
}

// Overhear notes any other datagram of the peer. incarnation is that of a beat, else 0.
func (e *Ear) Overhear(now time.Duration, incarnation uint64) {
	if e.other = now; e.plain == 0 && (e.Last.Seq == 0 || incarnation > e.Last.Incarnation) {
		e.plain = now
	}
}

// Expect lets the peer's silence count from now on, because this machine has not been listening.
func (e *Ear) Expect(now time.Duration) { e.other, e.mutual, e.plain = now, now, 0 }

// Silence is how long nothing has come from the peer.
func (e *Ear) Silence(now time.Duration) time.Duration { return now - max(e.pulsed, e.other) }

// Deadline is when contact ends unless another pulse comes. grace is the peer's restart grant, or 0.
func (e *Ear) Deadline(grace time.Duration) time.Duration {
	return max(e.mutual, e.plain) + e.span(grace)
}

func (e *Ear) span(grace time.Duration) time.Duration {
	return max(e.timing.DetectWithin, lease.Stretch(grace))
}

// Tell fills in the facts about the peer.
func (e *Ear) Tell(now, grace time.Duration, f *Facts) {
	f.Peer, f.Current, f.Contact = e.Last.State, !e.Last.Echo.before(e.floor), Silent
	f.Older = e.plain > 0 && e.other-e.plain > e.timing.DetectWithin*3/4
	switch {
	case now < e.Deadline(grace):
		f.Contact = InTouch
	case e.Silence(now) < e.span(grace):
		f.Contact = OneWay
	}
}
