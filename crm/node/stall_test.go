package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
	"systole/crm/service/cluster"
)

// growOnDisks makes a cluster without fencing in which r1 runs on the DC a.
func growOnDisks(t *testing.T, nodes int, rideOut string) *testCluster {
	c := grow(t, nodes, 1, noFencing...)
	c.allOnline()
	c.dc().change(t, api.CIBOperation{Op: "modify", Section: "crm_config", XML: `<nvpair id="o-ride-out" value="` + rideOut + `"/>`})
	c.runsOn("r1", "a")
	time.Sleep(2 * time.Second)
	return c
}

// stallDisks makes disks hang, and gives the DC something to write.
func (c *testCluster) stallDisks(names ...string) {
	for _, name := range names {
		c.nodes[name].disk.Hang(true)
		c.t.Cleanup(func() { c.nodes[name].disk.Hang(false); time.Sleep(time.Second) })
	}
	go c.dc().Store().MarkDC(c.t.Context())
}

// keepsLeases fails if any node is without a lease during the span.
func (c *testCluster) keepsLeases(span time.Duration) {
	c.t.Helper()
	for began := time.Now(); time.Since(began) < span; time.Sleep(5 * time.Millisecond) {
		for name, n := range c.nodes {
			if n.LeaseRemaining() == 0 {
				c.t.Fatalf("%s has no lease after %v", name, time.Since(began))
			}
		}
	}
}

func TestStalledDisksCostNoLease(t *testing.T) {
	for name, tc := range map[string]struct {
		nodes    int
		stalled  []string // in the order of their return
		span     time.Duration
		replaced bool
	}{
		"all":                {3, []string{"b", "c", "a"}, 70 * time.Second, false},
		"both followers":     {3, []string{"b", "c"}, 70 * time.Second, false},
		"the DC and another": {3, []string{"a", "b"}, 10 * time.Second, false},
		"a follower":         {3, []string{"b"}, 58 * time.Second, false},
		"the DC":             {3, []string{"a"}, 58 * time.Second, true},
		"two of five":        {5, []string{"a", "b"}, 10 * time.Second, true},
		"the only node":      {1, []string{"a"}, 10 * time.Second, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := growOnDisks(t, tc.nodes, "6s")
				c.stallDisks(tc.stalled...)
				c.keepsLeases(tc.span)
				for _, name := range tc.stalled {
					c.nodes[name].disk.Hang(false)
					c.keepsLeases(800 * time.Millisecond)
				}
				c.keepsLeases(8 * time.Second)
				if dc := c.dc(); (dc.name != "a") != tc.replaced || c.world.count("stop r1 a") > 0 {
					t.Errorf("the DC is %s, and the calls were %v", dc.name, c.world.calls)
				}
			})
		})
	}
}

func TestStallEndsLeasesWithoutRideOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growOnDisks(t, 3, "0")
		c.stallDisks("a", "b", "c")
		time.Sleep(2 * time.Second)
		if on := c.world.where("r1"); len(on) > 0 {
			t.Errorf("r1 still runs on %v", on)
		}
	})
}

func TestStalledDCStaysIfOthersCannotWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growOnDisks(t, 3, "6s")
		c.nodes["b"].disk.Fill(true)
		c.stallDisks("a")
		c.keepsLeases(10 * time.Second)
	})
}

// The node reports the stop at the end of its lease before it is missed, and the plan prefers it.
func TestResourceLeavesANodeThatIsGivenUp(t *testing.T) {
	for rideOut, maxWait := range map[string]time.Duration{"0": halfSecond().NoProgressTimeout, "6s": lease.DiskStallTimeout} {
		t.Run(rideOut, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := growOnDisks(t, 3, rideOut)
				c.dc().change(t, create(slow("db")), on("db", "a"), on("r1", "a"))
				c.runsOn("db", "a")
				a := c.holder("r1")
				time.Sleep(time.Second)
				c.stallDisks("a")
				c.keepsLeases(maxWait)
				waited := c.until("the lease ends", func() bool { return a.LeaseRemaining() == 0 })
				waited += c.until("r1 runs elsewhere", func() bool {
					return slices.ContainsFunc(c.world.where("r1"), func(node string) bool { return node != "a" })
				})
				if waited > time.Second {
					t.Errorf("r1 moved %v after the node was given up", waited)
				}
				c.neverTwice()
			})
		})
	}
}

// The former DC's raft still believes that it leads, but its results must reach the successor.
func TestStalledNodeHoldsUpNoRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growOnDisks(t, 3, "6s")
		c.dc().change(t, on("r1", "a"))
		time.Sleep(time.Second)
		a := c.nodes["a"]
		a.disk.Hang(true)
		defer a.disk.Hang(false)
		c.world.off("a") // the report of the next monitor is the write that hangs
		took := c.until("r1 runs again", func() bool { return len(c.world.where("r1")) == 1 && c.settled() })
		c.dc().change(t, create(slow("db")), on("db", "a"))
		started := c.until("db runs", func() bool { return len(c.world.where("db")) == 1 })
		if took > 13*time.Second || started > time.Second || c.world.count("start db a") > 0 {
			t.Errorf("recovered after %v, started after %v: %v", took, started, c.world.calls)
		}
		a.disk.Hang(false)
		c.runsOn("db", "a")
		c.neverTwice()
	})
}

// A daemon that has not applied its log yet knows no options, and a new node has no log at all.
func TestStallJustAfterABoot(t *testing.T) {
	for name, boot := range map[string]func(c *testCluster) *testNode{
		"cold start": func(c *testCluster) *testNode {
			for _, n := range c.nodes {
				n.powerOff()
			}
			time.Sleep(2 * time.Second)
			for _, n := range c.nodes {
				n.start(nil)
			}
			return c.nodes["c"]
		},
		"join": func(c *testCluster) *testNode {
			n := &testNode{c: c, name: "d", disk: store.NewMemory()}
			c.nodes[n.name] = n
			n.start(nil)
			n.disk.Hang(true)
			if err := c.dc().Host().Admit(c.t.Context(), cluster.Entrant{Name: n.name, Addr: n.addr(), RaftID: n.Store().ID(), Protocol: cluster.Protocol}); err != nil {
				c.t.Error(err)
			}
			return n
		},
	} {
		for stall, fenced := range map[time.Duration]bool{55 * time.Second: false, 80 * time.Second: true} {
			t.Run(fmt.Sprint(name, "/", stall), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c, _ := withRideOut(t, true)
					n := boot(c)
					n.disk.Hang(true)
					time.Sleep(10 * time.Second)
					if len(c.world.where("db")) != 1 {
						t.Errorf("the site waits for the disk: %v", c.dc().Controller().Pending())
					}
					time.Sleep(stall - 10*time.Second)
					n.disk.Hang(false)
					time.Sleep(5 * time.Second)
					if got := c.world.count("fence "+n.name) > 0; got != fenced {
						t.Errorf("fenced = %v:\n%s", got, strings.Join(c.dc().story(t), "\n"))
					}
					c.runsOn("db", "b")
				})
			})
		}
	}
}
