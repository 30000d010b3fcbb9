package store

import (
	"testing"
	"testing/synctest"
	"time"
)

// The others would give way to a candidate that cannot write its term.
func TestStalledVoterIsNoCandidate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := grow(t, 1).dc()
		n.TolerateStalls(true)
		time.Sleep(time.Second)
		before := n.gate.mayCampaign()
		n.memory.Hang(true)
		defer n.memory.Hang(false)
		go n.Propose(t.Context(), set("x", "1"))
		time.Sleep(time.Second)
		if during := n.gate.mayCampaign(); !before || during {
			t.Errorf("may be a candidate: %v before the stall, %v during it", before, during)
		}
	})
}
