package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/command"
	"systole/resources"
)

const rideOut = 6 * time.Second

// withRideOut is a cluster of three with the default ride-out. The node that it returns is not DC, and runs the database db and the quick address vip.
func withRideOut(t *testing.T, fencing bool) (*testCluster, *testNode) {
	t.Helper()
	c := grow(t, 3, 0, "ride-out", rideOut.String(), "stonith-enabled", fmt.Sprint(fencing))
	c.world.saysOn.Store(true)
	n := c.nodes["b"]
	c.until("all are in", func() bool { return c.settled() && n.LeaseRemaining() > 0 && c.nodes["c"].LeaseRemaining() > 0 })
	for id, agent := range map[string]string{"db": "Slow", "vip": "IPaddr2"} {
		c.addOn(n, id, agent)
		c.runsOn(id, n.name)
	}
	time.Sleep(time.Second)
	return c, n
}

func (c *testCluster) addOn(n *testNode, id, agent string) {
	c.t.Helper()
	requires := map[bool]string{true: "quorum", false: "fencing"}[agent != "Slow"]
	c.dc().change(c.t,
		api.CIBOperation{Op: api.OpCreate, Section: "resources", XML: fmt.Sprintf(`<primitive id="%[1]s" class="ocf" provider="test" type="%s">
			<meta_attributes id="%[1]s-a"><nvpair id="%[1]s-r" name="requires" value="%[3]s"/></meta_attributes>
			<operations><op id="%[1]s-m" name="monitor" interval="2s" timeout="20s"/></operations></primitive>`, id, agent, requires)},
		api.CIBOperation{Op: api.OpCreate, Section: "constraints", XML: fmt.Sprintf(`<rsc_location id="%[1]s-l" rsc="%[1]s" node="%s" score="10"/>`, id, n.name)})
}

// delay makes one operation slow.
func (w *world) delay(rsc string, a resources.Action, span time.Duration) {
	w.change(func() {
		w.during = func(op resources.Op) {
			if op.Resource == rsc && op.Action == a {
				time.Sleep(span)
			}
		}
	})
}

func (c *testCluster) cutFor(span time.Duration, nodes ...*testNode) {
	for _, n := range nodes {
		c.net.Isolate(n.addr())
	}
	time.Sleep(span)
	c.net.HealAll()
}

func (c *testCluster) leaves(rsc string, n *testNode) time.Duration {
	c.t.Helper()
	return c.until(rsc+" runs elsewhere", func() bool {
		return slices.ContainsFunc(c.world.where(rsc), func(on string) bool { return on != n.name })
	})
}

// unharmed waits for late reactions, and fails if a resource was stopped, a machine fenced or a failure counted.
func (c *testCluster) unharmed(rsc string, n *testNode) {
	c.t.Helper()
	time.Sleep(2 * rideOut)
	c.runsOn(rsc, n.name)
	c.neverTwice()
	harm := c.world.count("stop "+rsc+" "+n.name) + strings.Count(c.dc().CIB().String(), "fail-count")
	for name := range c.nodes {
		harm += c.world.count("fence " + name)
	}
	if harm > 0 {
		c.t.Errorf("the hiccup has done harm:\n%s", c.dump())
	}
}

func withAndWithoutFencing(t *testing.T, name string, test func(t *testing.T, c *testCluster, n *testNode)) {
	for _, fencing := range []bool{true, false} {
		t.Run(fmt.Sprint(name, "/fencing=", fencing), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, n := withRideOut(t, fencing)
				test(t, c, n)
			})
		})
	}
}

func TestHiccupIsRiddenOut(t *testing.T) {
	for _, cut := range []string{"b", "a", "abc"} {
		withAndWithoutFencing(t, cut, func(t *testing.T, c *testCluster, n *testNode) {
			var nodes []*testNode
			for _, name := range cut {
				nodes = append(nodes, c.nodes[string(name)])
			}
			c.cutFor(5*time.Second, nodes...)
			c.unharmed("db", n)
			story := strings.Join(c.dc().story(t), "\n")
			if strings.Count(story, "Node "+nodes[0].name+" was out of contact for") != 1 || strings.Contains(story, "is lost") || strings.Contains(story, "no quorum") {
				t.Errorf("the events are:\n%s", story)
			}
			if len(c.world.where("vip")) != 1 {
				t.Errorf("vip runs on %v", c.world.where("vip"))
			}
		})
	}
}

func TestTwoDeadlines(t *testing.T) {
	withAndWithoutFencing(t, "cut", func(t *testing.T, c *testCluster, n *testNode) {
		c.net.Isolate(n.addr())
		address := c.leaves("vip", n)
		stop := address + c.until("db ends", func() bool { return !slices.Contains(c.world.where("db"), n.name) })
		if address > time.Second || stop < rideOut || stop > rideOut+time.Second {
			t.Errorf("the address moved after %v, the database stopped after %v", address, stop)
		}
		c.leaves("db", n)
		c.neverTwice()
	})
}

func TestProofWaitsForTheRideOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := withRideOut(t, false)
		c.world.change(func() { c.world.hang = "stop db " + n.name })
		c.net.Isolate(n.addr())
		took := c.leaves("db", n)
		if least := rideOut + n.record().Promise.GiveUp; took < least {
			t.Errorf("moved after %v, want at least %v", took, least)
		}
		c.neverTwice()
	})
}

func TestKnowledgeEndsTheWait(t *testing.T) {
	for name, know := range map[string]func(*testCluster, *testNode){
		"seen off": func(c *testCluster, _ *testNode) { c.world.saysOn.Store(false) },
		"new boot": func(_ *testCluster, n *testNode) { n.start(nil) },
		"request": func(c *testCluster, n *testNode) {
			e := c.dc().gateway.entry(command.KindAttrs)
			e.Attrs = &command.Attrs{Node: n.name, Changes: []command.AttrChange{{Name: "terminate", Value: "true"}}}
			if _, err := c.dc().Propose(c.t.Context(), e); err != nil {
				c.t.Fatal(err)
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c, n := withRideOut(t, true)
			n.powerOff()
			time.Sleep(time.Second)
			know(c, n)
			if took := c.until("db runs", func() bool { return len(c.world.where("db")) == 1 }); took > 2*time.Second {
				t.Errorf("%s: db runs after %v", name, took)
			}
		})
	}
}

func TestStatusIsNoProof(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := withRideOut(t, true)
		c.world.saysOn.Store(false)
		c.world.change(func() { c.world.failOn["fence "+n.name] = resources.ErrGeneric })
		n.killBoth()
		time.Sleep(4 * rideOut)
		if c.world.count("fence "+n.name) == 0 {
			t.Error("nobody has tried to fence")
		}
		c.neverTwice()
	})
}

func TestDaemonReturnsWithinTheRideOut(t *testing.T) {
	withAndWithoutFencing(t, "kill", func(t *testing.T, c *testCluster, n *testNode) {
		n.kill()
		time.Sleep(3 * time.Second)
		if c.world.count("stop vip "+n.name) != 1 {
			t.Error("the deputy has not removed the address")
		}
		n.daemon(nil)
		c.unharmed("db", n)
	})
}

func TestDeputyStopsAfterTheRideOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := withRideOut(t, false)
		n.kill()
		if took := c.until("db ends", func() bool { return len(c.world.where("db")) == 0 }); took < rideOut || took > rideOut+time.Second {
			t.Errorf("stopped after %v", took)
		}
	})
}

func TestRightWaitsForTheQuickStops(t *testing.T) {
	withAndWithoutFencing(t, "slow", func(t *testing.T, c *testCluster, n *testNode) {
		c.world.change(func() { c.world.slow = 2 * rideOut })
		c.cutFor(time.Second, n)
		c.until("the right is back", func() bool { return n.LeaseRemaining() > 0 })
		if c.world.count("stop vip "+n.name) == 0 {
			t.Error("the guard is open, and the address is still there")
		}
		c.unharmed("db", n)
	})
}

func TestHiccupDuringAStart(t *testing.T) {
	for _, start := range []time.Duration{2 * time.Second, 10 * time.Second} {
		withAndWithoutFencing(t, start.String(), func(t *testing.T, c *testCluster, n *testNode) {
			c.world.delay("late", resources.ActionStart, start)
			c.addOn(n, "late", "Slow")
			time.Sleep(time.Second)
			c.cutFor(3*time.Second, n)
			c.unharmed("late", n)
		})
	}
}

func TestSuspectKeepsWhatItWasNotOrderedToStop(t *testing.T) {
	withAndWithoutFencing(t, "untied", func(t *testing.T, c *testCluster, n *testNode) {
		tie := `<rsc_order id="tie" first="vip" then="db"/>`
		c.addOn(n, "spare", "Dummy")
		c.dc().change(t, api.CIBOperation{Op: api.OpCreate, Section: "constraints", XML: tie})
		time.Sleep(time.Second)
		c.net.Isolate(n.addr())
		c.dc().change(t, api.CIBOperation{Op: api.OpDelete, Section: "constraints", XML: tie})
		if took := c.leaves("vip", n); took < rideOut {
			t.Errorf("the address moved after %v, while its node would still wake it", took)
		}
	})
}

func TestNodeThatStopsIsNotFenced(t *testing.T) {
	for _, stop := range []resources.Code{resources.OK, resources.ErrGeneric} {
		synctest.Test(t, func(t *testing.T) {
			c, n := withRideOut(t, true)
			c.world.delay("db", resources.ActionStop, 15*time.Second)
			if stop != resources.OK {
				c.world.change(func() { c.world.failOn["stop db "+n.name] = stop })
			}
			c.cutFor(rideOut+time.Second, c.others(nil)...)
			time.Sleep(13 * time.Second)
			if c.world.count("fence "+n.name) > 0 {
				t.Fatal("fenced in the middle of the stop")
			}
			time.Sleep(10 * time.Second)
			if fenced := c.world.count("fence "+n.name) > 0; fenced != (stop != resources.OK) {
				t.Errorf("the stop ends with %v: fenced is %v", stop, fenced)
			}
			c.world.change(func() { c.world.during = nil })
			time.Sleep(15 * time.Second) // for a stop that is being repeated
		})
	}
}

func TestFencingIsCalledOffAfterItsDelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := withRideOut(t, true)
		c.dc().change(t, api.CIBOperation{Op: api.OpModify, Section: "resources",
			XML: `<instance_attributes id="power-i"><nvpair id="power-d" name="pcmk_delay_base" value="8s"/></instance_attributes>`})
		idle := c.nodes["c"]
		c.cutFor(rideOut+2*time.Second, idle)
		c.unharmed("db", n)
		if story := strings.Join(c.dc().story(t), "\n"); !strings.Contains(story, "Node c is responding again, so it will not be fenced") {
			t.Errorf("the events are:\n%s", story)
		}
	})
}

func TestFencedNodeWasNotAskedToLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := withRideOut(t, true)
		if _, err := c.dc().backend().Fence(t.Context(), api.FenceRequest{Target: n.name}); err != nil {
			t.Fatal(err)
		}
		c.leaves("db", n)
		if story := strings.Join(c.dc().story(t), "\n"); strings.Contains(story, "asked to leave") || strings.Contains(story, "not responding") {
			t.Errorf("the events are:\n%s", story)
		}
	})
}

func TestMonitorThatOverlapsAHiccup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := withRideOut(t, false)
		call := "monitor db " + n.name
		c.world.change(func() { c.world.hang = call }) // its request is lost, and it times out long after the hiccup
		c.cutFor(3*time.Second, n)
		c.world.change(func() { c.world.hang = "" })
		time.Sleep(20 * time.Second)
		c.unharmed("db", n)
	})
}

func TestRemovalOfANodeThatHasJustDied(t *testing.T) {
	withAndWithoutFencing(t, "off", func(t *testing.T, c *testCluster, n *testNode) {
		n.powerOff()
		time.Sleep(time.Second)
		members, err := c.dc().Host().Members(t.Context())
		if err != nil || members[1].Online {
			t.Errorf("the members are %+v, %v", members, err)
		}
		if err := c.remove(n.name); err != nil {
			t.Error(err)
		}
	})
}

func TestAddressDoesNotBounce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := withRideOut(t, false)
		c.dc().change(t, api.CIBOperation{Op: api.OpModify, Section: "constraints", XML: `<rsc_location id="vip-l" score="INFINITY"/>`})
		c.net.Isolate(n.addr())
		c.leaves("vip", n)
		c.net.HealAll()
		took := c.until("vip is back", func() bool { return slices.Contains(c.world.where("vip"), n.name) })
		if took < 500*time.Millisecond || took > 2*time.Second {
			t.Errorf("back after %v", took)
		}
	})
}

func TestLongerRideOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := withRideOut(t, true)
		c.set("ride-out", "12s")
		time.Sleep(time.Second)
		c.cutFor(11*time.Second, n)
		c.unharmed("db", n)
	})
}

func TestWaitOutlastsAHiccup(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := withRideOut(t, false)
		c.set("ride-out", "15s")
		time.Sleep(time.Second)
		c.world.delay("late", resources.ActionStart, 3*time.Second)
		c.addOn(n, "late", "Slow")
		dc := c.dc()
		time.AfterFunc(2*time.Second, func() { c.cutFor(13*time.Second, n, dc) })
		if s, err := dc.backend().Settle(t.Context(), 0); err != nil || !s.Settled {
			t.Errorf("%+v, %v", s, err)
		}
	})
}

func TestWaitThatBeginsInAHiccup(t *testing.T) {
	for name, tc := range map[string]struct {
		timeout, cut time.Duration
		answered     bool
	}{
		"no timeout":               {0, 13 * time.Second, true},
		"long timeout":             {30 * time.Second, 13 * time.Second, true},
		"short timeout, short cut": {time.Second, 3 * time.Second, true},
		"short timeout, long cut":  {time.Second, 13 * time.Second, false},
		"no timeout, lost quorum":  {0, time.Minute, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, n := withRideOut(t, false)
				c.set("ride-out", "15s")
				time.Sleep(time.Second)
				c.net.Isolate(n.addr())
				healing := time.AfterFunc(tc.cut, c.net.HealAll)
				defer healing.Stop()
				s, err := n.backend().Settle(t.Context(), tc.timeout)
				if (err == nil) != tc.answered {
					t.Errorf("%+v, %v", s, err)
				}
			})
		})
	}
}

// In maintenance a node promises to keep what it runs, and then its guard stays open.
func TestMaintenanceWakesNoAddressThatIsStopping(t *testing.T) {
	withAndWithoutFencing(t, "slow", func(t *testing.T, c *testCluster, n *testNode) {
		c.world.change(func() { c.world.slow = 2 * rideOut })
		c.cutFor(time.Second, n)
		c.configure("crm_config", `<cluster_property_set id="m"><nvpair id="m-m" name="maintenance-mode" value="true"/></cluster_property_set>`)
		c.until("the new promise is in force", func() bool { return n.permit.Policy().KeepsAll() })
		if c.world.count("stop vip "+n.name) == 0 {
			t.Error("the guard is open, and the address is still there")
		}
	})
}
