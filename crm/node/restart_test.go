package node

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/control/controller"
)

// A package upgrade asks every node to restart in the same moment. They go one after the
// other, each serves until it goes, and nobody's services notice.
func TestAllNodesRestartAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 3, noFencing...)
		c.until("everything runs", func() bool {
			return len(c.world.where("r1")) == 1 && len(c.world.where("r2")) == 1 && len(c.world.where("r3")) == 1 && c.settled()
		})
		c.until("all hold leases", func() bool {
			return !slices.ContainsFunc([]string{"a", "b", "c"}, func(n string) bool { return c.nodes[n].LeaseRemaining() <= 0 })
		})
		time.Sleep(5 * time.Second) // their votes and records settle
		calls := len(c.world.calls)
		ready := make(chan *testNode, 3)
		for _, n := range c.nodes {
			go func() {
				if err := n.Restart(t.Context(), 30*time.Second); err != nil {
					t.Errorf("%s: %v", n.name, err)
				}
				ready <- n
			}()
		}
		for range c.nodes {
			n := <-ready
			for end := time.Now().Add(2 * time.Second); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
				if len(ready) > 0 {
					t.Fatalf("%s may go while %s is away", (<-ready).name, n.name)
				}
				if n.stop != nil {
					n.kill()
				}
			}
			n.daemon(nil)
		}
		time.Sleep(10 * time.Second)
		c.until("settled", c.settled)
		c.world.mu.Lock()
		defer c.world.mu.Unlock()
		for _, call := range c.world.calls[calls:] {
			if call[:5] == "start" || call[:4] == "stop" {
				t.Errorf("the restarts have moved something: %s", call)
			}
		}
	})
}

// A node does not restart while the cluster would lose its quorum without it.
func TestNoRestartWithoutQuorum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 0, noFencing...)
		c.until("all hold leases", func() bool {
			return c.nodes["b"].LeaseRemaining() > 0 && c.nodes["c"].LeaseRemaining() > 0 && c.settled()
		})
		time.Sleep(5 * time.Second)
		c.nodes["c"].powerOff()
		time.Sleep(5 * time.Second)
		follower := c.nodes["b"]
		if c.dc() == follower {
			follower = c.nodes["a"]
		}
		went := make(chan error, 1)
		go func() { went <- follower.Restart(t.Context(), 30*time.Second) }()
		time.Sleep(time.Minute)
		if len(went) > 0 {
			t.Fatalf("the node may go (%v) although the DC would be alone", <-went)
		}
		if why := follower.RestartBlocker(); !strings.HasSuffix(why, "offline: c") {
			t.Errorf("it waits because %q", why)
		}
		if follower.LeaseRemaining() <= 0 {
			t.Error("the node lost its lease while it waited")
		}
		c.nodes["c"].start(nil)
		c.until("its turn has come", func() bool { return len(went) > 0 })
		if err := <-went; err != nil {
			t.Error(err)
		}
	})
}

// No DC can grant anything to a node without a majority. It may need the restart to find the others, at a new address for example.
func TestRestartWithoutMajority(t *testing.T) {
	for _, nodes := range []int{2, 3} {
		synctest.Test(t, func(t *testing.T) {
			c := grow(t, nodes, 1, noFencing...)
			n := c.holder("r1")
			c.allBut(n, (*testNode).powerOff)
			time.Sleep(time.Second)
			began := time.Now()
			if err := n.Restart(t.Context(), 30*time.Second); err != nil || time.Since(began) > time.Second {
				t.Errorf("%d nodes: %v after %v", nodes, err, time.Since(began))
			}
		})
	}
}

// Each boot has a higher number than the one before, even if the clock says that no time has passed: some machines have
// the wrong time until the network is up. The DC takes the beats of an earlier boot for late ones and ignores them.
func TestEachBootHasAHigherNumber(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := grow(t, 1, 0, noFencing...).nodes["a"]
		for range 3 {
			before, at := n.incarnation, time.Now()
			n.halt()
			n.start(nil)
			if n.incarnation>>controller.RestartBits <= before>>controller.RestartBits {
				t.Errorf("boot %d came after boot %d, %v later", n.incarnation>>controller.RestartBits, before>>controller.RestartBits, time.Since(at))
			}
		}
	})
}

// The DC relies on the beat that gives a restart grant back, so the kernel must have the shorter lease before.
func TestRestartGrantIsKeptUntilTheGuardHasTheShorterLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 3, noFencing...)
		c.until("settled", c.settled)
		time.Sleep(5 * time.Second) // their votes and records settle
		n := c.nodes["c"]
		if err := n.Restart(t.Context(), 30*time.Second); err != nil {
			t.Fatal(err)
		}
		n.kill()
		var flushed []time.Duration
		restarting := func() bool { return command.RecordOf(c.nodes["a"].CIB(), "c").Restarting() }
		made := make(chan struct{})
		n.flushGuard = func(context.Context) {
			<-made
			flushed = append(flushed, n.LeaseRemaining())
			time.Sleep(halfSecond().Beat * 2)
			if !restarting() {
				t.Error("the grant was given back while the kernel was being told")
			}
		}
		n.daemon(nil)
		close(made)
		c.until("the grant is given back", func() bool { return !restarting() })
		if len(flushed) != 2 || flushed[0] < 20*time.Second || flushed[1] > halfSecond().NodeLease {
			t.Errorf("the guard was flushed with %v left; want the grant, and then an ordinary lease", flushed)
		}
	})
}
