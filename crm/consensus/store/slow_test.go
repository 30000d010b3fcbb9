package store

import (
	"testing"
	"testing/synctest"
	"time"
)

// A snapshot reaches a node that takes long to store and read it: time for that grows with its size,
// and a leader that gave up would send the same one again for ever.
func TestSnapshotToASlowNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 2)
		dc := c.dc()
		short := dc.raft.ReloadableConfig()
		short.TrailingLogs = 1
		if err := dc.raft.ReloadConfig(short); err != nil {
			t.Fatal(err)
		}
		for range 9 {
			dc.must(set("x", "1"))
		}
		if err := dc.raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		dc.must(set("x", "2"))
		late := c.add("z")
		late.memory.snaps.slow = 3 * time.Second
		late.start(nil)
		if err := dc.AddNonvoter(t.Context(), late.ID(), late.addr()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(8 * time.Second)
		if got := value(late.Snapshot().CIB, "x"); got != "2" {
			t.Errorf("x is %q on the slow node", got)
		}
	})
}
