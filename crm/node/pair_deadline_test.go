package node

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/api/problem"
	"systole/crm/control/pair"
	"systole/resources"
)

// coupleWithLongStops takes everything, and has a database whose stop may take two minutes.
func coupleWithLongStops(t *testing.T, options ...string) (c *testCluster, a, b *testNode) {
	t.Helper()
	c, a, b = couple(t, slices.Concat(takesAll, options)...)
	a.change(t, api.CIBOperation{Op: api.OpModify, Section: "resources", XML: `<op id="db-s" timeout="120s"/>`})
	a.change(t, meta(`primitive id="db"`, "target-role", "Stopped"))
	c.until("db stops", func() bool { return len(c.world.where("db")) == 0 })
	a.change(t, meta(`primitive id="db"`, "target-role", "Started"))
	c.runsOn("db", "a")
	time.Sleep(time.Second)
	return c, a, b
}

// pairProblem is the zero value while the two are together.
func (n *testNode) pairProblem(t *testing.T) problem.Problem {
	all, err := n.Backend().Problems(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range all {
		if p.Kind == problem.PairWaits {
			return p
		}
	}
	return problem.Problem{}
}

func TestPairTakesOverAtTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, b := coupleWithLongStops(t, "takeover-deadline", "10s", "ride-out", "10s")
		c.world.change(func() { c.world.slow = 2 * time.Second })
		a.powerOff()
		cut := time.Now()
		var reported string
		var took time.Duration
		for range 60 {
			time.Sleep(250 * time.Millisecond)
			p := b.pairProblem(t)
			reported += p.Summary + "\n"
			if p.Handling == problem.NeedsPerson {
				t.Errorf("after %v: %+v", time.Since(cut), p)
			}
			if len(c.world.where("db")) == 0 {
				took = time.Since(cut)
			}
		}
		if took.Round(time.Second) != 12*time.Second {
			t.Errorf("db was down for %v", took)
		}
		if !strings.Contains(reported, "takeover in 8s") || !strings.Contains(reported, "takeover in 2s") {
			t.Errorf("there is no countdown:\n%s", reported)
		}
	})
}

func TestPairWithoutADeadlineKeepsItsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, b := coupleWithLongStops(t)
		a.powerOff()
		c.stays("db")
		if p := b.pairProblem(t); p.Handling != problem.Recovering || !strings.Contains(p.Cause, "takes over everything in 1m") {
			t.Errorf("%+v", p)
		}
	})
}

func TestPairKillsBeforeTheDeadline(t *testing.T) {
	isolate := func(a *testNode) {
		a.unplugged.Store(true)
		a.c.sever()
	}
	for name, fault := range map[string]func(*testNode){
		"isolated":    isolate,
		"dead daemon": (*testNode).kill,
		"both": func(a *testNode) {
			isolate(a)
			time.Sleep(time.Second + a.permit.RideOut())
			a.kill()
		},
	} {
		for _, rideOut := range []string{"0", "10s"} {
			t.Run(name+"/"+rideOut, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c, a, _ := coupleWithLongStops(t, "takeover-deadline", "10s", "ride-out", rideOut)
					c.world.change(func() { c.world.hang = "stop db a" })
					fault(a)
					c.until("db starts on b", func() bool { return c.world.count("start db b") > 0 })
					if got := c.world.where("db"); len(got) != 1 || c.world.count("kill db a") == 0 {
						t.Errorf("db is on %v", got)
					}
				})
			})
		}
	}
}

func TestPairKillsNothingThatStopsOrStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, b := coupleWithLongStops(t, "takeover-deadline", "10s")
		a.change(t, meta(`primitive id="vip"`, "is-managed", "false"))
		c.world.change(func() { c.world.slow = time.Second })
		time.Sleep(time.Second)
		c.unplug(a, b)
		if c.world.count("kill db a")+c.world.count("kill vip a")+c.world.count("stop vip a") > 0 {
			t.Errorf("calls: %v", c.world.calls)
		}
	})
}

func TestPairTakesAServiceWithoutSharedData(t *testing.T) {
	for shared, handling := range map[string]problem.Handling{"false": problem.Retrying, "true": problem.NeedsPerson} {
		synctest.Test(t, func(t *testing.T) {
			c, a, b := couple(t, takeover("addresses")...)
			a.change(t, meta(`primitive id="db"`, "shared-data", shared))
			time.Sleep(time.Second)
			a.kill()
			time.Sleep(15 * time.Second)
			moved := slices.Equal(c.world.where("db"), []string{"b"})
			if p := b.pairProblem(t); moved != (shared == "false") || p.Handling != handling {
				t.Errorf("shared-data=%s: db is on %v; %+v", shared, c.world.where("db"), p)
			}
		})
	}
}

// As with DRBD, the promotion takes the hold.
func TestPairTakesTheHoldWithoutProof(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, b := coupleWithLongStops(t, "takeover-deadline", "10s")
		hold := pair.Hold{ID: pair.HoldPrefix + "-r0-mirrors", RuleID: "hr", ExpressionID: "he", Clone: "mirrors", Role: "Master", Node: "b"}
		takeHold := func() error { return b.create("constraints", hold.Element().String()) }
		agent := func(op resources.Op) {
			time.Sleep(10 * time.Millisecond)
			switch {
			case op.Instance != "mirror", op.Action == resources.ActionMonitor:
			case op.Action == resources.ActionStop:
				c.world.mirrorSays(op.Node, resources.NotRunning)
			case op.Action == resources.ActionPromote && (op.Node == "a" || takeHold() == nil):
				c.world.mirrorSays(op.Node, resources.RunningPromoted)
			default:
				c.world.mirrorSays(op.Node, 0)
			}
		}
		c.world.change(func() { c.world.during = agent })
		c.configure("resources", `<clone id="mirrors"><meta_attributes id="mm"><nvpair id="mp" name="promotable" value="true"/></meta_attributes>`+
			watchedAs("mirror", "Slow")+`</clone>`)
		a.change(t, flag("nodes", `node id="1"`, "instance_attributes", "master-mirror", "1000"))
		a.change(t, flag("nodes", `node id="2"`, "instance_attributes", "master-mirror", "10"))
		time.Sleep(3 * time.Second)

		a.powerOff()
		c.world.mirrorSays("a", resources.NotRunning)
		time.Sleep(5 * time.Second)
		if takeHold() == nil {
			t.Fatal("b has the hold before the deadline")
		}
		has := func(n *testNode) bool { return n.CIB().Section("constraints").Find(hold.ID) != nil }
		c.until("b has the hold", func() bool { return has(b) })
		time.Sleep(time.Second)
		renewal := api.Proposal{Operations: []api.CIBOperation{{Op: "bump"}}}
		if r, err := b.Backend().Propose(api.WithPeer(t.Context(), api.Peer{User: "root"}), renewal); err != nil || r.Code != 0 {
			t.Errorf("renewing the hold: %+v, %v", r, err)
		}
		b.killBoth()
		b.daemon(nil)
		c.until("b has the hold after a restart", func() bool { return has(b) })
		time.Sleep(15 * time.Second)
		a.start(nil)
		c.together()
		c.until("the log has the hold", func() bool { return has(a) })
		time.Sleep(3 * time.Second)
		for node := range c.nodes {
			if c.world.count("promote mirror:0 "+node)+c.world.count("promote mirror:1 "+node) != 1 {
				t.Errorf("%s was not promoted exactly once: %v", node, c.world.calls)
			}
		}
	})
}
