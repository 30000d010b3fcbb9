package lease

import (
	"errors"
	"testing"
	"time"
)

func testNode() *NodeLease {
	return NewNodeLease(derive(proportionalUpTo), "n", 5, Record{Policy: PolicyStop})
}

// answer grants a beat.
func answer(b Beat, term uint64) Grant {
	return Grant{DC: "x", Term: term, Node: b.Node, Incarnation: b.Incarnation, Seq: b.Seq, Length: max(derive(proportionalUpTo).NodeLease, b.Record.Restart)}
}

func TestNodeLeaseCountsFromTheSending(t *testing.T) {
	n := testNode()
	if n.Remaining(hour) != 0 || !errors.Is(n.Order(hour, 7, 1), ErrNoLease) {
		t.Error("a lease before any grant")
	}
	b := n.Beat(hour, 1)
	if !n.Granted(hour+100*ms, answer(b, 7)) {
		t.Fatal("the grant was not taken")
	}
	if want := hour + derive(proportionalUpTo).NodeLease; n.End() != want {
		t.Errorf("end %v, want %v", n.End(), want)
	}
	if n.Granted(hour+110*ms, answer(b, 7)) {
		t.Error("a repeated grant renews")
	}
	if err := n.Order(hour+100*ms, 7, 1); err != nil {
		t.Error(err)
	}
	if err := n.Order(hour+derive(proportionalUpTo).NodeLease, 7, 1); !errors.Is(err, ErrNoLease) {
		t.Errorf("an order after the end: %v", err)
	}
}

func TestNodeLeaseRefusesWhatIsNotItsOwn(t *testing.T) {
	n := testNode()
	b := n.Beat(hour, 1)
	for name, change := range map[string]func(*Grant){
		"another node":        func(g *Grant) { g.Node = "m" },
		"another incarnation": func(g *Grant) { g.Incarnation = 4 },
		"an unknown beat":     func(g *Grant) { g.Seq = 99 },
	} {
		g := answer(b, 7)
		change(&g)
		if n.Granted(hour, g) || n.End() != 0 {
			t.Errorf("a grant for %s was taken", name)
		}
	}
	n.Hello(hour, Hello{DC: "y", Term: 9})
	if n.Granted(hour, answer(b, 8)) {
		t.Error("a grant of an older term was taken")
	}
	if err := n.Order(hour, 8, 1); !errors.As(err, new(OldTermError)) {
		t.Errorf("an order of an older term: %v", err)
	}
	if n.Hello(hour, Hello{DC: "x", Term: 8}) {
		t.Error("an older DC's hello was acknowledged")
	}
	if b := n.Beat(hour, 1); b.Term != 9 {
		t.Errorf("the beat acknowledges %d, want 9", b.Term)
	}
}

// A policy that proves binds when promised; another one when granted.
func TestNodeLeasePolicy(t *testing.T) {
	n := NewNodeLease(derive(proportionalUpTo), "n", 5, Record{Policy: PolicyFreeze})
	if n.Policy() != PolicyStop {
		t.Errorf("a new run acts on %v, want stop: the DC may rely on what the last one promised", n.Policy())
	}
	n.Granted(hour, answer(n.Beat(hour, 1), 7))
	if n.Policy() != PolicyFreeze {
		t.Errorf("granted freeze, acts on %v", n.Policy())
	}
	n.Promise(Record{Policy: PolicySuicide})
	if n.Policy() != PolicySuicide {
		t.Errorf("promised suicide, acts on %v", n.Policy())
	}
	strict := n.Beat(hour, 1)
	n.Promise(Record{Policy: PolicyFreeze})
	n.Granted(hour, answer(strict, 7))
	if n.Policy() != PolicySuicide {
		t.Errorf("freeze is not granted yet, acts on %v", n.Policy())
	}
	n.Granted(hour, answer(n.Beat(hour, 1), 7))
	if n.Policy() != PolicyFreeze {
		t.Errorf("granted freeze, acts on %v", n.Policy())
	}
}

// A restart grant lasts until a beat no longer asks for it, not longer.
func TestNodeLeaseRestart(t *testing.T) {
	n := testNode()
	n.Granted(hour, answer(n.Beat(hour, 1), 7))
	n.Promise(Record{Policy: PolicyStop, Restart: time.Minute})
	n.Granted(hour, answer(n.Beat(hour, 1), 7))
	if n.End() != hour+time.Minute {
		t.Errorf("end %v, want a minute after the beat", n.End())
	}
	next := NewNodeLease(derive(proportionalUpTo), "n", 6, Record{Policy: PolicyStop})
	next.Adopt(n.End(), n.Usual(), n.Policy())
	if next.Remaining(hour+10*time.Second) != 50*time.Second {
		t.Error("the adopted lease does not hold")
	}
	next.Beat(hour+10*time.Second, 1)
	if want := hour + 10*time.Second + derive(proportionalUpTo).NodeLease; next.End() != want {
		t.Errorf("after a beat without the wish the lease ends %v, want %v", next.End(), want)
	}
}

// A restart grant comes after the node has withdrawn its request. The DC may rely on N since it
// has received the beat without the request.
func TestLateGrantOfAWithdrawnRestart(t *testing.T) {
	timing := derive(proportionalUpTo)
	n := NewNodeLease(timing, "n", 5, Record{Policy: PolicyStop, Restart: time.Minute})
	asked := n.Beat(hour, 1)
	n.Promise(Record{Policy: PolicyStop})
	n.Beat(hour+50*ms, 1)
	n.Promise(Record{Policy: PolicyStop, Restart: time.Minute}) // once more: the DC does not know yet
	n.Beat(hour+55*ms, 1)
	n.Granted(hour+60*ms, answer(asked, 7))
	if n.End() > hour+50*ms+timing.NodeLease {
		t.Errorf("the lease ends %v after the beat that asks for %v", n.End()-hour-50*ms, timing.NodeLease)
	}
}

// The DC has a shorter detect-within than the node, and counts on its own N: for how long an order may be
// late, and for what is left of a restart grant once the node no longer asks for it.
func TestNodeLeaseUnderAFasterDC(t *testing.T) {
	slow := derive(2 * time.Second)
	n := NewNodeLease(slow, "n", 5, promising(0))
	first := n.Beat(hour, 1)
	n.Granted(hour, answer(first, 7))
	n.Granted(hour+350*ms, answer(n.Beat(hour+350*ms, 1), 7))
	if err := n.Order(hour+450*ms, 7, first.Seq); !errors.Is(err, ErrStale) {
		t.Errorf("an order that relies on a beat of 450 ms ago: %v", err)
	}
	n.Promise(promising(time.Minute))
	n.Granted(hour+time.Second, answer(n.Beat(hour+time.Second, 1), 7))
	next := NewNodeLease(slow, "n", 6, promising(0))
	next.Adopt(n.End(), n.Usual(), n.Policy())
	next.Beat(hour+10*time.Second, 1)
	if left := next.Remaining(hour + 10*time.Second); left != derive(proportionalUpTo).NodeLease {
		t.Errorf("the next run has %v left of the restart grant, want %v", left, derive(proportionalUpTo).NodeLease)
	}

	// Without an ordinary grant nobody knows what the DC counts on.
	n = NewNodeLease(slow, "n", 7, promising(time.Minute))
	n.Granted(hour, answer(n.Beat(hour, 1), 7))
	n.Promise(promising(0))
	n.Beat(hour+time.Second, 1)
	if left, least := n.Remaining(hour+time.Second), derive(MinDetectWithin).NodeLease; left != least {
		t.Errorf("%v are left of the restart grant, want %v", left, least)
	}
}

func promising(restart time.Duration) Record { return Record{Policy: PolicyStop, Restart: restart} }

// A node whose DC has a shorter detect-within beats as often as that DC needs it.
func TestNodeBeatsAtThePaceOfItsDC(t *testing.T) {
	slow := derive(10 * time.Second)
	n := NewNodeLease(slow, "n", 5, Record{Policy: PolicyStop})
	if n.Pace() != slow.Beat {
		t.Errorf("beats every %v, want %v", n.Pace(), slow.Beat)
	}
	n.Granted(hour, answer(n.Beat(hour, 1), 7))
	if n.Pace() != derive(proportionalUpTo).Beat || n.End() != hour+derive(proportionalUpTo).NodeLease {
		t.Errorf("beats every %v with a lease until %v", n.Pace(), n.End())
	}
}

func TestNodeLeaseOfTheDC(t *testing.T) {
	n := testNode()
	n.Granted(hour, answer(n.Beat(hour, 1), 7))
	sent := hour - 190*ms
	n.Lead(8, sent+derive(proportionalUpTo).DCLease)
	if n.End() != sent+derive(proportionalUpTo).DCLease {
		t.Errorf("a DC's services end %v, before N is on record for it; want them to end with the DC lease", n.End())
	}
	if n.Granted(hour, answer(n.Beat(hour, 1), 8)) {
		t.Error("the DC takes a node lease")
	}
	if n.End() != sent+derive(proportionalUpTo).NodeLease {
		t.Errorf("a DC's services end %v, want N after the sending its lease counts", n.End())
	}
	n.Follow()
	if n.End() != sent+derive(proportionalUpTo).NodeLease {
		t.Errorf("after leading the lease ends %v, want as before", n.End())
	}
	n.Follow()
	n.Granted(hour+60*ms, answer(n.Beat(hour+60*ms, 1), 9))
	if n.End() != hour+60*ms+derive(proportionalUpTo).NodeLease {
		t.Error("a follower again, and no lease from the new DC")
	}
}

// An order lasts as long as the lease of the beat it relies on, whatever leases came since.
func TestOrderEndsWithItsBeat(t *testing.T) {
	n := testNode()
	first := n.Beat(hour, 1)
	n.Granted(hour, answer(first, 7))
	n.Granted(hour+300*ms, answer(n.Beat(hour+300*ms, 1), 7))
	for _, c := range []struct {
		at   time.Duration
		beat uint64
		want error
	}{
		{300 * ms, first.Seq, nil},
		{399 * ms, first.Seq, nil},
		{400 * ms, first.Seq, ErrStale},
		{400 * ms, first.Seq + 1, nil},
		{400 * ms, first.Seq + 2, ErrStale}, // a beat that was never sent
		{400 * ms, first.Seq + maxSentBeats, ErrStale},
		{400 * ms, 0, ErrStale}, // only a DC orders itself
	} {
		if err := n.Order(hour+c.at, 7, c.beat); !errors.Is(err, c.want) {
			t.Errorf("at %v, relying on beat %d: %v, want %v", c.at, c.beat, err, c.want)
		}
	}
	n.Lead(8, hour+time.Second)
	if err := n.Order(hour+400*ms, 8, 0); err != nil {
		t.Errorf("the DC's order to itself: %v", err)
	}
}
