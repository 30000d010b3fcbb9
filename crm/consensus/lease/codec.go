package lease

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"
)

// This file turns the messages of message.go into datagrams and back.
//
// A datagram has one byte for the version, then the messages one after the other. A message has one byte for its kind,
// then its fields in the order of the struct. Numbers are varints, durations are nanoseconds, and a name begins with
// its length in one byte. Whoever changes the meaning of a field must raise the version: a node ignores datagrams of a
// version that it does not know.
//
// In version 2, which this release writes, fields that were added later cannot be appended, because release 1.5.0
// rejects unknown kinds and extra bytes. So each newer field that is set travels beside its message in a Renewed without
// names, which is called an extra:
//
//	position  extra                                         carries
//	before    Renewed{Term: 1}                              Beat.Unreached
//	before    Renewed{Commit: since}                        Renewed.Since
//	before    Renewed{Sent: duration}                       Beat.Unanswered, Renew.Lease, Renewed.Lease
//	after     Renewed{Term: 2, Sent: span, Commit: quick}   Beat.Record.RideOut; with zeros, Grant.KnowsRideOut
//	after     Renewed{Term: 3, Sent: writable}              Renewed.Writable; with zero, Beat.Stalled, Renew.Stalled
//
// Several extras of one message are in the order of this table. For example, Beat{Unreached: true, Stalled: true} is
// written as three messages: Renewed{Term: 1}, the beat, and Renewed{Term: 3}.
//
// Version 3 is the plain form, which has no extras. This release only reads it; see codecplain.go.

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

// maxName is the longest node name in a message; host names have at most 255 bytes. So
// a message has at most 600 bytes, and two of them always fit into transport.MaxDatagram.
const maxName = 255

// These make the extras of the table above. In an extra, Term is only a tag.
func unreachedExtra() Renewed                  { return Renewed{Term: 1} }
func sinceExtra(since time.Duration) Renewed   { return Renewed{Commit: uint64(since)} }
func durationExtra(d time.Duration) Renewed    { return Renewed{Sent: d} }
func rideOutExtra(r RideOut) Renewed           { return Renewed{Term: 2, Sent: r.Span, Commit: r.Quick} }
func diskExtra(writable time.Duration) Renewed { return Renewed{Term: 3, Sent: writable} }

// Encode writes messages into one datagram. Names longer than 255 bytes are cut: no node of a cluster can have one.
func Encode(messages ...Message) []byte {
	w := make(writer, 0, 160) // enough for usual names
	w.byte(wireVersion)
	for _, m := range messages {
		switch m := m.(type) {
		case Beat:
			w.beat(m)
		case Grant:
			w.grant(m)
		case Hello:
			w.hello(m)
		case Renew:
			w.renew(m)
		case Renewed:
			w.renewed(m)
		}
	}
	return w
}

// writer is a datagram that is being built.
type writer []byte

func (w *writer) beat(m Beat) {
	if m.Unreached {
		w.renewed(unreachedExtra())
	}
	if m.Unanswered > 0 {
		w.renewed(durationExtra(m.Unanswered))
	}
	if m.Stopping {
		w.byte(kindStop)
	} else {
		w.byte(kindBeat)
	}
	w.name(m.Node)
	w.number(m.Incarnation)
	w.number(m.Seq)
	w.duration(m.Sent)
	w.number(m.Term)
	w.number(m.Applied)
	w.byte(byte(m.Record.Policy))
	w.duration(m.Record.GiveUp)
	w.duration(m.Record.Restart)
	w.flag(m.Leaving)
	if m.Record.RideOut.Supported {
		w.renewed(rideOutExtra(m.Record.RideOut))
	}
	if m.Stalled {
		w.renewed(diskExtra(0))
	}
}

func (w *writer) grant(m Grant) {
	if m.Interim {
		w.byte(kindInterim)
	} else {
		w.byte(kindGrant)
	}
	w.name(m.DC)
	w.number(m.Term)
	w.name(m.Node)
	w.number(m.Incarnation)
	w.number(m.Seq)
	w.duration(m.Length)
	if m.KnowsRideOut {
		w.renewed(rideOutExtra(RideOut{}))
	}
}

func (w *writer) hello(m Hello) {
	w.byte(kindHello)
	w.name(m.DC)
	w.number(m.Term)
}

func (w *writer) renew(m Renew) {
	if m.Lease > 0 {
		w.renewed(durationExtra(m.Lease))
	}
	w.byte(kindRenew)
	w.name(m.Leader)
	w.number(m.Term)
	w.duration(m.Sent)
	if m.Stalled {
		w.renewed(diskExtra(0))
	}
}

// renewed writes a Renewed, or an extra. An extra sets none of the newer fields, so the recursion ends there.
func (w *writer) renewed(m Renewed) {
	if m.Since > 0 {
		w.renewed(sinceExtra(m.Since))
	}
	if m.Lease > 0 {
		w.renewed(durationExtra(m.Lease))
	}
	w.byte(kindRenewed)
	w.name(m.Voter)
	w.name(m.Leader)
	w.number(m.Term)
	w.duration(m.Sent)
	w.number(m.Commit)
	if m.Writable > 0 {
		w.renewed(diskExtra(m.Writable))
	}
}

func (w *writer) byte(b byte)              { *w = append(*w, b) }
func (w *writer) number(n uint64)          { *w = binary.AppendUvarint(*w, n) }
func (w *writer) duration(d time.Duration) { w.number(uint64(max(d, 0))) }

func (w *writer) name(s string) {
	s = s[:min(len(s), maxName)]
	w.byte(byte(len(s)))
	*w = append(*w, s...)
}

func (w *writer) flag(set bool) {
	if set {
		w.byte(1)
	} else {
		w.byte(0)
	}
}

// Decode reads what Encode wrote, or the plain form. An unknown version or kind, a truncated message and extra bytes
// are errors.
func Decode(datagram []byte) ([]Message, error) {
	if len(datagram) < 2 {
		return nil, fmt.Errorf("lease message of %d bytes is too short", len(datagram))
	}
	if datagram[0] == plainVersion {
		return decodePlain(datagram[1:])
	}
	if datagram[0] != wireVersion {
		return nil, fmt.Errorf("lease message has version %d, but this node understands only versions %d and %d: "+
			"upgrade the older node", datagram[0], wireVersion, plainVersion)
	}
	r := reader{rest: datagram[1:]}
	var messages []Message
	for len(r.rest) > 0 {
		kind := r.rest[0]
		m := r.messageWithLeadingExtras()
		if m == nil {
			return nil, fmt.Errorf("lease message of unknown kind %q", kind)
		}
		if r.malformed {
			return nil, fmt.Errorf("lease message of kind %q is malformed", kind)
		}
		if last := len(messages) - 1; last >= 0 {
			if merged, fits := withTrailingExtra(messages[last], m); fits {
				messages[last] = merged
				continue
			}
		}
		messages = append(messages, m)
	}
	return messages, nil
}

// reader reads one field after the other. After an error it sets malformed, and goes on.
type reader struct {
	rest      []byte
	malformed bool
}

// messageWithLeadingExtras reads a message with the extras that come before it; nil if its kind is unknown.
func (r *reader) messageWithLeadingExtras() Message {
	first := r.message()
	extra, _ := first.(Renewed) // zero for another kind, and zero is no extra
	since := time.Duration(extra.Commit)
	// To recognise an extra, build it again from the value that it would carry, and compare.
	switch {
	case extra == unreachedExtra():
		beat, isBeat := r.resolveDurationExtra(r.message()).(Beat)
		r.require(isBeat)
		beat.Unreached = true
		return beat
	case since > 0 && extra == sinceExtra(since):
		renewed, isRenewed := r.resolveDurationExtra(r.message()).(Renewed)
		r.require(isRenewed)
		renewed.Since = since
		return renewed
	}
	return r.resolveDurationExtra(first)
}

// resolveDurationExtra returns m, unless m is a durationExtra. Then it reads the next message, and returns that with
// the duration filled in.
func (r *reader) resolveDurationExtra(m Message) Message {
	extra, _ := m.(Renewed)
	isDurationExtra := extra.Sent > 0 && extra == durationExtra(extra.Sent)
	if !isDurationExtra {
		return m
	}
	switch next := r.message().(type) {
	case Beat:
		next.Unanswered = extra.Sent
		return next
	case Renew:
		next.Lease = extra.Sent
		return next
	case Renewed:
		next.Lease = extra.Sent
		return next
	}
	r.malformed = true
	return m
}

// withTrailingExtra merges next into m, if next is an extra that belongs to m. It fits only where Encode would have
// written it: once, and in the right order.
func withTrailingExtra(m, next Message) (merged Message, fits bool) {
	extra, _ := next.(Renewed)
	if extra == diskExtra(extra.Sent) {
		return withDiskExtra(m, extra.Sent)
	}
	if rideOut := (RideOut{Supported: true, Span: extra.Sent, Quick: extra.Commit}); extra == rideOutExtra(rideOut) {
		return withRideOutExtra(m, rideOut)
	}
	return m, false
}

// withDiskExtra is withTrailingExtra for a diskExtra, which means Stalled or Writable depending on the message.
func withDiskExtra(m Message, writable time.Duration) (merged Message, fits bool) {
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

// withRideOutExtra is withTrailingExtra for a rideOutExtra. After a Grant it is only a flag, so its values must be 0.
func withRideOutExtra(m Message, rideOut RideOut) (merged Message, fits bool) {
	switch m := m.(type) {
	case Beat:
		fits = !m.Record.RideOut.Supported && !m.Stalled // the extra for Stalled would come after this one
		m.Record.RideOut = rideOut
		return m, fits
	case Grant:
		fits = !m.KnowsRideOut && rideOut.Span == 0 && rideOut.Quick == 0
		m.KnowsRideOut = true
		return m, fits
	}
	return m, false
}

// message reads one message without its extras; nil if its kind is unknown. Go evaluates the calls in each literal from
// left to right, which is the order in the datagram.
func (r *reader) message() Message {
	switch kind := r.byte(); kind {
	case kindBeat, kindStop:
		return Beat{
			Node: r.name(), Incarnation: r.number(), Seq: r.number(), Sent: r.duration(),
			Term: r.number(), Applied: r.number(),
			Record:  Record{Policy: r.policy(), GiveUp: r.duration(), Restart: r.duration()},
			Leaving: r.flag(), Stopping: kind == kindStop,
		}
	case kindGrant, kindInterim:
		return Grant{
			DC: r.name(), Term: r.number(), Node: r.name(), Incarnation: r.number(), Seq: r.number(),
			Length: r.duration(), Interim: kind == kindInterim,
		}
	case kindHello:
		return Hello{DC: r.name(), Term: r.number()}
	case kindRenew:
		return Renew{Leader: r.name(), Term: r.number(), Sent: r.duration()}
	case kindRenewed:
		return Renewed{Voter: r.name(), Leader: r.name(), Term: r.number(), Sent: r.duration(), Commit: r.number()}
	}
	return nil
}

// require marks the datagram as malformed unless ok is true.
func (r *reader) require(ok bool) {
	if !ok {
		r.malformed = true
	}
}

func (r *reader) byte() byte {
	if len(r.rest) == 0 {
		r.malformed = true
		return 0
	}
	b := r.rest[0]
	r.rest = r.rest[1:]
	return b
}

func (r *reader) name() string {
	length := int(r.byte())
	if length > len(r.rest) {
		r.malformed = true
		return ""
	}
	s := string(r.rest[:length])
	r.rest = r.rest[length:]
	return s
}

func (r *reader) number() uint64 {
	n, used := binary.Uvarint(r.rest)
	truncatedOrTooLarge := used <= 0
	padded := used > 1 && r.rest[used-1] == 0 // not the shortest form
	if truncatedOrTooLarge || padded {
		r.malformed = true
		return 0
	}
	r.rest = r.rest[used:]
	return n
}

func (r *reader) duration() time.Duration {
	n := r.number()
	if n > math.MaxInt64 {
		r.malformed = true
		return 0
	}
	return time.Duration(n)
}

func (r *reader) policy() Policy {
	p := Policy(r.byte())
	r.require(int(p) < len(policyNames))
	return p
}

func (r *reader) flag() bool {
	b := r.byte()
	r.require(b <= 1)
	return b == 1
}
