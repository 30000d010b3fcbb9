package node

import (
	"testing"
	"testing/synctest"
	"time"

	"systole/resources"
)

const retriedUnit = `<primitive id="r1" class="systemd" type="nginx"><operations><op id="r1-m" name="monitor" interval="1s"/></operations>
<meta_attributes id="r1-meta"><nvpair id="r1-retry" name="failure-retry" value="1s"/></meta_attributes></primitive>`

// The survivor of a pair backs off, and notices in the middle of a pause that its unit was started by hand.
func TestRetryOnABranch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 2, 0, noFencing...).allOnline()
		c.dc().change(t, create(retriedUnit), on("r1", "a"))
		c.runsOn("r1", "a")
		time.Sleep(10 * time.Second)
		c.nodes["b"].powerOff()
		a := c.nodes["a"]
		c.until("a branch", func() bool { return a.mode().Scope != nil })
		before := c.world.count("start r1 a")
		c.world.change(func() {
			c.world.failOn["start r1 a"] = resources.ErrGeneric
			clear(c.world.active["r1"])
		})
		time.Sleep(52 * time.Second)
		if starts := c.world.count("start r1 a") - before; starts != 6 {
			t.Errorf("%d starts, want those after 0, 2, 6, 14, 30 and 46 s", starts)
		}
		c.world.change(func() { c.world.active["r1"]["a"] = true })
		time.Sleep(time.Second)
		count, failed := transient(a.CIB(), "a", "fail-count-r1#start_0")
		if failed || !a.record().History("r1").Last().Running() {
			t.Errorf("the unit has not been noticed; its fail count is %q", count)
		}
	})
}
