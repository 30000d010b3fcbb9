package node

import (
	"strings"
	"testing"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/control/pair"
)

// returnLate lets the held lease of a machine end with its ride-out, and brings the daemon back before the peer's turn to fence.
func (n *testNode) returnLate() {
	n.killBoth()
	time.Sleep(8 * time.Second)
	n.daemon(nil)
}

func TestPairFencesWhoCannotStopAfterALateReturn(t *testing.T) {
	for reach, rsc := range map[string]string{"everything": "db", "addresses": "vip"} {
		t.Run(reach, func(t *testing.T) {
			bothWays(t, func(t *testing.T, names naming) {
				c, a, b := names.coupleWithRideOut(t)
				c.allowTakeover(reach)
				c.switches()
				if dc := c.dc(); dc.name != "a" { // so the late machine is the DC in one of the two ways
					if err := dc.Store().HandOver(t.Context()); err != nil {
						t.Fatal(err)
					}
					c.together()
				}
				c.world.change(func() { c.world.hang = "stop " + rsc + " " + a.name })
				a.returnLate()
				b.reaches(pair.Alone)
				c.runsOn("db", b.name)
				c.runsOn("vip", b.name)
				if c.world.count("fence "+a.name) != 1 || c.world.count("fence "+b.name) > 0 {
					t.Errorf("calls: %v", c.world.calls)
				}
			})
		})
	}
}

func TestPairStartsNothingThatALateMachineCannotStop(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.coupleWithRideOut(t, takesAll...)
		c.world.change(func() { c.world.hang = "stop db " + a.name })
		a.returnLate()
		for range 300 {
			time.Sleep(100 * time.Millisecond)
			last := command.RecordOf(b.CIB(), a.name).History("db").Last()
			if !last.Running() || c.world.count("start db "+b.name) > 0 {
				t.Fatalf("db counts as stopped\n%s", c.dump())
			}
		}
		c.world.change(func() { c.world.hang = "" })
		c.together()
		c.until("db runs", func() bool { return len(c.world.where("db")) == 1 })
	})
}

func TestPairWaitsForTheSlowStopsOfALateMachine(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.coupleWithRideOut(t)
		c.configure("constraints", dbAfterVIP)
		c.configure("resources", strings.Replace(slow("db2"), "20s", "60s", 1))
		c.runsOn("db2", a.name)
		c.allowTakeover("everything")
		c.world.change(func() { c.world.during = slowStopOfDB })
		a.returnLate()
		time.Sleep(2 * time.Second)
		for range 200 {
			time.Sleep(100 * time.Millisecond)
			if state := b.mode().Report.State; !state.Apart() {
				t.Errorf("the healthy machine is %s", state)
				break
			}
		}
		c.world.change(func() { c.world.during = nil })
		c.together()
		c.until("db runs", func() bool { return len(c.world.where("db")) == 1 })
		if c.world.count("fence a")+c.world.count("fence b") > 0 {
			t.Errorf("calls: %v", c.world.calls)
		}
	})
}
