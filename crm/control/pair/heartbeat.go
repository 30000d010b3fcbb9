package pair

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"time"
)

// This file encodes the heartbeat datagram of a pair. Other releases read it, so fields may only be appended.

// Stamp identifies a heartbeat by the run of the daemon, and a sequence number within it.
type Stamp struct{ Incarnation, Seq uint64 }

func (s Stamp) before(other Stamp) bool {
	return cmp.Or(cmp.Compare(s.Incarnation, other.Incarnation), cmp.Compare(s.Seq, other.Seq)) < 0
}

// Heartbeat is what a machine sends its peer at a fixed interval. On the wire it is a [Head], a [Tail] and [Assessments].
type Heartbeat struct {
	Stamp
	State State
	Rank
	Busy, Dirty          bool // a service is active on the sender; it ran things that the log lacks (rule P9)
	NoTieBreaker         bool // no tie-breaker answered the sender while the two were together
	DiskHangs, RidingOut bool // a disk write of the sender is overdue; see [Facts.RidingOut]
	History              History
	Stops                Stops
	Assessments
	Since  uint64        // when the sender last became the only voter, in Unix nanoseconds; only for release 1.0.0
	Echo   Stamp         // the newest heartbeat that the sender has received and acted on
	Deaf   time.Duration // how long ago it received that
	Legacy bool          // the sender runs release 1.0.0, which sends only the [Head]
}

// Head is the part of a heartbeat that release 1.0.0 knows.
type Head struct {
	Stamp
	State  State
	Weight Weight
	Dirty  bool
	Since  uint64
	Echo   Stamp
	Deaf   time.Duration
}

// Tail is what release 1.1.0 has added.
type Tail struct {
	State                                        State
	HasAddress, HasThirdHost, Busy, NoTieBreaker bool
	History                                      History
	RideOut                                      time.Duration
	DiskHangs, RidingOut                         bool
	Stops                                        Stops
}

// Assessments are the sender's opinions about the network. They are left out of the heartbeats that are exchanged over TCP for a
// rejoin, because earlier releases refuse unknown fields there.
type Assessments struct {
	Reachability Reachability
	PeerFlaps    bool // the receiver's absences have added up to a failure (rule P23)
}

// Split returns the two parts in which a heartbeat is sent. Its assessments are in neither.
func (p Heartbeat) Split() (Head, Tail) {
	head := Head{p.Stamp, p.State, p.Weight, p.Dirty, p.Since, p.Echo, p.Deaf}
	switch p.State {
	case Listening, Inviting: // release 1.0.0 gets the closest state that it knows
		head.State = Alone
	case Removed:
		head.State = Overruled
	}
	return head, Tail{p.State, p.HasAddress, p.HasThirdHost, p.Busy, p.NoTieBreaker, p.History, p.RideOut, p.DiskHangs, p.RidingOut, p.Stops}
}

// Join undoes [Heartbeat.Split]. tail is nil for a heartbeat of release 1.0.0.
func (h Head) Join(tail *Tail) Heartbeat {
	p := Heartbeat{Stamp: h.Stamp, State: h.State, Dirty: h.Dirty, Since: h.Since, Echo: h.Echo, Deaf: h.Deaf, Legacy: tail == nil}
	if p.Legacy {
		tail = &Tail{State: h.State, Busy: true}
	}
	if tail.State < states { // ignore a state that only a later release knows
		p.State = tail.State
	}
	p.Rank = Rank{h.Weight, tail.HasAddress, tail.HasThirdHost, max(0, tail.RideOut)}
	p.DiskHangs, p.RidingOut = tail.DiskHangs, tail.RidingOut
	p.Busy, p.NoTieBreaker = tail.Busy, tail.NoTieBreaker
	p.History = tail.History
	p.Stops = tail.Stops
	return p
}

// heartbeatKind is the first byte of a heartbeat. Releases before 1.0.0 take it for a version of crm/lease that they do not know.
const heartbeatKind = 'P'

// Encode returns the datagram: heartbeatKind, and then head, tail and assessments in big-endian order.
func (p Heartbeat) Encode() []byte {
	head, tail := p.Split()
	b, _ := binary.Append([]byte{heartbeatKind}, binary.BigEndian, head) // all fields have a fixed size
	b, _ = binary.Append(b, binary.BigEndian, tail)
	b, _ = binary.Append(b, binary.BigEndian, p.Assessments)
	return b
}

// IsHeartbeat reports whether a datagram begins like a heartbeat.
func IsHeartbeat(b []byte) bool { return len(b) > 0 && b[0] == heartbeatKind }

// Decode parses a heartbeat of any release.
func Decode(b []byte) (Heartbeat, error) {
	if !IsHeartbeat(b) {
		return Heartbeat{}, fmt.Errorf("a datagram of %d bytes is not a pair heartbeat", len(b))
	}
	var head Head
	n, err := binary.Decode(b[1:], binary.BigEndian, &head)
	if err != nil || head.State >= states || head.Deaf < 0 {
		return Heartbeat{}, fmt.Errorf("a pair heartbeat of %d bytes is malformed", len(b))
	}
	var tail Tail
	rest := b[1+n:]
	if n, err = binary.Decode(rest, binary.BigEndian, &tail); err != nil {
		return head.Join(nil), nil
	}
	p := head.Join(&tail)
	_, _ = binary.Decode(rest[n:], binary.BigEndian, &p.Assessments) // release 1.1.0 sends none
	return p, nil
}
