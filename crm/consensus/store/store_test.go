package store

import (
	"testing"
	"testing/synctest"
	"time"

	"systole/integration/sim/fabric"
)

func TestThreeNodesFormACluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3)
		dc := c.dc()
		dc.must(set("x", "1"))
		c.settle()
		for _, n := range c.running() {
			if got := value(n.Snapshot().CIB, "x"); got != "1" {
				t.Errorf("%s has x=%q, want 1", n.name, got)
			}
		}
		c.sameCIB()
		if got := len(dc.Servers()); got != 3 {
			t.Errorf("%d servers, want 3", got)
		}
	})
}

// Candidates hear of each other only when both have asked. One goes on all the same, and
// there is a new DC after one election; without the rule in yield.go there would be two.
// The delays are not multiples of 5 ms, so that no message arrives at the very instant of a timer.
func TestSlowCandidates(t *testing.T) {
	elections := func(voters int, delay time.Duration) (count uint64) {
		synctest.Test(t, func(t *testing.T) {
			c := grow(t, voters)
			time.Sleep(5 * time.Second)
			c.net.SetFaults(fabric.Faults{Delay: delay})
			c.settle()
			old := c.dc()
			term := old.DC().Term
			old.crash()
			count = c.dc().DC().Term - term
		})
		return count
	}
	for _, voters := range []int{3, 4, 5} {
		for _, delay := range []time.Duration{6 * time.Millisecond, 11 * time.Millisecond, 16 * time.Millisecond, 21 * time.Millisecond, 26 * time.Millisecond} {
			if n := elections(voters, delay); n != 1 {
				t.Errorf("%d voters, messages take %v: a new DC after %d elections", voters, delay, n)
			}
		}
	}
}

func TestFailover(t *testing.T) {
	for _, n := range []int{3, 5} {
		if took, limit := slowest(t, n); took > limit {
			t.Errorf("%d voters: a new DC after %v, want at most %v", n, took, limit)
		}
	}
}

// slowest crashes the DC five times and returns the longest time to a new one, and the most it may be.
func slowest(t *testing.T, voters int) (most, limit time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, voters)
		time.Sleep(5 * time.Second)
		for range 5 {
			old := c.dc()
			old.must(set("x", old.name))
			old.crash()
			died := time.Now()
			dc := c.dc()
			most = max(most, time.Since(died))
			if got := value(dc.Snapshot().CIB, "x"); got != old.name {
				t.Errorf("the acknowledged x=%s is lost: %q", old.name, got)
			}
			old.reboot()
			time.Sleep(2 * time.Second)
			c.settle()
			c.sameCIB()
		}
	})
	// HB + one slot for each voter and one more; see lease.Check I7.
	return most, 400*time.Millisecond + time.Duration(voters+1)*20*time.Millisecond + 50*time.Millisecond
}
