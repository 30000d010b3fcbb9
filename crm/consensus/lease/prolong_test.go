package lease

import (
	"testing"
	"time"
)

func TestProlongedLeaseIsWaitedFor(t *testing.T) {
	d := newDCTest(t, "")
	d.beat(hour, 7, stopping)
	d.Tick(hour)
	gap := hour + d.timing.DetectWithin*3/4
	for now := hour; now < gap+Stretch(d.timing.NodeLease); now += time.Millisecond {
		if now <= gap {
			d.Prolonged(now, "n")
		}
		if output := d.kinds(now); output != nil {
			t.Fatalf("%v after the gap, the node is %v", now-gap, output)
		}
	}
	if output := d.kinds(gap + d.timing.DetectWithin + time.Millisecond); len(output) == 0 {
		t.Error("the node is never missed")
	}
}

func TestProlongingConfirmsAndBeginsNothing(t *testing.T) {
	timing := derive(proportionalUpTo)
	n := NewNodeLease(timing, "n", 1, stopping)
	if n.Granted(hour, Prolong(n.Beat(hour, 0), timing)) || n.End() != 0 {
		t.Fatal("a lease has begun without a DC")
	}
	n.Granted(hour, Grant{DC: "x", Term: 7, Node: "n", Incarnation: 1, Seq: n.Beat(hour, 0).Seq, Length: timing.NodeLease})
	n.Promise(Record{Policy: PolicyIgnore})
	later := hour + timing.DetectWithin*3/4
	if !n.Granted(later, Prolong(n.Beat(later, 0), derive(10*proportionalUpTo))) || n.End() != later+timing.NodeLease {
		t.Errorf("the lease ends after %v, want the usual %v", n.End()-later, timing.NodeLease)
	}
	if dc, _ := n.DC(); dc != "x" || n.Policy() != PolicyStop || n.Beat(later, 0).Unanswered == 0 {
		t.Errorf("it was taken for a grant: DC %q, policy %v", dc, n.Policy())
	}
}
