package node

import (
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/resources"
)

var byDog = []string{"stonith-watchdog-timeout", "10s"}

// growDogs is a cluster without fence devices whose machines have watchdogs.
func growDogs(t *testing.T, have time.Duration, options ...string) *testCluster {
	t.Helper()
	c := grow(t, 3, 1, append(byDog, options...)...)
	for _, n := range c.nodes {
		n.halt()
		n.watchdog = have
	}
	for _, n := range c.nodes {
		n.start(nil)
	}
	c.until("r1 runs", func() bool { return len(c.world.where("r1")) == 1 && c.settled() })
	return c
}

// starve is the watchdog of a machine whose kernel guard has failed: it resets the machine
// after its time without food.
func (n *testNode) starve(alive func() bool) {
	n.kernel.timer.Stop()
	fed := time.Now()
	for time.Since(fed) < n.watchdog {
		if alive() {
			fed = time.Now()
		}
		time.Sleep(10 * time.Millisecond)
	}
	n.c.world.off(n.name)
}

func (c *testCluster) haveWatchdog() bool {
	return optionsOf(c.dc().CIB()).Truth("have-watchdog")
}

func TestWatchdogFences(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growDogs(t, 5*time.Second)
		c.until("have-watchdog is written", c.haveWatchdog)
		for value, ok := range map[string]bool{"9s": false, "12s": true, "-1": true} {
			_, err := (c.dc().Node.backend()).Propose(t.Context(), api.Proposal{DryRun: true, Operations: []api.CIBOperation{{Op: api.OpModify, Section: "crm_config",
				XML: `<nvpair id="o-stonith-watchdog-timeout" name="stonith-watchdog-timeout" value="` + value + `"/>`}}})
			if (err == nil) != ok {
				t.Errorf("stonith-watchdog-timeout=%s: %v", value, err)
			}
		}
		n := c.holder("r1")
		n.kill()
		go n.starve(func() bool { return false })
		c.until("r1 runs elsewhere", func() bool { w := c.world.where("r1"); return len(w) == 1 && w[0] != n.name && c.settled() })
		c.neverTwice()
	})
}

// A node that is well and cannot stop its resource gets no lease until its watchdog has reset it.
func TestWatchdogFencesTheLiving(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growDogs(t, 5*time.Second)
		n := c.holder("r1")
		c.world.change(func() { c.world.failOn["stop r1 "+n.name] = resources.ErrGeneric })
		go n.starve(func() bool { return n.LeaseRemaining() > 0 || len(n.Executor().Active()) == 0 })
		if _, err := (c.dc().Node.backend()).Fence(t.Context(), api.FenceRequest{Target: n.name, Action: "reboot"}); err != nil {
			t.Fatal(err)
		}
		if w := c.world.where("r1"); len(w) > 0 && w[0] == n.name {
			t.Error("fenced, and r1 still runs there")
		}
		c.until("r1 runs elsewhere", func() bool { w := c.world.where("r1"); return len(w) == 1 && w[0] != n.name })
		c.neverTwice()
	})
}

// The next DC knows nothing of the wait, and gives the node leases again.
func TestWatchdogFencingFailsWithTheDC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growDogs(t, 5*time.Second)
		dc := c.dc()
		handed := make(chan error)
		time.AfterFunc(time.Second, func() { handed <- dc.store.HandOver(t.Context()) })
		if e, err := dc.Node.backend().Fence(t.Context(), api.FenceRequest{Target: c.others(dc)[0].name}); err == nil {
			t.Errorf("the former DC reports %+v", e)
		}
		if err := <-handed; err != nil {
			t.Error(err)
		}
	})
}

// A fencing that cannot succeed costs its target no lease, even while the controller is busy with a plan.
func TestNoLeaseIsWithheldWithoutAWatchdog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growDogs(t, 5*time.Second)
		dc := c.dc()
		n := c.others(dc)[0]
		c.planning.Store(int64(3 * time.Second))
		c.set("stonith-watchdog-timeout", "0")
		time.Sleep(100 * time.Millisecond)
		if _, err := dc.Node.backend().Fence(t.Context(), api.FenceRequest{Target: n.name}); err == nil || n.LeaseRemaining() == 0 {
			t.Errorf("error %v, and %s has a lease for %v; want both", err, n.name, n.LeaseRemaining())
		}
	})
}

// Only what the node itself has written counts, not what somebody has set in the options.
func TestWatchdogByHand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growDogs(t, 5*time.Second)
		n := c.holder("r1")
		n.kill()
		n.watchdog = 0
		n.daemon(nil)
		c.until("have-watchdog is corrected", func() bool { return c.dc() != nil && !c.haveWatchdog() && n.LeaseRemaining() > 0 && c.settled() })
		if w := c.world.where("r1"); len(w) != 1 || w[0] != n.name {
			t.Fatalf("r1 runs on %v", w)
		}
		set := n.gateway.entry(command.KindCIB)
		set.Change = &command.Change{Ops: []command.Op{{Kind: cib.OpModify, Section: "crm_config",
			Data: `<nvpair id="cib-bootstrap-options-have-watchdog" value="true"/>`}}}
		if _, err := n.gateway.proposeUntilDone(t.Context(), set); err != nil {
			t.Fatal(err)
		}
		n.kernel.timer.Stop()
		n.killBoth() // r1 lives on
		time.Sleep(time.Minute)
		if w := c.world.where("r1"); len(w) != 1 || w[0] != n.name {
			t.Errorf("r1 runs on %v", w)
		}
		if c.haveWatchdog() {
			t.Error("have-watchdog stays true")
		}
		c.neverTwice()
	})
}

// A node that goes on without a lease is not reset by its watchdog.
func TestWatchdogProvesNothingOfAnIgnoringNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growDogs(t, 5*time.Second, "no-quorum-policy", "ignore")
		n := c.holder("r1")
		c.until("its policy is on record", func() bool { return command.RecordOf(c.dc().CIB(), n.name).Promise.Policy == lease.PolicyIgnore })
		n.kernel.timer.Stop()
		n.kill()
		time.Sleep(time.Minute)
		if w := c.world.where("r1"); len(w) != 1 {
			t.Errorf("r1 runs on %v", w)
		}
		c.neverTwice()
	})
}
