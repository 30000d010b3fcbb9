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

// takes makes a call last.
func (c *testCluster) takes(call string, span time.Duration) {
	c.world.change(func() { c.world.works = map[string]time.Duration{call: span} })
}

func (c *testCluster) crash(rsc, node string) {
	c.world.change(func() { delete(c.world.active[rsc], node) })
}

func TestRestartBesideAStalledStandby(t *testing.T) {
	for _, names := range []naming{{"a", "b"}, {"b", "a"}} {
		for _, dcStalls := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				c, active, standby := names.coupleWithRideOut(t)
				if (c.dc() == standby) != dcStalls {
					c.dc().store.HandOver(t.Context())
					time.Sleep(2 * time.Second)
				}
				standby.disk.Hang(true)
				go active.leaveNote("meanwhile")
				time.Sleep(2 * time.Second)
				c.crash("db", active.name)
				time.Sleep(15 * time.Second)
				if got := c.world.where("db"); !slices.Equal(got, []string{active.name}) {
					t.Errorf("the DC stalls: %t; db runs on %v", dcStalls, got)
				}
				time.Sleep(30 * time.Second)
				standby.disk.Hang(false)
				c.together()
				c.stays("db", active.name)
				if c.shot() > 0 {
					t.Errorf("calls: %v", c.world.calls)
				}
			})
		}
	}
}

func TestDisturbedMigration(t *testing.T) {
	back := func(c *testCluster) {
		c.dc().change(c.t, api.CIBOperation{Op: api.OpModify, Section: "constraints", XML: `<rsc_location id="move" node="a"/>`})
	}
	handOver := func(c *testCluster) {
		c.dc().store.HandOver(c.t.Context())
		time.Sleep(time.Second)
	}
	reload := func(node string) func(*testCluster) {
		return func(c *testCluster) {
			n := c.nodes[node]
			if err := n.Restart(c.t.Context(), 5*time.Second); err != nil {
				c.t.Fatal(err)
			}
			n.kill()
			n.daemon(nil)
		}
	}
	for name, story := range map[string]struct {
		happens func(*testCluster)
		endsOn  string
	}{
		"new DC":          {handOver, "b"},
		"back":            {back, "a"},
		"new DC and back": {func(c *testCluster) { handOver(c); back(c) }, "a"},
		"source reloads":  {reload("a"), "b"},
		"target reloads":  {reload("b"), "b"},
		"hiccup":          {func(c *testCluster) { c.nodes["a"].blink(2 * time.Second) }, "b"},
		"target banned": {func(c *testCluster) {
			c.configure("constraints", `<rsc_location id="off" rsc="db" node="b" score="-INFINITY"/>`)
		}, "a"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, a, _ := naming{"a", "b"}.coupleWithRideOut(t)
				a.change(t, meta(`primitive id="db"`, "allow-migrate", "true"))
				c.world.change(func() { c.world.during = c.hypervisor(6 * time.Second) })
				c.configure("constraints", `<rsc_location id="move" rsc="db" node="b" score="INFINITY"/>`)
				time.Sleep(time.Second)
				story.happens(c)
				time.Sleep(20 * time.Second)
				c.stays("db", story.endsOn)
				if c.world.count("start db a")+c.world.count("start db b") != 1 {
					t.Errorf("the guest was restarted: %v", c.world.calls)
				}
				if c.world.count("migrate_from db b") == 0 {
					t.Errorf("the migration ended halfway: %v", c.world.calls)
				}
				for r := range command.Records(a.CIB()) {
					if h := r.History("db"); h.LastFailure().Exists() || h.Migration(resources.ActionMigrateTo).Exists() {
						t.Errorf("the history on %s is not clean: %v", r.Name, c.world.calls)
					}
				}
			})
		})
	}
}

func TestStatusNamesWhatIsHeldBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, a, _ := naming{"a", "b"}.coupleWithRideOut(t)
		c.configure("constraints", dbAfterVIP)
		c.takes("start vip a", time.Minute)
		c.crash("vip", "a")
		for i := range 2 { // within one transition, and across two
			time.Sleep(11 * time.Second)
			s, _ := a.backend().Status(t.Context())
			if got := s.Transition; len(got.Awaited) != 1 || !slices.Contains(got.HeldBack, api.HeldBack{Resource: "db"}) || c.settled() {
				t.Errorf("awaited: %+v", got)
			}
			a.leaveNote(fmt.Sprint("note", i))
		}
	})
}

func TestNodeInMaintenanceIsNotJoining(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1)
		c.until("all is started", func() bool { return c.settled() && len(c.world.where("r1")) == 1 })
		n := c.holder("r1")
		n.change(t, api.CIBOperation{Op: api.OpModify, Section: "nodes", XML: `<node id="` + command.NodeID(n.CIB(), n.name) +
			`"><instance_attributes id="work"><nvpair id="work-on" name="maintenance" value="true"/></instance_attributes></node>`})
		time.Sleep(15 * time.Second)
		problems, err := n.backend().Problems(t.Context())
		if text := fmt.Sprint(problems, err); strings.Contains(text, "joining") || !strings.Contains(text, "maintenance") {
			t.Error(text)
		}
	})
}
