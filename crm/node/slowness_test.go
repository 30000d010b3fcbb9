package node

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/control/controller"
)

func TestLongStallIsAnEvent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growOnDisks(t, 3, "6s")
		for _, length := range []time.Duration{time.Second / 2, 4 * time.Second, 3 * time.Second} {
			c.stallDisks("b")
			time.Sleep(length)
			c.nodes["b"].disk.Hang(false)
			time.Sleep(2 * time.Second)
		}
		story := strings.Join(c.dc().story(t), "\n")
		if !strings.Contains(story, "The disk of node b stalled for 4.0 s") || strings.Count(story, "stalled for") != 1 {
			t.Errorf("the events are:\n%s", story)
		}
	})
}

func TestDiskErrorGetsNoRideOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growOnDisks(t, 3, "6s")
		c.holder("r1").disk.Fill(true)
		c.stallDisks()
		took := c.until("r1 runs elsewhere", func() bool { return c.world.count("start r1 b")+c.world.count("start r1 c") > 0 })
		if took > halfSecond().NoProgressTimeout+time.Second {
			t.Errorf("r1 moved after %v", took)
		}
	})
}

func TestWatchdogRecordCoversTheRideOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := growDogs(t, 5*time.Second, "ride-out", "30s")
		n := c.holder("r1")
		c.until("the device may wait", func() bool { return n.watchdogRideOut.Load() == int64(30*time.Second) })
		for state := range n.CIB().Status().Each("node_state") {
			seenByOld, _ := time.ParseDuration(state.Get("watchdog"))
			if state.Get("uname") == n.name && 2*seenByOld < lease.Stretch(36*time.Second) {
				t.Errorf("a DC of 1.0.0 would wait for only twice %v", seenByOld)
			}
		}
		n.watchdogStuck.Store(true)
		c.dc().change(t, api.CIBOperation{Op: "modify", Section: "crm_config", XML: `<nvpair id="o-ride-out" value="0"/>`})
		time.Sleep(3 * time.Second)
		if wait, err := controller.WatchdogWait(n.CIB(), n.name, time.Now()); wait != 10*time.Second+lease.Stretch(30*time.Second) {
			t.Errorf("the device still has its long timeout, but the DC would wait for %v; %v", wait, err)
		}
		n.watchdogStuck.Store(false)
		c.until("the record is lowered", func() bool { return command.RecordOf(n.CIB(), n.name).WatchdogRideOut == 0 })
	})
}
