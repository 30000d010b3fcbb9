package pair

import (
	"testing"

	"systole/crm/consensus/lease"
)

// A peer that invites becomes DC only after this machine is no longer dirty.
func TestNewcomerHoldsUntilItCanHaveALease(t *testing.T) {
	timing, o := lease.Default(), atRest(eitherName[0])
	o.VoteRole, o.PeerHeartbeat.State = Nonvoter, Inviting
	o.Armed, o.Leased = false, false
	o.Settings.Takeover = Addresses
	m, _ := Start(timing, Nonvoter, false)
	m.Step(0, o)
	o.Dirty = true
	m.Step(0, o)
	o.Dirty = false
	if d := m.Step(3*timing.Beat, o).Actions; !d.IgnoreQuorum || d.HeldLease != Addresses {
		t.Errorf("it gives up before a DC can answer: %+v", d)
	}
	if d := m.Step(timing.NodeLease-3*timing.Beat, o).Actions; d.IgnoreQuorum || d.HeldLease != Nothing {
		t.Errorf("it holds for longer than a lease: %+v", d)
	}
}
