package command

import (
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/lease"
)

func TestRideOutBesideAnEarlierRelease(t *testing.T) {
	promise := lease.Record{Lease: 280 * time.Millisecond, RideOut: lease.RideOut{Supported: true, Span: 6 * time.Second, Quick: 0xbeef}}
	state := cib.New("node_state", attrLease, leaseText(promise), attrRideOut, rideOutText(promise))
	if got := ReadRecord(state).Promise; got != promise || state.Get(attrLease) != "6.28s" {
		t.Errorf("%s is read as %+v", state, got)
	}
	rewritten := state.With(attrLease, "8s")
	if got := ReadRecord(rewritten).Promise; got != (lease.Record{Lease: 8 * time.Second}) {
		t.Errorf("%s is read as %+v", rewritten, got)
	}
}

func FuzzRideOut(f *testing.F) {
	f.Add("6s beef 7s")
	f.Add("9s 0 7s")
	f.Fuzz(func(t *testing.T, text string) {
		p := withRideOut(lease.Record{Lease: 7 * time.Second}, text)
		if p.Lease < 0 || p.Lease+p.RideOut.Span != 7*time.Second {
			t.Errorf("%q changes the wait: %+v", text, p)
		}
	})
}
