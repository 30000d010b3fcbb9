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

// withoutDevice gives a node needs-fencing=false, and every node an instance of a clone.
func (c *testCluster) withoutDevice(name string) *testNode {
	c.world.change(func() { c.world.failOn["fence "+name] = resources.ErrGeneric })
	c.dc().change(c.t,
		api.CIBOperation{Op: api.OpCreate, Section: "resources", XML: `<clone id="webs"><primitive id="web" class="ocf" provider="test" type="nginx"/></clone>`},
		api.CIBOperation{Op: api.OpModify, Section: "nodes", XML: fmt.Sprintf(`<node id=%q><instance_attributes id="own">
			<nvpair id="own-1" name="needs-fencing" value="false"/></instance_attributes></node>`, command.NodeID(c.dc().CIB(), name))})
	c.until("web runs everywhere", func() bool { return c.webs() == 3 && c.settled() })
	return c.nodes[name]
}

func (c *testCluster) webs() int {
	return len(slices.Concat(c.world.where("web:0"), c.world.where("web:1"), c.world.where("web:2")))
}

func TestDeadWebMachineBlocksNothing(t *testing.T) {
	withAndWithoutFencing(t, "power cut", func(t *testing.T, c *testCluster, n *testNode) {
		web := c.withoutDevice("c")
		web.powerOff()
		time.Sleep(rideOut + 3*time.Second)
		if !command.RecordOf(n.CIB(), "c").Silent() || c.world.count("fence c") > 0 {
			t.Errorf("c is not simply offline: %v", c.world.calls)
		}
		if story := strings.Join(n.story(t), "\n"); !strings.Contains(story, "Node c is lost") {
			t.Errorf("the events are:\n%s", story)
		}
		c.world.change(func() { delete(c.world.active["db"], n.name) })
		c.runsOn("db", n.name)
		web.start(nil)
		c.until("web is back", func() bool { return c.webs() == 3 })
	})
}

func TestNodeWithDataNeedsFencingWhateverItsAttribute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, n := withRideOut(t, true)
		c.withoutDevice(n.name).killBoth()
		time.Sleep(3 * rideOut)
		if on := c.world.where("db"); len(on) != 1 || c.world.count("fence "+n.name) == 0 {
			t.Errorf("db runs on %v: %v", on, c.world.calls)
		}
	})
}

func TestDataWaitsForConfirmation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 0, "stonith-enabled", "false", "unfenced-takeover", "confirm")
		a, active, idle := c.nodes["a"], c.nodes["b"], c.nodes["c"]
		allIn := func() bool { return c.settled() && active.LeaseRemaining() > 0 && idle.LeaseRemaining() > 0 }
		c.until("all are in", allIn)
		c.addOn(active, "db", "Slow")
		c.runsOn("db", active.name)
		idle.powerOff()
		time.Sleep(time.Minute)
		if !command.RecordOf(a.CIB(), idle.name).Silent() {
			t.Error("the idle node waits for a confirmation")
		}
		idle.start(nil)
		c.until("all are in", allIn)
		active.powerOff()
		time.Sleep(2 * time.Minute)
		if on := c.world.where("db"); len(on) > 0 || !command.RecordOf(a.CIB(), active.name).ProofBy.IsZero() {
			t.Fatalf("without a confirmation, db runs on %v, or is announced to", on)
		}
		if err := a.confirm(active.name); err != nil {
			t.Fatal(err)
		}
		c.until("db runs again", func() bool { return len(c.world.where("db")) == 1 })
	})
}
