package node

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/command"
	"systole/resources"
)

// A node that is reloaded as a witness gives up its resources, and is an ordinary node again after the next reload.
func TestWitnessForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...)
		n := c.holder("r1")
		n.reloadAsWitness(true)
		c.until("r1 has moved", func() bool {
			on := c.world.where("r1")
			return len(on) == 1 && !slices.Contains(on, n.name) && c.settled()
		})
		n.reloadAsWitness(false)
		c.until("no witness and no standby", func() bool {
			nodes := n.CIB().Section("nodes").String()
			return c.settled() && strings.Contains(nodes, "uname") && !strings.Contains(nodes, "witness") && !strings.Contains(nodes, "standby")
		})
		c.neverTwice()
	})
}

func (n *testNode) reloadAsWitness(witness bool) {
	if err := n.Restart(n.c.t.Context(), 30*time.Second); err != nil {
		n.c.t.Fatal(err)
	}
	n.halt()
	n.witness = witness
	n.daemon(nil)
}

// unfenceableWitness turns a node into a witness that no device can fence.
func (c *testCluster) unfenceableWitness(name string) *testNode {
	c.world.change(func() { c.world.failOn["fence "+name] = resources.ErrGeneric })
	c.nodes[name].reloadAsWitness(true)
	time.Sleep(3 * time.Second)
	return c.nodes[name]
}

func TestDeadWitnessBlocksNothing(t *testing.T) {
	for name, die := range map[string]func(c *testCluster, w *testNode){
		"follower": func(_ *testCluster, w *testNode) { w.powerOff() },
		"DC": func(c *testCluster, w *testNode) {
			for try := 0; c.dc() != w; try++ {
				if try == 20 {
					c.t.Fatal("the witness does not become DC")
				}
				c.cutFor(time.Second, c.dc())
				time.Sleep(2 * time.Second)
			}
			w.powerOff()
		},
		"cold start": func(c *testCluster, _ *testNode) {
			for _, n := range c.nodes {
				n.powerOff()
			}
			time.Sleep(2 * time.Second)
			c.nodes["b"].start(nil)
			c.nodes["c"].start(nil)
		},
	} {
		withAndWithoutFencing(t, name, func(t *testing.T, c *testCluster, n *testNode) {
			w := c.unfenceableWitness("a")
			die(c, w)
			time.Sleep(rideOut + 3*time.Second)
			c.world.off(n.name)
			c.runsOn("db", n.name)
			story := strings.Join(n.story(t), "\n")
			if c.world.count("fence a") > 0 || !strings.Contains(story, "Node a is lost") || strings.Contains(story, "Node a has left") {
				t.Errorf("the events are:\n%s", story)
			}
			if got := strings.Join(n.problems(t), " "); !strings.Contains(got, "offline:a") || strings.Contains(got, "unfenced") {
				t.Errorf("the problems are %s", got)
			}
			release, err := c.dc().Host().Silence(t.Context(), w.name)
			if err != nil {
				t.Fatalf("the witness cannot be removed: %v", err)
			}
			release()
			w.start(nil)
			c.until("the witness is back", func() bool { return w.LeaseRemaining() > 0 && c.settled() })
		})
	}
}

func TestWitnessThatNeverCameBlocksNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := withRideOut(t, true)
		op, _ := command.AddNode(c.dc().CIB(), "w", true)
		c.dc().change(t, api.CIBOperation{Op: api.OpCreate, Section: "nodes", XML: op.Data})
		c.world.off(n.name)
		took := c.until("db runs again", func() bool { return len(c.world.where("db")) == 1 && c.settled() })
		if took > 3*time.Second || c.world.count("fence w") > 0 {
			t.Errorf("recovered after %v: %v", took, c.world.calls)
		}
	})
}

func TestWitnessWithAResourceNeedsFencing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := withRideOut(t, true)
		c.world.change(func() { c.world.hang = "stop db " + n.name })
		c.unfenceableWitness(n.name).killBoth()
		time.Sleep(2 * rideOut)
		c.neverTwice()
		if c.world.count("fence "+n.name) == 0 {
			t.Errorf("no fencing was tried: %v", c.world.calls)
		}
	})
}
