package node

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
)

// slow is a resource that nothing silences at the end of a lease; its stop may take 20 s.
func slow(id string) string {
	return `<primitive id="` + id + `" class="ocf" provider="test" type="Slow"><operations><op id="` + id + `-s" name="stop" interval="0" timeout="20s"/></operations></primitive>`
}

func quick(id string) string {
	return `<primitive id="` + id + `" class="ocf" provider="test" type="Toy"/>`
}

// What is silent with the lease moves at once, whatever else ran on the lost node; the rest waits
// for its own bound. What is ordered with something slow waits with it: db is to be stopped
// before vip starts again, wherever that is.
func TestGiveUpBoundIsEachResourcesOwn(t *testing.T) {
	for _, test := range []struct {
		what, resources string
		soon, late      []string
		restarted       bool // the daemon, before its node is lost
	}{
		{"apart", quick("vip") + slow("db"), []string{"vip"}, []string{"db"}, false},
		{"after a restart", quick("vip") + slow("db"), []string{"vip"}, []string{"db"}, true},
		{"after a restart, with a monitor", strings.Replace(toy(1), "r1", "vip", -1) + slow("db"), []string{"vip"}, []string{"db"}, true},
		{"group, address first", `<group id="g">` + quick("vip") + slow("db") + `</group>`, nil, []string{"db", "vip"}, false},
		{"group, service first", `<group id="g">` + slow("db") + quick("vip") + `</group>`, nil, []string{"db", "vip"}, false},
	} {
		t.Run(test.what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := grow(t, 3, 0, noFencing...)
				c.allIn()
				r, err := c.nodes["b"].backend().Propose(t.Context(), api.Proposal{Operations: []api.CIBOperation{
					{Op: api.OpModify, Section: "resources", XML: "<resources>" + test.resources + "</resources>"},
					{Op: api.OpCreate, Section: "constraints", XML: `<rsc_location id="l1" rsc="` + test.late[0] + `" node="c" score="50"/>`},
					{Op: api.OpCreate, Section: "constraints", XML: `<rsc_colocation id="l2" rsc="vip" with-rsc="db" score="10"/>`},
				}})
				if err != nil || r.Code != 0 {
					t.Fatalf("propose: %+v, %v", r, err)
				}
				c.runsOn("vip", "c")
				c.runsOn("db", "c")
				if c.dc() == c.nodes["c"] {
					t.Fatal("c is DC: this proves nothing")
				}
				if test.restarted {
					time.Sleep(time.Minute)
					c.nodes["c"].kill()
					c.nodes["c"].daemon(nil)
					time.Sleep(time.Minute)
				}
				c.nodes["c"].powerOff()
				lost := time.Now()
				moved := func(ids []string) bool {
					return !slices.ContainsFunc(ids, func(id string) bool { return len(c.world.where(id)) != 1 })
				}
				c.until("the quick ones run elsewhere", func() bool { return moved(test.soon) })
				if took := time.Since(lost); took > time.Second {
					t.Errorf("%v moved after %v, want at once", test.soon, took)
				}
				for ; time.Since(lost) < 20*time.Second; time.Sleep(10 * time.Millisecond) {
					for _, id := range test.late {
						if on := c.world.where(id); len(on) > 0 {
							t.Fatalf("%s runs on %v %v after the loss, before its stop must have ended", id, on, time.Since(lost))
						}
					}
				}
				c.until("everything runs", func() bool { return moved(test.late) && moved(test.soon) && c.settled() })
				if took := time.Since(lost); took > 26*time.Second {
					t.Errorf("%v moved after %v", test.late, took)
				}
				for _, id := range test.soon {
					if n := c.world.count("start "+id+" a") + c.world.count("start "+id+" b"); n != 1 {
						t.Errorf("%s was started %d times elsewhere, want once", id, n)
					}
				}
				c.neverTwice()
			})
		})
	}
}

// A node whose network card only sends hears no DC: it stops what it runs when its lease ends, and that must go on elsewhere
// although its beats still come. Once it hears again, it is used again.
func TestNodeThatHearsNobody(t *testing.T) {
	for name, options := range map[string][]string{"no fencing": noFencing, "fencing": nil} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := grow(t, 3, 1, options...)
				c.until("settled", c.settled)
				if n := c.holder("r1"); n == c.dc() {
					c.move("r1", n.name)
				}
				n := c.holder("r1")
				for _, o := range c.nodes {
					if o != n {
						c.net.Cut(o.addr(), n.addr())
					}
				}
				c.until("r1 runs elsewhere", func() bool { w := c.world.where("r1"); return len(w) == 1 && w[0] != n.name })
				time.Sleep(10 * time.Second)
				if got := c.world.count("start r1 " + n.name); got > 1 {
					t.Errorf("started there %d times", got)
				}
				if options == nil { // fenced: the machine starts again
					n.powerOff()
					n.start(nil)
				}
				c.net.HealAll()
				c.until("it is a member again", func() bool { return c.settled() && n.LeaseRemaining() > 0 })
				c.neverTwice()
			})
		})
	}
}
