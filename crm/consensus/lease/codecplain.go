package lease

import "fmt"

// This file reads the plain form of a datagram, so that the next release can write it (crm/service/previous/DESIGN.md).
//
// After the version, each message begins with its length as a varint. Its kind and its fields follow as in codec.go,
// and then the fields that version 2 has in extras. Whatever a later release appends to a message is ignored.

const plainVersion byte = 3

// decodePlain reads the messages that follow the version.
func decodePlain(rest []byte) (messages []Message, _ error) {
	r := reader{rest: rest}
	for len(r.rest) > 0 {
		length := r.number()
		if r.malformed || length > uint64(len(r.rest)) {
			return nil, fmt.Errorf("lease message %d is truncated", len(messages)+1)
		}
		body := reader{rest: r.rest[:length]}
		r.rest = r.rest[length:]
		m := body.withLaterFields(body.message())
		if m == nil || body.malformed {
			return nil, fmt.Errorf("lease message %d is malformed, or of an unknown kind", len(messages)+1)
		}
		messages = append(messages, m)
	}
	return messages, nil
}

// withLaterFields reads the fields of m that version 2 has in extras.
func (r *reader) withLaterFields(m Message) Message {
	switch m := m.(type) {
	case Beat:
		m.Unanswered, m.Unreached, m.Stalled = r.duration(), r.flag(), r.flag()
		if isSupported := r.flag(); isSupported {
			m.Record.RideOut = RideOut{Supported: true, Span: r.duration(), Quick: r.number()}
		}
		return m
	case Renew:
		m.Lease, m.Stalled = r.duration(), r.flag()
		return m
	case Renewed:
		m.Lease, m.Since, m.Writable = r.duration(), r.duration(), r.duration()
		return m
	}
	return m
}
