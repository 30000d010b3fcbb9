package lease

import (
	"errors"
	"testing"
)

// The clock stands still here, as in a paused guest. Meanwhile the DC has given up the first order, and has sent a probe.
func TestOvertakenOrderIsStale(t *testing.T) {
	n := NewNodeLease(Default(), "n", 1, stopping)
	before := n.Beat(hour, 1)
	after := n.Beat(hour, 1)
	n.Granted(hour, Grant{DC: "x", Term: 7, Node: "n", Incarnation: 1, Seq: after.Seq, Length: Default().NodeLease})
	if err := n.Order(hour, 7, after.Seq); err != nil {
		t.Fatal(err)
	}
	if err := n.Order(hour, 7, before.Seq); !errors.Is(err, ErrStale) {
		t.Errorf("the older order gets %v, want %v", err, ErrStale)
	}
}
