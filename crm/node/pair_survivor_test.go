package node

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/control/pair"
)

// These tests are about the machine that serves while its peer is away.

var takesAllIn20s = append([]string{"takeover-deadline", "20s"}, takesAll...)

// blink takes a machine's network away for a while.
func (n *testNode) blink(span time.Duration) {
	n.unplugged.Store(true)
	n.c.sever()
	time.Sleep(span)
	n.unplugged.Store(false)
	n.c.net.HealAll()
}

func TestLastMachineRidesOutHiccups(t *testing.T) {
	for dead, last := range map[string]string{"a": "b", "b": "a"} {
		synctest.Test(t, func(t *testing.T) {
			c, _, _ := naming{"a", "b"}.coupleWithRideOut(t, takesAllIn20s...)
			c.nodes[dead].powerOff()
			time.Sleep(25 * time.Second)
			for range 2 {
				c.nodes[last].blink(5 * time.Second)
				time.Sleep(3 * time.Second)
			}
			c.neverStopped("db", last)
			if c.world.count("stop vip "+last) > 0 {
				t.Errorf("the address has stopped: %v", c.world.calls)
			}
			c.nodes[last].blink(7 * time.Second)
			if got := c.world.where("db"); len(got) > 0 {
				t.Errorf("db runs on %v after the ride-out", got)
			}
		})
	}
}

func TestServingMachineWinsTheMeeting(t *testing.T) {
	for dark, serving := range map[string]string{"a": "b", "b": "a"} {
		bothWays(t, func(t *testing.T, names naming) {
			c, a, b := names.coupleWithRideOut(t, takeover("everything", "takeover-deadline", "10s")...)
			c.configure("constraints", dbAfterVIP)
			a.hasRouter.Store(true)
			b.hasRouter.Store(true)
			time.Sleep(time.Second)
			c.nodes[dark].unplugged.Store(true)
			c.sever()
			c.until("db runs on both", func() bool { return len(c.world.where("db")) == 2 })
			c.nodes[dark].unplugged.Store(false)
			time.Sleep(time.Second) // the address is contested before they hear each other
			c.net.HealAll()
			c.together()
			c.neverStopped("db", serving)
		})
	}
}

func TestStoppingCopyDoesNotWin(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.coupleWithRideOut(t, takesAll...)
		a.killBoth()
		c.until("db starts on the peer", func() bool { return c.world.count("start db "+b.name) > 0 })
		c.world.change(func() { c.world.hang = "stop db " + a.name })
		a.daemon(nil)
		time.Sleep(10 * time.Second)
		c.world.change(func() { c.world.hang = "" })
		c.together()
		c.neverStopped("db", b.name)
	})
}

func TestIsolatedMachineStopsWhileItsPeerReloads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, b := naming{"a", "b"}.coupleWithRideOut(t, takesAllIn20s...)
		if err := b.Restart(t.Context(), 30*time.Second); err != nil {
			t.Fatal(err)
		}
		a.unplugged.Store(true)
		c.sever()
		b.killBoth()
		b.daemon(nil)
		took := c.until("db starts on b", func() bool { return c.world.count("start db b") > 0 })
		if got := c.world.where("db"); !slices.Equal(got, []string{"b"}) || took > 22*time.Second {
			t.Errorf("after %v db runs on %v", took, got)
		}
	})
}

func TestWaitingMachineResumesAfterARestart(t *testing.T) {
	for _, replaced := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c, a, b := couple(t, noFencing...)
			c.sever()
			a.reaches(pair.Waiting)
			for range 2 {
				time.Sleep(time.Second)
				if err := a.Leave(t.Context()); err != nil {
					t.Fatal(err)
				}
				a.killBoth()
				c.comesToAStop("db")
				if replaced {
					break
				}
				a.daemon(nil)
				c.runsOn("db", "a")
				c.runsOn("vip", "a")
			}
			if replaced {
				if err := b.confirm("a"); err != nil {
					t.Fatal(err)
				}
				c.runsOn("db", "b")
				a.daemon(nil)
				c.stays("db", "b")
			}
			c.net.HealAll()
			c.together()
			c.neverTwice()
		})
	}
}
