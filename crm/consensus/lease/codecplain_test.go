package lease

import (
	"slices"
	"testing"
)

// plainMessages has each kind in the plain form, without the length, and with a different value in every field.
var plainMessages = []struct {
	body string
	want Message
}{
	{"b\x01a\x02\x03\x04\x05\x06\x01\x07\x08\x00" + "\x09\x01\x00\x01\x0a\x0b", Beat{
		Node: "a", Incarnation: 2, Seq: 3, Sent: 4, Term: 5, Applied: 6, Unanswered: 9, Unreached: true,
		Record: Record{Policy: 1, GiveUp: 7, Restart: 8, RideOut: RideOut{Supported: true, Span: 10, Quick: 11}},
	}},
	{"s\x01a\x00\x00\x00\x00\x00\x00\x00\x00\x01" + "\x00\x00\x01\x00", Beat{Node: "a", Leaving: true, Stopping: true, Stalled: true}},
	{"g\x01b\x02\x01a\x03\x04\x05", Grant{DC: "b", Term: 2, Node: "a", Incarnation: 3, Seq: 4, Length: 5}},
	{"i\x01b\x02\x01a\x03\x04\x05", Grant{DC: "b", Term: 2, Node: "a", Incarnation: 3, Seq: 4, Length: 5, Interim: true}},
	{"h\x01b\x02", Hello{DC: "b", Term: 2}},
	{"r\x01b\x02\x03" + "\x04\x01", Renew{Leader: "b", Term: 2, Sent: 3, Lease: 4, Stalled: true}},
	{"R\x01a\x01b\x02\x03\x04" + "\x05\x06\x07", Renewed{Voter: "a", Leader: "b", Term: 2, Sent: 3, Commit: 4, Lease: 5, Since: 6, Writable: 7}},
}

func plainDatagram(bodies ...string) []byte {
	w := writer{plainVersion}
	for _, body := range bodies {
		w.number(uint64(len(body)))
		w = append(w, body...)
	}
	return w
}

func TestPlainFormIsRead(t *testing.T) {
	for _, m := range plainMessages {
		for _, datagram := range [][]byte{plainDatagram(m.body+"later fields", m.body), Encode(m.want, m.want)} {
			if got, err := Decode(datagram); err != nil || !slices.Equal(got, []Message{m.want, m.want}) {
				t.Errorf("%q is read as %+v, %v; want twice %+v", datagram, got, err, m.want)
			}
		}
	}
}

func TestDamagedPlainFormIsRefused(t *testing.T) {
	damaged := [][]byte{plainDatagram("?\x01b\x02"), plainDatagram("r\x01b\x02\x03\x04\x02")} // no such kind, no such flag
	for _, m := range plainMessages {
		whole := plainDatagram(m.body)
		for i := range len(m.body) {
			damaged = append(damaged, whole[:2+i], plainDatagram(m.body[:i], m.body))
		}
	}
	for _, datagram := range damaged {
		if got, err := Decode(datagram); err == nil {
			t.Errorf("%q is read as %+v", datagram, got)
		}
	}
}
