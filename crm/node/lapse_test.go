package node

import (
	"testing"
	"testing/synctest"
	"time"
)

// The DC loses its lease for a moment and is back in the same term, before anybody else was
// elected. A node that it granted a lease just before is cut off meanwhile: that lease still
// runs, and what it covers starts nowhere else before its end.
func TestLapsedDCCountsItsOwnGrants(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...)
		n := c.holder("r1")
		dc := c.dc()
		term := dc.Store().DC().Term
		var third *testNode
		for _, other := range c.nodes {
			if other != dc && other != n {
				third = other
			}
		}
		time.Sleep(5 * time.Second)
		c.net.Isolate(n.addr())
		c.net.Partition([]string{dc.addr()}, []string{third.addr()})
		c.until("the DC lease ends", func() bool { return !dc.Store().DC().Active })
		c.net.Heal(dc.addr(), third.addr())
		c.net.Heal(third.addr(), dc.addr())
		took := c.until("the DC is back", func() bool { return dc.Store().DC().Active })
		if dc.Store().DC().Term != term || took > halfSecond().NodeLease/4 {
			t.Fatalf("the DC is back after %v in term %d, not at once in term %d: nothing is tested", took, dc.Store().DC().Term, term)
		}
		c.until("r1 runs elsewhere", func() bool { on := c.world.where("r1"); return len(on) > 0 && on[0] != n.name || len(on) > 1 })
		if len(c.world.twice) > 0 {
			t.Errorf("active twice at %v", c.world.twice)
		}
	})
}
