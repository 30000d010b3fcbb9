package node

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/control/controller"
	"systole/crm/control/fencing"
	"systole/crm/control/pair"
)

// An administrator fences each node in turn. The machines are back before the device has answered.
func TestFencingTestIsOnRecord(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t)
		c.world.answersAfter = 12 * time.Second
		c.switches()
		for _, target := range []*testNode{b, a} {
			c.dc().driver.beginFencing(controller.Fence{Target: target.name, Action: "reboot"})
			time.Sleep(4 * time.Second)
			synctest.Wait() // the device has cut the power
			target.start(nil)
			time.Sleep(15 * time.Second)
			c.together()
		}
		for _, n := range []*testNode{a, b} {
			for _, target := range []string{a.name, b.name} {
				if list := n.api.fences.history.List(target); len(list) != 1 || list[0].State != fencing.Success {
					t.Errorf("the history of %s on %s: %+v", target, n.name, list)
				}
				if story := strings.Join(n.story(t), "\n"); !strings.Contains(story, target+" was fenced") || strings.Contains(story, "cancelled") {
					t.Errorf("the events on %s:\n%s", n.name, story)
				}
			}
		}
		c.neverTwice()

		stale, _, _ := a.api.fences.history.Shared()
		a.api.fences.history.Forget("")
		time.Sleep(2 * time.Second)
		b.api.fences.history.Merge(stale)
		if list := b.api.fences.history.List(""); list != nil {
			t.Errorf("after a cleanup: %+v", list)
		}
	})
}

func TestLateDeviceHoldsNothingUp(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t)
		c.world.mute.Store(true)
		c.switches()
		c.dc().driver.beginFencing(controller.Fence{Target: b.name, Action: "reboot"})
		time.Sleep(4 * time.Second)
		synctest.Wait() // the device has cut the power
		b.start(nil)
		c.together()
		c.world.mute.Store(false)
		b.powerOff()
		began := time.Now()
		a.reaches(pair.Alone)
		if took := time.Since(began); took > 10*time.Second {
			t.Errorf("the next fencing took %v", took)
		}
	})
}
