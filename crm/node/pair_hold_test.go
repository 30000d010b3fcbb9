package node

import (
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
)

func (c *testCluster) neverStopped(rsc, node string) {
	c.t.Helper()
	c.stays(rsc, node)
	if c.world.count("stop "+rsc+" "+node)+c.world.count("kill "+rsc+" "+node) > 0 {
		c.t.Errorf("%s was stopped on %s: %v", rsc, node, c.world.calls)
	}
}

// With its deputy, the end of the held lease is the deputy's work. Without, it is that of the next daemon's enforcer, as after a stall.
var daemonEnds = map[string]func(*testNode){"deputy": (*testNode).kill, "keeper": (*testNode).killBoth}

func TestHeldLeaseSparesWhatThePeerMayNotTake(t *testing.T) {
	for name, story := range map[string]struct {
		reach   string
		changes []api.CIBOperation
		vip     string // where it is while the daemon is dead
	}{
		"data":             {"addresses", nil, "b"},
		"unmanaged":        {"everything", []api.CIBOperation{meta(`primitive id="db"`, "is-managed", "false")}, "b"},
		"node maintenance": {"everything", []api.CIBOperation{flag("nodes", `node id="1"`, "instance_attributes", "maintenance", "true")}, "a"},
	} {
		for who, end := range daemonEnds {
			t.Run(name+"/"+who, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c, a, _ := couple(t, takeover(story.reach)...)
					for _, change := range story.changes {
						a.change(t, change)
					}
					time.Sleep(time.Second)
					end(a)
					time.Sleep(5 * time.Second)
					c.stays("vip", story.vip)
					a.daemon(nil)
					c.together()
					c.neverStopped("db", "a")
					if stopped := c.world.count("stop vip a") > 0; stopped != (story.vip == "b") {
						t.Errorf("calls: %v", c.world.calls)
					}
					c.neverTwice()
				})
			})
		}
	}
}

func TestHeldLeaseFollowsTheOption(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, _ := couple(t, takeover("addresses")...)
		a.change(t, api.CIBOperation{Op: api.OpModify, Section: "crm_config", XML: `<nvpair id="o-two-node-takeover" value="everything"/>`})
		time.Sleep(time.Second)
		if !a.NeedsReset() {
			t.Error("the watchdog would not end db")
		}
		a.kill()
		c.runsOn("db", "b")
		c.neverTwice()
	})
}

// Neither the kill nor the watchdog reaches the database when the address does not stop.
func TestHeldLeaseSparesDataFromForce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, _ := couple(t, takeover("addresses")...)
		c.world.change(func() { c.world.hang = "stop vip a" })
		a.killBoth()
		time.Sleep(5 * time.Second)
		a.daemon(nil)
		c.until("vip is killed", func() bool { return c.world.count("kill vip a") > 0 })
		if a.NeedsReset() {
			t.Error("the watchdog would reset the machine")
		}
		c.neverStopped("db", "a")
		c.neverStopped("vip", "b")
	})
}

// An address that must stay with the database cannot be taken, so not even the kernel guard touches it.
func TestHeldLeaseSparesAnAnchoredAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, _ := couple(t, takeover("addresses")...)
		c.configure("constraints", `<rsc_colocation id="with" rsc="vip" with-rsc="db" score="INFINITY"/>`)
		time.Sleep(time.Second)
		a.kill()
		c.stays("vip", "a")
		a.daemon(nil)
		c.together()
		c.neverStopped("vip", "a")
	})
}
