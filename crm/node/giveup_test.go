package node

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/command"
	"systole/resources"
)

// on is a constraint that makes a resource prefer a node.
func on(rsc, node string) api.CIBOperation {
	return api.CIBOperation{Op: api.OpCreate, Section: "constraints", XML: fmt.Sprintf(`<rsc_location id="%s-on" rsc="%s" node="%s" score="1000"/>`, rsc, rsc, node)}
}

func create(xml string) api.CIBOperation {
	return api.CIBOperation{Op: api.OpCreate, Section: "resources", XML: xml}
}

// A node is cut off just when it has begun many starts at once. The DC must already know of the time for all their stops.
func TestBoundCoversStartsThatComeTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 0, noFencing...)
		c.allIn()
		c.world.change(func() { c.world.slow = 50 * time.Millisecond })
		var ops []api.CIBOperation
		for i := range 6 {
			ops = append(ops, create(slow(fmt.Sprint("r", i))), on(fmt.Sprint("r", i), "b"))
		}
		b := c.nodes["b"]
		c.dc().change(t, ops...)
		c.until("b starts several", func() bool { return len(b.Executor().Active()) > 2 })
		c.net.Isolate(b.addr())
		c.world.change(func() { c.world.slow = 15 * time.Second })
		time.Sleep(4 * time.Minute)
		if where := c.world.where("r0"); len(where) != 1 || where[0] == "b" {
			t.Errorf("r0 runs on %v, want one of the other nodes", where)
		}
		c.neverTwice()
	})
}

// The DC commits nothing while it plans, which takes longer than a lease in a large cluster. A node that has something
// new to promise at that time must keep its lease and its services.
func TestLeaseOutlastsASlowPlan(t *testing.T) {
	for what, change := range map[string]api.CIBOperation{
		"maintenance":   {Op: api.OpModify, Section: "crm_config", XML: `<cluster_property_set id="o"><nvpair id="m" name="maintenance-mode" value="true"/></cluster_property_set>`},
		"a longer stop": {Op: api.OpModify, Section: "resources", XML: `<op id="db-s" timeout="90s"/>`},
	} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := grow(t, 3, 0, noFencing...)
				c.allIn()
				c.dc().change(t, create(slow("db")), on("db", "b"))
				c.runsOn("db", "b")
				before := command.RecordOf(c.dc().CIB(), "b").Promise
				c.planning.Store(int64(2 * time.Second))
				c.dc().change(t, change)
				c.until("the promise is recorded", func() bool { return command.RecordOf(c.dc().CIB(), "b").Promise != before && c.settled() })
				if slices.Contains(c.world.calls, "stop db b") {
					t.Errorf("db was stopped: %v", c.world.calls)
				}
			})
		})
	}
}

// Orders count each other before the executor has them, and no longer when they do not come again.
func TestOrdersCountEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 0, noFencing...)
		c.allIn()
		covered := func(id string) bool {
			return c.nodes["b"].intake.bound.covers(resources.Op{Instance: id, Action: resources.ActionStart, Agent: resources.AgentID{Type: "Slow"}})
		}
		c.until("the first is covered", func() bool { return covered("one") })
		if covered("two") {
			t.Errorf("a bound of %v covers two stops of 20s", command.RecordOf(c.dc().CIB(), "b").Promise.GiveUp)
		}
		c.until("both are covered", func() bool { return covered("two") })
		c.until("the bound is short again", func() bool { return command.RecordOf(c.dc().CIB(), "b").Promise.GiveUp < time.Second })
	})
}
