package node

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/resources"
)

// A machine hangs with r1 active and no kernel guard, as with a file system. However "on" is spelt,
// r1 starts elsewhere only after the machine was fenced.
func TestSpellingOfFencingIsNoMatter(t *testing.T) {
	for _, value := range []string{"true", "Y"} {
		t.Run(value, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := grow(t, 3, 1, "stonith-enabled", value)
				n := c.holder("r1")
				n.kernel.timer.Stop()
				n.kill()
				time.Sleep(20 * time.Minute) // longer than cluster-recheck-interval
				if on, fenced := c.world.where("r1"), c.world.count("fence "+n.name); len(on) != 1 || fenced != 1 {
					t.Errorf("r1 is active on %v; %s was fenced %d times", on, n.name, fenced)
				}
			})
		})
	}
}

// These options pass through the scheduler, the controller and the executor. So each story is played in a whole cluster, without its
// option and with it.
func TestOptionsTakeEffect(t *testing.T) {
	for _, o := range []struct {
		option        string
		story         func(c *testCluster, name, value string) any
		without, with string
	}{
		{"batch-limit=2", migrationsAtOnce, "4", "2"},
		{"migration-limit=1", migrationsAtOnce, "4", "1"},
		{"cluster-delay=7s", actionTimeoutOfTheDC, "1m20s", "27s"},
		{"stonith-timeout=7s", timeForFencing, "1m0s", "7s"},
		{"timeout=7s", timeToFail, "20s", "7s"},
		{"start-delay=7s", firstCall(resources.ActionStart, "0"), "after 0s at level 0", "after 7s at level 0"},
		{"start-delay=7s", firstCall(resources.ActionMonitor, "30s"), "after 0s at level 0", "after 7s at level 0"},
		{"interval-origin=2000-01-01T00:00:17Z", firstCall(resources.ActionMonitor, "30s"), "after 0s at level 0", "after 7s at level 0"},
		{"OCF_CHECK_LEVEL=20", firstCall(resources.ActionMonitor, "30s"), "after 0s at level 0", "after 0s at level 20"},
	} {
		name, value, _ := strings.Cut(o.option, "=")
		for name, want := range map[string]string{"description": o.without, name: o.with} {
			t.Run(o.option+"/"+name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := grow(t, 3, 0, name, value).allOnline()
					time.Sleep(time.Until(c.born.Add(10 * time.Second))) // virtual time begins at midnight
					if got := fmt.Sprint(o.story(c, name, value)); got != want {
						t.Errorf("got %s, want %s", got, want)
					}
				})
			})
		}
	}
}

// withOp is r1 with one operation that has a setting.
func withOp(action resources.Action, interval, name, value string) api.CIBOperation {
	op := fmt.Sprintf(`<op id="r1-op" name="%s" interval="%s" %s="%s"/>`, action, interval, name, value)
	if name == "OCF_CHECK_LEVEL" {
		op = fmt.Sprintf(`<op id="r1-op" name="%s" interval="%s"><instance_attributes id="r1-i"><nvpair id="r1-n" name="%s" value="%s"/></instance_attributes></op>`, action, interval, name, value)
	}
	return create(`<primitive id="r1" class="ocf" provider="test" type="Toy"><operations>` + op + `</operations></primitive>`)
}

// migrationsAtOnce has four resources migrate, and returns how many did so at the same time.
func migrationsAtOnce(c *testCluster, _, _ string) any {
	ids := []string{"r1", "r2", "r3", "r4"}
	var bans []api.CIBOperation
	for _, id := range ids {
		c.dc().change(c.t, create(quick(id)), meta(`primitive id="`+id+`"`, "allow-migrate", "true"), on(id, "b"))
		c.runsOn(id, "b")
		bans = append(bans, api.CIBOperation{Op: api.OpModify, Section: "constraints", XML: `<rsc_location id="` + id + `-on" score="-INFINITY"/>`})
	}
	var now, most int
	c.world.change(func() {
		c.world.during = func(op resources.Op) {
			if op.Action == resources.ActionMigrateTo {
				c.world.change(func() { now++; most = max(most, now) })
				time.Sleep(time.Second)
				c.world.change(func() { now-- })
			}
		}
	})
	c.dc().change(c.t, bans...)
	c.until("all have left", func() bool { return c.world.count("stop r4 b") > 0 && c.settled() })
	return most
}

// actionTimeoutOfTheDC returns how long the DC waits for the result of a start.
func actionTimeoutOfTheDC(c *testCluster, _, _ string) any {
	c.world.change(func() { c.world.slow = time.Second })
	c.dc().change(c.t, create(quick("r1")))
	time.Sleep(time.Second / 2)
	for _, a := range c.dc().Controller().InFlight {
		return a.Deadline.Sub(a.Since)
	}
	return "no action"
}

// timeForFencing returns the timeout that the fence device gets.
func timeForFencing(c *testCluster, _, _ string) any {
	c.nodes["c"].powerOff()
	c.until("c is fenced", func() bool { return c.world.count("fence c") > 0 })
	return c.world.limit.Round(time.Second)
}

// timeToFail returns after how long a start that hangs is given up.
func timeToFail(c *testCluster, name, value string) any {
	c.world.change(func() { c.world.hang = "start r1 b" })
	c.dc().change(c.t, withOp(resources.ActionStart, "0", name, value), on("r1", "b"))
	return c.until("r1 runs elsewhere", func() bool { return len(c.world.where("r1")) > 0 }).Round(time.Second)
}

// firstCall says when the agent is first called for an operation, and with which check level.
func firstCall(action resources.Action, interval string) func(*testCluster, string, string) any {
	return func(c *testCluster, name, value string) any {
		began, calls := time.Now(), make(chan string, 100)
		c.world.change(func() {
			c.world.during = func(op resources.Op) {
				if op.Resource == "r1" && op.Action == action && !op.IsProbe() {
					calls <- fmt.Sprint("after ", time.Since(began).Round(time.Second), " at level ", op.CheckLevel)
				}
			}
		})
		c.dc().change(c.t, withOp(action, interval, name, value))
		c.until("the agent is called", func() bool { return len(calls) > 0 })
		return <-calls
	}
}
