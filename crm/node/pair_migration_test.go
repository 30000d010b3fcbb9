package node

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/resources"
)

// The link is cut for 5 s, from one second into the migration.
func TestPairPartsDuringALiveMigration(t *testing.T) {
	for _, takes := range []time.Duration{1200 * time.Millisecond, 3 * time.Second, 9 * time.Second} {
		for _, reported := range []resources.Code{resources.OK, resources.ErrGeneric} {
			t.Run(fmt.Sprint(takes, "/", reported), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { partDuringMigration(t, takes, reported, func(*testNode) {}) })
			})
		}
	}
}

// The new daemon's branch has no record of the migration, and its probe finds the guest stopped.
func TestSourceRestartsAfterThePairHasParted(t *testing.T) {
	for _, reported := range []resources.Code{resources.OK, resources.ErrGeneric} {
		synctest.Test(t, func(t *testing.T) {
			partDuringMigration(t, 3*time.Second, reported, func(source *testNode) {
				if _, own := source.mode().Scope.Own["db"]; own {
					t.Error("the source may start the guest without its peer")
				}
				source.kill()
				source.daemon(nil)
			})
		})
	}
}

func partDuringMigration(t *testing.T, takes time.Duration, reported resources.Code, meanwhile func(source *testNode)) {
	c, a, _ := naming{"a", "b"}.coupleWithRideOut(t)
	a.change(t, meta(`primitive id="db"`, "allow-migrate", "true"))
	c.world.change(func() {
		c.world.during = c.hypervisor(takes)
		c.world.failOn["migrate_to db a"] = reported
	})
	c.configure("constraints", `<rsc_location id="move" rsc="db" node="b" score="INFINITY"/>`)
	time.Sleep(500 * time.Millisecond)
	a.change(t, api.CIBOperation{Op: api.OpDelete, Section: "constraints", XML: `<rsc_location id="move"/>`}) // a guest that seems stopped starts on a
	time.Sleep(500 * time.Millisecond)
	c.sever()
	c.world.change(func() { delete(c.world.active["vip"], "a") }) // after this repair the log forgets the source's history
	time.Sleep(2500 * time.Millisecond)
	meanwhile(a)
	time.Sleep(2500 * time.Millisecond)
	c.net.HealAll()
	c.together()
	time.Sleep(20 * time.Second)
	c.neverTwice()
	if got := c.world.where("db"); len(got) != 1 || c.world.count("migrate_to db a") == 0 {
		t.Errorf("db runs on %v after %v", got, c.world.calls)
	}
}

// hypervisor gives migrate_to its effect on db.
func (c *testCluster) hypervisor(takes time.Duration) func(resources.Op) {
	return func(op resources.Op) {
		if op.Action != resources.ActionMigrateTo {
			return
		}
		time.Sleep(takes)
		c.world.change(func() {
			on := c.world.active["db"]
			if on[op.Node] {
				delete(on, op.Node)
				on[op.Meta["migrate_target"]] = true
			}
		})
	}
}
