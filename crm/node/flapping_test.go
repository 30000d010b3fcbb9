package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/consensus/lease"
	"systole/crm/view/health"
)

// flap is one period of a flapping link.
func (c *testCluster) flap(nodes ...*testNode) {
	c.cutFor(3900*time.Millisecond, nodes...)
	time.Sleep(1500 * time.Millisecond)
}

func TestFlappingNodeLosesItsServices(t *testing.T) {
	for _, tc := range []struct {
		detect time.Duration
		isDC   bool
	}{{lease.DefaultDetectWithin, false}, {3 * time.Second, true}} {
		withAndWithoutFencing(t, fmt.Sprint(tc), func(t *testing.T, c *testCluster, _ *testNode) {
			for _, n := range c.nodes {
				n.timing, _ = lease.Derive(tc.detect)
				n.reloadAsWitness(false)
				time.Sleep(3 * time.Second)
			}
			var n *testNode
			for _, other := range c.nodes {
				if (other == c.dc()) == tc.isDC {
					n = other
				}
			}
			c.addOn(n, "site", "Slow")
			c.runsOn("site", n.name)
			time.Sleep(time.Second)
			began := time.Now()
			for slices.Contains(c.world.where("site"), n.name) && time.Since(began) < 45*time.Second {
				c.flap(n)
			}
			stopped := time.Since(began)
			for len(c.world.where("site")) == 0 && time.Since(began) < 2*time.Minute {
				c.flap(n)
			}
			t.Logf("stopped within %v, moved within %v", stopped, time.Since(began))
			if on := c.world.where("site"); len(on) != 1 || on[0] == n.name {
				t.Errorf("the site runs on %v:\n%s", on, strings.Join(c.dc().story(t), "\n"))
			}
			c.neverTwice()
		})
	}
}

// allReportHiccups checks that every node has the problem, and that it ends by itself.
func (c *testCluster) allReportHiccups() {
	c.t.Helper()
	for name, n := range c.nodes {
		if got := n.problems(c.t); !slices.Contains(got, "machine:hiccups") {
			c.t.Errorf("%s has the problems %q:\n%s", name, got, strings.Join(n.story(c.t), "\n"))
		}
		if later := n.api.history.events.Past(time.Now().Add(health.HiccupsWithin)); len(later.Hiccups) > 0 {
			c.t.Errorf("%s never forgets %v", name, later.Hiccups)
		}
	}
}

func TestFlappingSwitchIsOnlyAProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := withRideOut(t, true)
		for round := range 10 {
			if round == 2 && slices.Contains(n.problems(t), "machine:hiccups") {
				t.Error("two hiccups are a problem")
			}
			c.flap(c.nodes["a"], c.nodes["b"], c.nodes["c"])
		}
		c.unharmed("db", n)
		c.allReportHiccups()
	})
}

func TestHiccupsOfAPairAreAProblem(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, _ := names.coupleWithRideOut(t)
		for range 3 {
			c.flap(a)
		}
		c.pairIsUnharmed(a)
		time.Sleep(time.Second)
		c.allReportHiccups()
	})
}
