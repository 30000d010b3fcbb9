package node

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/resources"
)

// growSlow grows a cluster in which db runs: only its stop ends it, and that takes time.
func growSlow(t *testing.T, nodes int) (*testCluster, *testNode) {
	c := grow(t, nodes, 0, noFencing...)
	if nodes > 1 {
		c.allIn()
	}
	c.dc().change(t, api.CIBOperation{Op: api.OpModify, Section: "resources", XML: "<resources>" + strings.Replace(slow("db"), "20s", "24s", 1) + "</resources>"})
	c.until("db runs", func() bool { return len(c.world.where("db")) == 1 && c.settled() })
	if nodes == 1 {
		return c, c.dc()
	}
	return c, c.holder("db")
}

// A daemon that dies is started again, and dies again soon, at any moment of its start. The last one is not
// started again: its deputy stops what runs before it starts elsewhere.
func TestDaemonsThatDieSoon(t *testing.T) {
	for _, lives := range []time.Duration{0, time.Millisecond, 10 * time.Millisecond, 60 * time.Millisecond, 110 * time.Millisecond, 300 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			c, n := growSlow(t, 3)
			c.world.change(func() { c.world.hang, n.state.slow = "stop db "+n.name, 50*time.Millisecond })
			n.kill()
			for range 5 {
				time.Sleep(100 * time.Millisecond)
				n.daemon(nil)
				time.Sleep(lives)
				n.kill()
			}
			c.until("db runs elsewhere", func() bool {
				return slices.ContainsFunc(c.world.where("db"), func(on string) bool { return on != n.name })
			})
			c.neverTwice()
			if t.Failed() {
				t.Errorf("each daemon has lived for %v", lives)
			}
		})
	}
}

// A daemon dies just after a start, before it has told its deputy anything of that.
func TestDeputyKnowsOfTheLastStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := growSlow(t, 3)
		c.world.change(func() { c.world.hang = "stop db " + n.name })
		n.stop()
		n.note.Save(0)
		n.kill()
		c.until("db runs elsewhere", func() bool {
			return slices.ContainsFunc(c.world.where("db"), func(on string) bool { return on != n.name })
		})
		c.neverTwice()
	})
}

// A stop that fails at once is tried again, and force comes in time.
func TestDeputyWhoseStopFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := growSlow(t, 3)
		c.world.change(func() { c.world.failOn["stop db "+n.name] = resources.ErrGeneric })
		n.kill()
		c.until("db runs elsewhere", func() bool {
			return slices.ContainsFunc(c.world.where("db"), func(on string) bool { return on != n.name })
		})
		c.neverTwice()
	})
}

// A daemon is started while the deputy stops something. It adopts the stop, and force comes in time, also if the daemon
// acts before it knows what runs here.
func TestDaemonIsBackDuringTheStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := growSlow(t, 3)
		c.world.change(func() { c.world.hang, n.state.slow = "stop db "+n.name, 50*time.Millisecond })
		n.kill()
		time.Sleep(10 * time.Second)
		n.daemon(nil)
		c.until("db runs elsewhere", func() bool {
			return slices.ContainsFunc(c.world.where("db"), func(on string) bool { return on != n.name })
		})
		c.neverTwice()
	})
}

// After a downgrade a daemon takes over that knows nothing of deputies. They do not get in its way.
func TestDaemonThatKnowsNoDeputies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := growSlow(t, 3)
		n.kill()
		deputy := n.deputy
		n.deputy = nil
		time.Sleep(100 * time.Millisecond)
		n.daemon(nil)
		time.Sleep(time.Minute)
		if stops := c.world.count("stop db " + n.name); stops > 0 {
			t.Errorf("db was stopped %d times", stops)
		}
		deputy()
	})
}

// Where nobody else could start anything, a dead daemon is no reason to stop.
func TestDeputyOfTheOnlyNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := growSlow(t, 1)
		n.kill()
		time.Sleep(time.Minute)
		if on := c.world.where("db"); len(on) != 1 {
			t.Errorf("db runs on %v", on)
		}
	})
}

// After a reload back to a release without deputies, the new daemon may have saved its lease before the deputy of the old one looks.
func TestDeputyLeavesALivingDaemonAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := growSlow(t, 3)
		if err := RunDeputy(t.Context(), n.cfg); err != nil {
			t.Fatal(err)
		}
		if stops := c.world.count("stop db " + n.name); stops > 0 {
			t.Errorf("db was stopped %d times", stops)
		}
	})
}
