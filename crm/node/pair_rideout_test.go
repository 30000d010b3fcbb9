package node

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/control/pair"
	"systole/resources"
)

// coupleWithRideOut is couple with the default ride-out, a device that reports power, and an alert.
func (names naming) coupleWithRideOut(t *testing.T, options ...string) (c *testCluster, a, b *testNode) {
	t.Helper()
	c, a, b = names.couple(t, slices.Concat(options, []string{"ride-out", "6s"})...)
	c.world.saysOn.Store(true)
	c.configure("configuration", `<alerts><alert id="mail" path="/bin/mail"/></alerts>`)
	time.Sleep(10 * time.Second)
	c.world.change(func() { c.world.alerts = nil })
	return c, a, b
}

// pairIsUnharmed checks that nobody was fenced, that db has stayed, and that no failure was counted.
func (c *testCluster) pairIsUnharmed(home *testNode) {
	c.t.Helper()
	c.together()
	c.neverStopped("db", home.name)
	for r := range command.Records(home.CIB()) {
		if c.world.count("fence "+r.Name) > 0 {
			c.t.Errorf("%s was fenced", r.Name)
		}
		for name := range r.Attributes() {
			if strings.HasPrefix(name, "fail-count-") {
				c.t.Errorf("%s has %s", r.Name, name)
			}
		}
	}
}

// allowTakeover sets the option in a pair that has a fence device.
func (c *testCluster) allowTakeover(reach string) {
	c.configure("crm_config", `<cluster_property_set id="t"><nvpair id="t-t" name="two-node-takeover" value="`+reach+`"/></cluster_property_set>`)
	time.Sleep(time.Second)
}

const dbAfterVIP = `<rsc_order id="o1" first="vip" then="db"/>`

func TestPairRidesOutANetworkLoss(t *testing.T) {
	for name, options := range map[string][]string{"fencing": nil, "tie-breaker": {"two-node-tiebreaker", "192.0.2.1"}, "everything": takesAll} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, names naming) {
				c, a, b := names.coupleWithRideOut(t, options...)
				c.configure("constraints", dbAfterVIP)
				time.Sleep(time.Second)
				known := len(b.story(t))
				a.unplugged.Store(true)
				c.sever()
				time.Sleep(5 * time.Second)
				if r := b.mode().Report; r.NeedsAttention() || !strings.Contains(r.Sentence(), "within ride-out") {
					t.Errorf("meanwhile: %s", r.Sentence())
				}
				a.unplugged.Store(false)
				c.net.HealAll()
				c.pairIsUnharmed(a)
				c.neverTwice()
				// Either may win the election that follows.
				newEvents := slices.DeleteFunc(b.story(t)[known:], func(e string) bool { return strings.Contains(e, "is now the DC") })
				if len(newEvents) != 1 || !strings.Contains(newEvents[0], "out of contact for 5.") {
					t.Errorf("events:\n%s", strings.Join(newEvents, "\n"))
				}
				c.world.change(func() {
					if len(c.world.alerts) > 0 {
						t.Errorf("alerts: %q", c.world.alerts)
					}
				})
			})
		})
	}
}

func TestPairMovesOnlyAQuickAddressInAHiccup(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.coupleWithRideOut(t, takesAll...)
		a.unplugged.Store(true)
		c.sever()
		took := c.until("vip has moved", func() bool { return slices.Equal(c.world.where("vip"), []string{b.name}) })
		if took > 3*a.Node.timing.DetectWithin {
			t.Errorf("it took %v", took)
		}
		time.Sleep(5*time.Second - took)
		a.unplugged.Store(false)
		c.net.HealAll()
		c.pairIsUnharmed(a)
		c.runsOn("vip", b.name)
	})
}

func TestPairRidesOutADeadDaemon(t *testing.T) {
	for who, end := range daemonEnds {
		t.Run(who, func(t *testing.T) {
			bothWays(t, func(t *testing.T, names naming) {
				c, a, b := names.coupleWithRideOut(t, takesAll...)
				end(a)
				time.Sleep(5 * time.Second)
				a.daemon(nil)
				c.pairIsUnharmed(a)
				c.runsOn("vip", b.name)
			})
		})
	}
}

func TestPairFencesAfterTheRideOut(t *testing.T) {
	for saysOn, want := range map[bool]time.Duration{true: 6 * time.Second, false: 0} {
		bothWays(t, func(t *testing.T, names naming) {
			c, a, b := names.coupleWithRideOut(t, "two-node-tiebreaker", "192.0.2.1")
			c.world.saysOn.Store(saysOn)
			a.powerOff()
			took := c.until("the fencing", func() bool { return c.world.count("fence "+a.name) > 0 })
			if took.Truncate(time.Second) != want {
				t.Errorf("it took %v, want %v", took, want)
			}
			c.runsOn("db", b.name)
		})
	}
}

func TestPairAlertsAfterTheRideOut(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, _ := names.coupleWithRideOut(t, noFencing...)
		a.powerOff()
		time.Sleep(8 * time.Second)
		var reported string
		c.world.change(func() { reported = strings.Join(c.world.alerts, "\n") })
		if !strings.Contains(reported, "is known to be off") || !strings.Contains(reported, "node "+a.name+" lost") {
			t.Errorf("alerts:\n%s", reported)
		}
	})
}

// The deputy must not begin a ride-out of its own.
func TestPairDaemonDiesWhileIsolated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, b := naming{"a", "b"}.coupleWithRideOut(t, takesAll...)
		a.unplugged.Store(true)
		c.sever()
		time.Sleep(5 * time.Second)
		a.kill()
		time.Sleep(2 * time.Second)
		if len(c.world.where("db")) > 0 {
			t.Errorf("db is on %v", c.world.where("db"))
		}
		c.runsOn("db", b.name)
	})
}

func TestPairDoesNotFenceAPeerThatIsStopping(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, _ := names.coupleWithRideOut(t)
		c.allowTakeover("everything")
		c.configure("resources", strings.Replace(watchedAs("db2", "Slow"), `timeout="2s"`, `timeout="40s"`, 1))
		c.runsOn("db2", a.name)
		time.Sleep(time.Second)
		c.world.change(func() { c.world.during = slowStopOfDB })
		a.killBoth()
		time.Sleep(7 * time.Second)
		a.daemon(nil)
		time.Sleep(time.Minute)
		c.together()
		if c.world.count("fence a")+c.world.count("fence b") > 0 || c.world.count("stop db2 "+a.name) == 0 {
			t.Errorf("calls: %v", c.world.calls)
		}
		c.runsOn("db2", a.name)
	})
}

func slowStopOfDB(op resources.Op) {
	if op.Action == resources.ActionStop && op.Resource == "db2" {
		time.Sleep(25 * time.Second)
	}
}

func TestPairRidesOutStalledDisks(t *testing.T) {
	for _, stalled := range [][]string{{"a"}, {"b"}, {"a", "b"}} {
		synctest.Test(t, func(t *testing.T) {
			c, a, _ := naming{"a", "b"}.coupleWithRideOut(t)
			c.allowTakeover("addresses")
			for _, name := range stalled {
				c.nodes[name].disk.Hang(true)
			}
			go a.leaveNote("meanwhile")
			time.Sleep(58 * time.Second)
			if a.mode().Report.State != pair.Together {
				t.Errorf("%v stalled: %s", stalled, a.mode().Report.Sentence())
			}
			for _, name := range stalled {
				c.nodes[name].disk.Hang(false)
			}
			c.pairIsUnharmed(a)
			c.neverStopped("vip", "a")
		})
	}
}

// mirrorSays sets the result of a node's monitors, whichever instance of the clone they name.
func (w *world) mirrorSays(node string, code resources.Code) {
	w.change(func() {
		w.failOn["monitor mirror:0 "+node] = code
		w.failOn["monitor mirror:1 "+node] = code
	})
}

// The quick address makes both machines dirty, so all is probed again, and the results come in any order.
func TestPairKeepsAPromotedStackThroughAHiccup(t *testing.T) {
	stack := []string{"mirror", "fs", "app"}
	for _, slow := range stack {
		synctest.Test(t, func(t *testing.T) {
			c, a, b := naming{"a", "b"}.coupleWithRideOut(t, takesAll...)
			agent := func(op resources.Op) {
				switch {
				case op.Action == resources.ActionStart && op.Instance == "mirror":
					c.world.mirrorSays(op.Node, 0)
				case op.Action == resources.ActionPromote:
					c.world.mirrorSays(op.Node, resources.RunningPromoted)
				case op.Action == resources.ActionMonitor && op.Interval == 0 && op.Instance == slow:
					time.Sleep(time.Second)
				}
			}
			c.world.change(func() { c.world.during = agent })
			c.configure("resources", `<clone id="mirrors"><meta_attributes id="mm"><nvpair id="mp" name="promotable" value="true"/></meta_attributes>`+
				watchedAs("mirror", "Slow")+`</clone>`)
			a.change(t, flag("nodes", `node id="1"`, "instance_attributes", "master-mirror", "100"))
			c.configure("constraints", `<rsc_location id="ml" rsc="mirrors" role="Promoted" node="a" score="1"/>`)
			c.configure("resources", `<group id="site">`+watchedAs("fs", "Slow")+watchedAs("app", "Slow")+`</group>`)
			c.configure("constraints", `<rsc_colocation id="with" rsc="site" with-rsc="mirrors" with-rsc-role="Promoted" score="INFINITY"/>`)
			c.configure("constraints", `<rsc_order id="after" first="mirrors" first-action="promote" then="site" then-action="start"/>`)
			time.Sleep(10 * time.Second)
			c.runsOn("app", "a")
			// b gets its score last. Otherwise the group could start there before it has its constraints, and stay.
			a.change(t, flag("nodes", `node id="2"`, "instance_attributes", "master-mirror", "100"))
			time.Sleep(10 * time.Second)
			c.runsOn("app", "a")
			c.world.change(func() { c.world.calls = nil })

			a.unplugged.Store(true)
			c.sever()
			time.Sleep(5 * time.Second)
			a.unplugged.Store(false)
			c.net.HealAll()
			c.pairIsUnharmed(a)
			c.runsOn("vip", b.name)
			c.world.change(func() {
				harms := func(call string) bool { return !strings.HasPrefix(call, "monitor") && !strings.Contains(call, "vip") }
				if slices.ContainsFunc(c.world.calls, harms) || !slices.Contains(c.world.calls, "monitor app a") {
					t.Errorf("with a slow probe of %s: %q", slow, c.world.calls)
				}
			})
		})
	}
}

func TestPairGivesUpADCWhoseDiskStaysStalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, _, _ := naming{"a", "b"}.coupleWithRideOut(t)
		dc := c.dc()
		dc.disk.Hang(true)
		defer dc.disk.Hang(false)
		tried := make(chan string, 1)
		c.world.device = func(target string) {
			select {
			case tried <- target:
			default:
			}
		}
		go dc.leaveNote("meanwhile")
		time.Sleep(time.Minute)
		c.until("a fencing begins", func() bool { return len(tried) > 0 })
		if target := <-tried; target != dc.name {
			t.Errorf("%s is fenced", target)
		}
	})
}
