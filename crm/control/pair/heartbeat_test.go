package pair

import (
	"bytes"
	"testing"
	"time"

	"systole/crm/consensus/lease"
)

func FuzzDecode(f *testing.F) {
	f.Add(Heartbeat{Stamp: Stamp{7, 1}, State: Waiting, Rank: Rank{Weight: Weight{1, 2}}, Echo: Stamp{4, 5}, EchoDelay: time.Second}.Encode())
	f.Add([]byte("P"))
	f.Add([]byte(plainHeartbeat))
	f.Fuzz(func(t *testing.T, b []byte) {
		p, err := Decode(b)
		if err != nil {
			return
		}
		again, err := Decode(p.Encode())
		if err != nil || again != p || p.State.String() == "" {
			t.Errorf("%+v became %+v, %v", p, again, err)
		}
	})
}

// Other releases read this.
func TestHeartbeatOnTheWire(t *testing.T) {
	p := Heartbeat{Stamp: Stamp{1, 2}, State: Listening, Rank: Rank{Weight{3, 4}, true, false, 12}, Dirty: true, Echo: Stamp{6, 7}, EchoDelay: 8,
		NoTieBreaker: true, DiskHangs: true, Stops: StopFailed, History: History{9, 10, 11, true}}
	n := func(b byte) string { return "\x00\x00\x00\x00\x00\x00\x00" + string(b) }
	head := "P" + n(1) + n(2) + "\x0d" + n(3)[4:] + n(4)[4:] + "\x01" + n(0) + n(6) + n(7) + n(8)
	want := head + "\x0d\x01\x00\x00\x01" + n(9) + n(10) + n(11) + "\x01" + n(12) + "\x01\x00\x02"
	if _, err := Decode([]byte(head)); err == nil {
		t.Error("half a heartbeat is read")
	}
	p.Assessments = Assessments{Reachability: Reachable, PeerFlaps: true}
	want += "\x02\x01"
	if got := p.Encode(); !bytes.Equal(got, []byte(want)) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, err := Decode([]byte(want + "later fields")); got != p || err != nil {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := lease.Decode([]byte(want)); err == nil {
		t.Error("crm/consensus/lease reads a pulse")
	}
}

// zeros fills a small number up to eight bytes.
const zeros = "\x00\x00\x00\x00\x00\x00\x00"

// plainHeartbeat is what the next release may write.
const plainHeartbeat = "p" + zeros + "\x01" + zeros + "\x02" + "\x0d" + // Stamp, State
	"\x00\x00\x00\x03\x00\x00\x00\x04\x01\x00" + zeros + "\x0c" + // Rank
	"\x00\x01\x00\x01\x00" + // from RunsServices to RidingOut
	zeros + "\x09" + zeros + "\x0a" + zeros + "\x0b\x01" + // History
	"\x02" + "\x02\x01" + // Stops, Assessments
	zeros + "\x06" + zeros + "\x07" + zeros + "\x08" // Echo, EchoDelay

func TestPlainHeartbeatIsRead(t *testing.T) {
	want := Heartbeat{
		Stamp: Stamp{1, 2}, State: Listening, Rank: Rank{Weight{3, 4}, true, false, 12}, Dirty: true, DiskHangs: true,
		History: History{9, 10, 11, true}, Stops: StopFailed, Assessments: Assessments{Reachable, true}, Echo: Stamp{6, 7}, EchoDelay: 8,
	}
	for _, datagram := range []string{plainHeartbeat, plainHeartbeat + "later fields", string(want.Encode())} {
		if got, err := Decode([]byte(datagram)); got != want || err != nil {
			t.Errorf("%q is read as %+v, %v", datagram, got, err)
		}
	}
	withHighByte := func(at int) string { return plainHeartbeat[:at] + "\xff" + plainHeartbeat[at+1:] }
	for what, datagram := range map[string]string{
		"a truncated heartbeat": plainHeartbeat[:len(plainHeartbeat)-1],
		"an unknown state":      withHighByte(17),
		"a negative ride-out":   withHighByte(28),
		"a negative delay":      withHighByte(len(plainHeartbeat) - 8),
	} {
		if got, err := Decode([]byte(datagram)); err == nil {
			t.Errorf("%s is read as %+v", what, got)
		}
	}
}

func TestEar(t *testing.T) {
	timing, ms := lease.Default(), time.Millisecond
	const start = time.Hour
	heard := func(e *Detector, at time.Duration, seq uint64, deaf time.Duration) {
		e.Receive(start+at, Heartbeat{Stamp: Stamp{5, seq}, State: Together, Echo: Stamp{9, 1}, EchoDelay: deaf})
	}
	beats := func(e *Detector) {
		for at := 100 * ms; at <= 400*ms; at += 50 * ms {
			e.NoteTraffic(start + at)
		}
	}
	for name, c := range map[string]struct {
		story     func(*Detector)
		at, grace time.Duration
		contact   Contact
	}{
		"just started":            {func(*Detector) {}, 349 * ms, 0, InTouch},
		"never heard":             {func(*Detector) {}, 350 * ms, 0, Silent},
		"heard":                   {func(e *Detector) { heard(e, 300*ms, 2, 30*ms) }, 649 * ms, 0, InTouch},
		"dead":                    {func(e *Detector) { heard(e, 300*ms, 2, 30*ms) }, 650 * ms, 0, Silent},
		"restarting with a grant": {func(e *Detector) { heard(e, 300*ms, 2, 0) }, 30 * time.Second, 30 * time.Second, InTouch},
		"deaf":                    {func(e *Detector) { heard(e, 900*ms, 2, 900*ms) }, 901 * ms, 0, OneWay},
		"a late pulse":            {func(e *Detector) { heard(e, 0, 3, 0); heard(e, 300*ms, 2, 0) }, 350 * ms, 0, Silent},
		"beats without pulses":    {func(e *Detector) { heard(e, 0, 2, 0); beats(e) }, 400 * ms, 0, OneWay},
	} {
		e := NewDetector(timing, 9, start)
		c.story(&e)
		if f := e.ContactState(start+c.at, c.grace, Names{}); f.Contact != c.contact {
			t.Errorf("%s: contact %d, want %d", name, f.Contact, c.contact)
		}
	}
}

func TestEchoMustBeLaterThanAResignation(t *testing.T) {
	e := NewDetector(lease.Default(), 9, 0)
	resigned, after := e.Next(0, Heartbeat{State: Resigned}), e.Next(0, Heartbeat{State: Newcomer})
	for seq, echo := range []Stamp{{8, 100}, resigned.Stamp, after.Stamp} {
		e.Receive(0, Heartbeat{Stamp: Stamp{5, uint64(seq + 1)}, Echo: echo})
		if f := e.ContactState(0, 0, Names{}); f.PeerKnowsWeStay != (echo == after.Stamp) {
			t.Errorf("the echo %v is current: %v", echo, f.PeerKnowsWeStay)
		}
	}
}

// A former peer may become the peer again. It would take heartbeats whose numbers start again for late ones.
func TestNumbersGoOnWhenThePeerChanges(t *testing.T) {
	e := NewDetector(lease.Default(), 9, 0)
	resigned := e.Next(0, Heartbeat{State: Resigned})
	e.Forget(0)
	if next := e.Next(0, Heartbeat{}); !resigned.before(next.Stamp) {
		t.Errorf("the pulse %v follows %v", next.Stamp, resigned.Stamp)
	}
	e.Receive(0, Heartbeat{Stamp: Stamp{5, 1}, Echo: resigned.Stamp})
	if e.ContactState(0, 0, Names{}).PeerKnowsWeStay {
		t.Error("the echo of a resignation is current")
	}
}
