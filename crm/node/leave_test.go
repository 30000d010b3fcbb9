package node

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/integration/sim/fabric"
	"systole/resources"
)

// allBut does something to all other nodes.
func (c *testCluster) allBut(n *testNode, do func(*testNode)) {
	for _, o := range c.nodes {
		if o != n {
			do(o)
		}
	}
}

// leavesWithin has a node leave and its daemon end, and checks how long that takes.
func (n *testNode) leavesWithin(most time.Duration) {
	t, began := n.c.t, time.Now()
	err := n.Leave(t.Context())
	if n.halt(); err != nil || time.Since(began) > most {
		t.Errorf("%s left after %v, want %v at most; error %v", n.name, time.Since(began), most, err)
	}
}

// A node that leaves waits for no DC that is gone.
func TestLeaveWithoutMajority(t *testing.T) {
	const (
		atOnce = 100 * time.Millisecond
		stop   = 4 * time.Second
	)
	stories := map[string]func(c *testCluster, n *testNode){
		"lost before": func(c *testCluster, n *testNode) {
			c.allBut(n, (*testNode).powerOff)
			time.Sleep(3 * stop)
			if len(n.exec.Active()) == 0 {
				n.leavesWithin(atOnce)
			} else {
				n.leavesWithin(stop + atOnce)
			}
		},
		"lost during the stop": func(c *testCluster, n *testNode) {
			time.AfterFunc(time.Second, func() { c.allBut(n, (*testNode).powerOff) })
			n.leavesWithin(stop + atOnce)
		},
		"lost in the same moment": func(c *testCluster, n *testNode) {
			c.allBut(n, (*testNode).powerOff)
			n.leavesWithin(stop + 2*time.Second)
		},
		"none since the boot": func(c *testCluster, n *testNode) {
			c.allBut(nil, (*testNode).powerOff)
			n.start(nil)
			n.leavesWithin(atOnce)
		},
		"all leave at once": func(c *testCluster, n *testNode) {
			var wait sync.WaitGroup
			c.allBut(n, func(o *testNode) { wait.Go(func() { o.leavesWithin(2*stop + 2*time.Second) }) }) // one stops the fence device
			time.Sleep(50 * time.Millisecond)
			n.leavesWithin(2*stop + 2*time.Second)
			wait.Wait()
		},
	}
	for name, story := range stories {
		for _, policy := range []string{"stop", "freeze"} {
			t.Run(name+", "+policy, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := grow(t, 3, 1, "no-quorum-policy", policy)
					n := c.holder("r1")
					time.Sleep(10 * time.Second)
					c.world.change(func() { c.world.slow = stop })
					story(c, n)
					if on := c.world.where("r1"); len(on) > 0 {
						t.Errorf("r1 is left on %v", on)
					}
					c.neverTwice()
				})
			})
		}
	}
}

func TestLeaveSaysWhatItWaitsFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...)
		n := c.holder("r1")
		c.world.change(func() { c.world.failOn["stop r1 "+n.name] = resources.ErrGeneric })
		left := make(chan error, 1)
		go func() { left <- n.Leave(t.Context()) }()
		time.Sleep(time.Second)
		for _, step := range []struct {
			pause time.Duration
			want  string
		}{{firstReminder, "in 19m50s"}, {nextReminder, "in 18m50s"}} {
			time.Sleep(step.pause)
			if text, _ := n.waiting.Load().(string); !strings.Contains(text, "to stop r1.") || !strings.Contains(text, step.want) {
				t.Errorf("it says %q, want r1 and %q", text, step.want)
			}
		}
		c.allBut(n, (*testNode).powerOff)
		if <-left; n.waiting.Load() != "" {
			t.Errorf("after the wait it says %q", n.waiting.Load())
		}
	})
}

// The stop here waits for that of a resource on another node, which hangs.
func TestShutdownEscalation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 2, "shutdown-escalation", "7s")
		c.allIn()
		n := c.holder("r1")
		c.ban("r2", n.name)
		c.dc().change(t, api.CIBOperation{Op: api.OpCreate, Section: "constraints", XML: `<rsc_order id="o1" first="r1" then="r2"/>`})
		c.until("r2 runs on another node", func() bool { return c.settled() && c.holder("r2") != n })
		other := c.holder("r2")
		c.world.change(func() { c.world.hang = "stop r2 " + other.name })
		began := time.Now()
		n.leavesWithin(8 * time.Second)
		if took := time.Since(began); took < 7*time.Second || slices.Contains(c.world.where("r1"), n.name) {
			t.Errorf("%s left after %v, and r1 runs on %v", n.name, took, c.world.where("r1"))
		}
		c.neverTwice()
	})
}

// The DC deletes a node's request to leave when it first hears a new run of its daemon. The request may be that run's own.
func TestLeaveRightAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 3, noFencing...)
		n := c.holder("r1")
		if n == c.dc() {
			n = c.holder("r2")
		}
		if err := n.Restart(t.Context(), 30*time.Second); err != nil {
			t.Fatal(err)
		}
		n.halt()
		c.net.SetFaults(fabric.Faults{NoUDP: true}) // so the request comes before the first beat
		time.AfterFunc(200*time.Millisecond, func() { c.net.SetFaults(fabric.Faults{}) })
		n.daemon(nil)
		n.leavesWithin(5 * time.Second)
		c.neverTwice()
	})
}

// The first plan after a refresh has both the probes and the shutdown, and takes the resource for stopped.
func TestLeaveWhileProbesRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growOnline(t, 3)
		n := c.holder("r1")
		c.world.change(func() {
			c.world.during = func(op resources.Op) {
				if op.IsProbe() {
					time.Sleep(100 * time.Millisecond)
				}
			}
		})
		c.planning.Store(int64(100 * time.Millisecond))
		setOption(t, c.dc(), "cluster-delay", "61s") // the DC plans for this while the next two arrive
		if _, err := n.Backend().Resource(t.Context(), api.ResourceRequest{Verb: api.ResourceRefresh, Resource: "r1", Force: true}); err != nil {
			t.Fatal(err)
		}
		if err := n.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		n.powerOff()
		c.until("r1 runs elsewhere", func() bool { return len(c.world.where("r1")) == 1 })
		c.neverTwice()
	})
}

// Two requests to leave overlap, such as "crm cluster leave" and a shutdown of the machine. The DC's one order answers both.
func TestTwoRequestsToLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...).allOnline()
		n := c.holder("r1")
		c.world.change(func() { c.world.slow = time.Second })
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		other := make(chan error)
		go func() {
			_, err := n.Host().Drain(ctx)
			other <- err
		}()
		_, err := n.Host().Drain(ctx)
		if second := <-other; err != nil || second != nil {
			t.Errorf("the requests have ended with %v and %v", err, second)
		}
	})
}

// The DC deletes each request of a node that has left. A node that asks again must not fill the log.
func TestLateRequestToLeaveIsPaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 1, 1, noFencing...).allOnline()
		n := c.dc()
		if err := n.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		const span = 10 * leavePoll
		ctx, cancel := context.WithTimeout(t.Context(), span)
		defer cancel()
		before := n.Store().Snapshot().Index
		n.departure.drain(ctx, func() bool { return false })
		if entries, most := n.Store().Snapshot().Index-before, uint64(3*span/leavePoll); entries == 0 || entries > most {
			t.Errorf("%d log entries in %v, want between 1 and %d", entries, span, most)
		}
	})
}
