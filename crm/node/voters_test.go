package node

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/command"
	"systole/integration/sim/fabric"
)

// growOnline grows a cluster in which r1 runs on the DC, a, and all nodes are online.
func growOnline(t *testing.T, nodes int) *testCluster {
	c := grow(t, nodes, 1, noFencing...)
	c.runsOn("r1", "a")
	return c.allOnline()
}

// allOnline waits until all nodes have joined. Before that, removing one is refused for want of a majority.
func (c *testCluster) allOnline() *testCluster {
	for name := range c.nodes {
		c.until(name+" is online", func() bool { return command.RecordOf(c.dc().CIB(), name).Online && c.settled() })
	}
	return c
}

// lose switches a node off, and waits until all others know.
func (c *testCluster) lose(name string) {
	c.nodes[name].powerOff()
	c.until(name+" is lost", func() bool { return command.RecordOf(c.dc().CIB(), name).Silent() })
	time.Sleep(time.Second)
}

// undisturbed fails unless r1 has run on a all the time, and will go on.
func (c *testCluster) undisturbed() {
	c.t.Helper()
	time.Sleep(5 * time.Second)
	if on := c.world.where("r1"); !slices.Equal(on, []string{"a"}) || c.world.count("stop r1 a") > 0 || c.dc() == nil {
		c.t.Errorf("r1 runs on %v\n%s", on, c.dump())
	}
}

// One of three is off. No way of removing another one begins before the dead one is removed.
func TestRemovalKeepsTheMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growOnline(t, 3)
		c.lose("c")
		_, leave := c.nodes["b"].Host().Drain(t.Context())
		_, leaveDC := c.nodes["a"].Host().Drain(t.Context())
		for how, err := range map[string]error{"leave": leave, "leave on the DC": leaveDC, "remove": c.remove("b")} {
			if api.ExitCode(err) != api.CodeUnsafe || !strings.Contains(err.Error(), `"crm cluster remove c"`) {
				t.Errorf("%s: %v", how, err)
			}
		}
		err := c.dc().Host().Remove(t.Context(), "b") // as if c had been lost during the drain
		if api.ExitCode(err) != api.CodeUnsafe {
			t.Fatalf("the last step: %v", err)
		}
		c.undisturbed()
		if err := c.remove("c"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		if _, err := c.nodes["b"].Host().Drain(t.Context()); err != nil {
			t.Errorf("after following the advice: %v", err)
		}
	})
}

// The daemon of a node that is removed by force ends first. The others are a majority only once its vote is gone.
func TestRemovedNodeLosesItsVoteFirst(t *testing.T) {
	for _, nodes := range []int{2, 4} {
		synctest.Test(t, func(t *testing.T) {
			c := growOnline(t, nodes)
			if nodes == 4 {
				c.lose("d")
			}
			b, dc := c.nodes["b"], c.dc()
			var ending sync.WaitGroup
			ending.Go(func() {
				<-b.cause
				if dc.Store().Voters().Has("b") {
					t.Errorf("%d nodes: b shuts down with its vote", nodes)
				}
				if err := b.Leave(t.Context()); err != nil {
					t.Error(err)
				}
			})
			if err := c.remove("b"); err != nil {
				t.Fatal(err)
			}
			ending.Wait()
			b.powerOff()
			c.undisturbed()
		})
	}
}

// Five of seven nodes vote, and three of those shut down at the same time.
func TestVoteIsHandedOn(t *testing.T) {
	for _, leaving := range [][]string{{"b", "c", "d"}, {"a", "b", "c"}} {
		synctest.Test(t, func(t *testing.T) {
			c := growOnline(t, 7)
			for _, name := range []string{"f", "g"} {
				if err := c.dc().Store().Demote(t.Context(), c.nodes[name].Store().ID()); err != nil {
					t.Fatal(err)
				}
			}
			var all sync.WaitGroup
			for _, name := range leaving {
				all.Go(func() {
					if err := c.nodes[name].Leave(t.Context()); err != nil {
						t.Error(err)
					}
					c.nodes[name].powerOff()
				})
			}
			all.Wait()
			time.Sleep(2 * time.Second)
			voters := c.nodes["e"].Store().Voters()
			if len(voters) != 5 || !voters.Has("f") || !voters.Has("g") || c.dc() == nil || len(c.world.where("r1")) != 1 {
				t.Errorf("after %v have left, %v vote and r1 runs on %v", leaving, voters, c.world.where("r1"))
			}
		})
	}
}

// An idle node may be ordered to leave before its own copy of the CIB says that it has asked to.
func TestVoteIsHandedOnByANodeThatLags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growOnline(t, 6)
		if err := c.dc().Store().Demote(t.Context(), c.nodes["f"].Store().ID()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		e := c.nodes["e"]
		e.disk.Hang(true)
		time.AfterFunc(100*time.Millisecond, func() { e.disk.Hang(false) })
		if err := e.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		if voters := c.dc().Store().Voters(); !voters.Has("f") {
			t.Errorf("e has left, and %v vote", voters)
		}
	})
}

// The CIB still has c online, so only the store can tell that b must not be shut down.
func TestRemovalWithAHalfBrokenVoter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growOnline(t, 3)
		c.net.Impair("c:1", fabric.NoStreams)
		if err := c.remove("b"); api.ExitCode(err) != api.CodeUnsafe || !strings.Contains(err.Error(), `"crm cluster remove c"`) {
			t.Errorf("got %v, want a refusal that names c", err)
		}
	})
}
