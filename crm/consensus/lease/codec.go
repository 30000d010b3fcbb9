package lease

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"
)

// This file turns the messages of message.go into datagrams and back. A datagram has one byte for the version, then the
// messages one after the other. A message has one byte for its kind, then its fields in the order of the struct: numbers as
// varints, durations in nanoseconds, names with their length in one byte. Whoever changes the meaning of a field must raise
// the version: a node ignores datagrams of a version that it does not know.
const (
	wireVersion byte = 2
	kindBeat    byte = 'b'
	kindStop    byte = 's' // a Beat with Stopping
	kindGrant   byte = 'g'
	kindInterim byte = 'i' // a Grant with Interim
	kindHello   byte = 'h'
	kindRenew   byte = 'r'
	kindRenewed byte = 'R'
)

// Release 1.4.0 rejects unknown kinds and extra bytes, but ignores a Renewed without names. So each field that was added later
// travels in such an extra Renewed. For Renew.Lease, Renewed.Lease, Renewed.Since, Beat.Unanswered and Beat.Unreached it precedes
// the message that the field belongs to. For Record.RideOut, Grant.RidesOut and the fields about disks it follows that message.

// maxName is the longest node name in a message; host names have at most 255 bytes. So
// a message has at most 600 bytes, and two of them always fit into transport.MaxDatagram.
const maxName = 255

// Encode writes messages into one datagram. Names longer than 255 bytes are cut: no node of a cluster can have one.
func Encode(messages ...Message) []byte {
	w := append(make(writer, 0, 160), wireVersion) // enough for usual names
	for _, m := range messages {
		w.message(m)
	}
	return w
}

func (w *writer) message(m Message) {
	switch m := m.(type) {
	case Beat:
		if m.Unreached {
			w.message(unreached)
		}
		w.lease(m.Unanswered)
		kind := kindBeat
		if m.Stopping {
			kind = kindStop
		}
		*w = append(*w, kind)
		w.name(m.Node)
		w.number(m.Incarnation)
		w.number(m.Seq)
		w.span(m.Sent)
		w.number(m.Term)
		w.number(m.Applied)
		*w = append(*w, byte(m.Record.Policy))
		w.span(m.Record.GiveUp)
		w.span(m.Record.Restart)
		*w = append(*w, flag(m.Leaving))
		if m.Record.RideOut.Supported {
			w.message(rideOutExtra(m.Record.RideOut))
		}
		if m.Stalled {
			w.message(diskExtra(0))
		}
	case Grant:
		kind := kindGrant
		if m.Interim {
			kind = kindInterim
		}
		*w = append(*w, kind)
		w.name(m.DC)
		w.number(m.Term)
		w.name(m.Node)
		w.number(m.Incarnation)
		w.number(m.Seq)
		w.span(m.Length)
		if m.RidesOut {
			w.message(rideOutExtra(RideOut{}))
		}
	case Hello:
		*w = append(*w, kindHello)
		w.name(m.DC)
		w.number(m.Term)
	case Renew:
		w.lease(m.Lease)
		*w = append(*w, kindRenew)
		w.name(m.Leader)
		w.number(m.Term)
		w.span(m.Sent)
		if m.Stalled {
			w.message(diskExtra(0))
		}
	case Renewed:
		if m.Since > 0 {
			w.message(Renewed{Commit: uint64(m.Since)})
		}
		w.lease(m.Lease)
		*w = append(*w, kindRenewed)
		w.name(m.Voter)
		w.name(m.Leader)
		w.number(m.Term)
		w.span(m.Sent)
		w.number(m.Commit)
		if m.Writable > 0 {
			w.message(diskExtra(m.Writable))
		}
	}
}

// Decode reads what Encode wrote. An unknown version or kind, a truncated message and extra bytes are errors.
func Decode(b []byte) ([]Message, error) {
	if len(b) < 2 {
		return nil, fmt.Errorf("lease message of %d bytes is too short", len(b))
	}
	if b[0] != wireVersion {
		return nil, fmt.Errorf("lease message has version %d, but this node understands only version %d: upgrade the older node", b[0], wireVersion)
	}
	r := reader{rest: b[1:]}
	var messages []Message
	for len(r.rest) > 0 {
		kind := r.byte()
		m := r.message(kind)
		// Extra messages that precede a message carry its newer fields. Those that follow it are left to appendOrMerge.
		since, hasSince := sinceOf(m)
		isUnreached := m == unreached
		if hasSince || isUnreached {
			m = r.message(r.byte())
		}
		if length, ok := leaseOf(m); ok {
			switch next := r.message(r.byte()).(type) {
			case Beat:
				next.Unanswered = length
				m = next
			case Renew:
				next.Lease = length
				m = next
			case Renewed:
				next.Lease = length
				m = next
			default:
				r.bad = true
			}
		}
		if hasSince {
			next, ok := m.(Renewed)
			next.Since = since
			m, r.bad = next, r.bad || !ok
		}
		if isUnreached {
			next, ok := m.(Beat)
			next.Unreached = true
			m, r.bad = next, r.bad || !ok
		}
		if m == nil {
			return nil, fmt.Errorf("lease message of unknown kind %q", kind)
		}
		if r.bad {
			return nil, fmt.Errorf("lease message of kind %q is malformed", kind)
		}
		messages = appendOrMerge(messages, m)
	}
	return messages, nil
}

// message reads the fields of one message; nil when the kind is unknown.
func (r *reader) message(kind byte) Message {
	switch kind {
	case kindBeat, kindStop:
		return Beat{
			Node: r.name(), Incarnation: r.number(), Seq: r.number(), Sent: r.span(), Term: r.number(), Applied: r.number(),
			Record: Record{Policy: r.policy(), GiveUp: r.span(), Restart: r.span()}, Leaving: r.flag(), Stopping: kind == kindStop,
		}
	case kindGrant, kindInterim:
		return Grant{DC: r.name(), Term: r.number(), Node: r.name(), Incarnation: r.number(), Seq: r.number(), Length: r.span(), Interim: kind == kindInterim}
	case kindHello:
		return Hello{DC: r.name(), Term: r.number()}
	case kindRenew:
		return Renew{Leader: r.name(), Term: r.number(), Sent: r.span()}
	case kindRenewed:
		return Renewed{Voter: r.name(), Leader: r.name(), Term: r.number(), Sent: r.span(), Commit: r.number()}
	}
	return nil
}

// lease writes the extra message for a field that was added later, if the field is set.
func (w *writer) lease(length time.Duration) {
	if length > 0 {
		w.message(Renewed{Sent: length})
	}
}

// unreached is the extra message for Beat.Unreached.
var unreached = Renewed{Term: 1}

// rideOutExtra is the extra message for Record.RideOut, and with the zero value for Grant.RidesOut.
func rideOutExtra(r RideOut) Renewed { return Renewed{Term: 2, Sent: r.Span, Commit: r.Quick} }

// diskExtra is the extra message for Renewed.Writable, and with 0 for Beat.Stalled and Renew.Stalled.
func diskExtra(writable time.Duration) Renewed { return Renewed{Term: 3, Sent: writable} }

// withDisk puts the value of a diskExtra into the message before it; false if it does not belong there.
func withDisk(m Message, writable time.Duration) (_ Message, fits bool) {
	switch m := m.(type) {
	case Beat:
		fits = !m.Stalled && writable == 0
		m.Stalled = true
		return m, fits
	case Renew:
		fits = !m.Stalled && writable == 0
		m.Stalled = true
		return m, fits
	case Renewed:
		fits = m.Writable == 0 && writable > 0
		m.Writable = writable
		return m, fits
	}
	return m, false
}

// appendOrMerge appends m to messages. If m is a rideOutExtra or diskExtra for the last message, it merges m into that instead.
func appendOrMerge(messages []Message, m Message) []Message {
	extra, _ := m.(Renewed)
	end := len(messages) - 1
	if end >= 0 && extra == diskExtra(extra.Sent) {
		if merged, ok := withDisk(messages[end], extra.Sent); ok {
			return append(messages[:end], merged)
		}
	}
	rideOut := RideOut{Supported: true, Span: extra.Sent, Quick: extra.Commit}
	if len(messages) == 0 || extra != rideOutExtra(rideOut) {
		return append(messages, m)
	}
	earlier := messages[:len(messages)-1]
	switch last := messages[len(earlier)].(type) {
	case Beat:
		if !last.Record.RideOut.Supported && !last.Stalled {
			last.Record.RideOut = rideOut
			return append(earlier, last)
		}
	case Grant:
		if !last.RidesOut && extra == rideOutExtra(RideOut{}) {
			last.RidesOut = true
			return append(earlier, last)
		}
	}
	return append(messages, m)
}

// leaseOf returns the value in a message written by lease; ok is false for any other message.
func leaseOf(m Message) (length time.Duration, ok bool) {
	r, _ := m.(Renewed)
	return r.Sent, r.Sent > 0 && r == Renewed{Sent: r.Sent}
}

// sinceOf returns the value of Renewed.Since in an extra message; ok is false for any other message.
func sinceOf(m Message) (since time.Duration, ok bool) {
	r, _ := m.(Renewed)
	ok = 0 < r.Commit && r.Commit <= math.MaxInt64 && r == Renewed{Commit: r.Commit}
	return time.Duration(r.Commit), ok
}

type writer []byte

func (w *writer) name(s string) {
	s = s[:min(len(s), maxName)]
	*w = append(append(*w, byte(len(s))), s...)
}
func (w *writer) number(n uint64)      { *w = binary.AppendUvarint(*w, n) }
func (w *writer) span(d time.Duration) { w.number(uint64(max(d, 0))) }

func flag(b bool) byte {
	if b {
		return 1
	}
	return 0
}

// reader reads one field after the other. Once a field is malformed, bad is true.
type reader struct {
	rest []byte
	bad  bool
}

func (r *reader) byte() byte {
	if len(r.rest) == 0 {
		r.bad = true
		return 0
	}
	b := r.rest[0]
	r.rest = r.rest[1:]
	return b
}

func (r *reader) name() string {
	n := int(r.byte())
	if n > len(r.rest) {
		r.bad = true
		return ""
	}
	s := string(r.rest[:n])
	r.rest = r.rest[n:]
	return s
}

func (r *reader) number() uint64 {
	n, used := binary.Uvarint(r.rest)
	if used <= 0 || used > 1 && r.rest[used-1] == 0 { // truncated, too large, or not the shortest form
		r.bad = true
		return 0
	}
	r.rest = r.rest[used:]
	return n
}

func (r *reader) span() time.Duration {
	n := r.number()
	if n > math.MaxInt64 {
		r.bad = true
		return 0
	}
	return time.Duration(n)
}

func (r *reader) policy() Policy {
	p := Policy(r.byte())
	if int(p) >= len(policyNames) {
		r.bad = true
	}
	return p
}

func (r *reader) flag() bool {
	b := r.byte()
	if b > 1 {
		r.bad = true
	}
	return b == 1
}
