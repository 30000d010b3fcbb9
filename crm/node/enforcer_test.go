package node

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/command"
	"systole/resources"
)

// Without fencing the DC starts a service elsewhere when a lost node's time for its stops is over. So
// the node ends by force what still runs shortly before that: a stop that hangs or fails, or another's
// that it had to wait for, does not keep it alive. If its daemon is dead, the deputy does the same, and so does a new daemon that has no CIB.
func TestForceBeforeTheGiveUpBound(t *testing.T) {
	for _, test := range []struct {
		what string
		mood func(w *world, node string)
		kill bool
	}{
		{"stops in time", func(*world, string) {}, false},
		{"hangs", func(w *world, node string) { w.hang = "stop db " + node }, true},
		{"fails", func(w *world, node string) { w.failOn["stop db "+node] = resources.ErrGeneric }, true},
		{"has less time than at its start", func(w *world, node string) { w.hang = "stop db " + node }, true},
		{"waits for one that hangs", func(w *world, node string) {
			w.mu.Lock()
			defer w.mu.Unlock()
			w.hang, w.open["web"] = "stop web "+node, true // if a guard silenced it, a probe could find that its stop is not needed
		}, true},
	} {
		t.Run(test.what, func(t *testing.T) {
			for _, daemon := range []string{"lives", "is dead", "restarts"} {
				synctest.Test(t, func(t *testing.T) {
					c := grow(t, 3, 0, noFencing...)
					c.allIn()
					c.dc().change(t, api.CIBOperation{Op: api.OpModify, Section: "resources", XML: "<resources><group id=\"g\">" + slow("db") + quick("web") + "</group></resources>"})
					c.until("both run", func() bool { return len(c.world.where("web")) == 1 && c.settled() })
					n := c.nodes[c.world.where("web")[0]]
					if test.what == "has less time than at its start" {
						c.dc().change(t, api.CIBOperation{Op: api.OpModify, Section: "resources", XML: `<op id="db-s" timeout="5s"/>`})
						c.until("the bound is shorter", func() bool { return command.RecordOf(c.dc().CIB(), n.name).Promise.GiveUp < 10*time.Second })
					}
					test.mood(c.world, n.name)
					if daemon != "lives" {
						n.kill()
					}
					if daemon == "restarts" {
						n.daemon(nil)
					}
					c.net.Isolate(n.addr())
					cut := time.Now()
					c.until("db runs elsewhere", func() bool {
						return slices.ContainsFunc(c.world.where("db"), func(on string) bool { return on != n.name })
					})
					c.neverTwice()
					if killed := c.world.count("kill db "+n.name) > 0; killed != test.kill {
						t.Errorf("the daemon %s; ended by force: %t", daemon, killed)
					}
					if took := time.Since(cut); took > 26*time.Second {
						t.Errorf("the daemon %s; it runs elsewhere after %v", daemon, took)
					}
				})
			}
		})
	}
}
