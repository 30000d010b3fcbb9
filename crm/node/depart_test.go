package node

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
)

// "crm cluster leave" removes a node as soon as it runs nothing. The DC must not go on waiting for that node.
func TestNodeTakenOutHoldsNobodyUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 4, 1, noFencing...).allOnline()
		holder := c.holder("r1")
		var gone *testNode
		for _, n := range c.nodes {
			if n != holder && n != c.dc() {
				gone = n
			}
		}
		if _, err := gone.Host().Drain(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := c.dc().Host().Remove(t.Context(), gone.name); err != nil {
			t.Fatal(err)
		}
		gone.kill()
		holder.powerOff()
		took := c.until("r1 runs elsewhere", func() bool { return len(c.world.where("r1")) == 1 })
		if took > 2*time.Second {
			t.Errorf("r1 moved after %v: the DC waited for the node that is out", took)
		}
		c.neverTwice()
	})
}

// A daemon is stopped while its service is unmanaged: that runs on, and starts nowhere else, also when
// somebody manages it again before the daemon is back.
func TestUnmanagedStaysBehind(t *testing.T) {
	manage := func(value string) api.CIBOperation {
		return api.CIBOperation{Op: api.OpModify, AllowCreate: true, Section: "resources", XML: `<primitive id="r1"><meta_attributes id="r1-meta"><nvpair id="r1-managed" name="is-managed" value="` + value + `"/></meta_attributes></primitive>`}
	}
	for name, options := range map[string][]string{"no fencing": noFencing, "fencing": nil} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := grow(t, 3, 1, options...).allOnline()
				c.until("settled", c.settled)
				n := c.holder("r1")
				if r := n.change(t, manage("false")); r.Code != 0 {
					t.Fatal(r)
				}
				c.until("settled", c.settled)
				c.until("the node has promised to keep it", func() bool { return n.permit.Policy().KeepsAll() })
				if _, err := n.Host().Drain(t.Context()); err == nil || !strings.Contains(err.Error(), "unmanaged resources (r1)") {
					t.Errorf("leaving for good: %v", err)
				}
				if err := n.Leave(t.Context()); err != nil {
					t.Fatal(err)
				}
				n.kill()
				c.until("a DC", func() bool { return c.dc() != nil && c.settled() })
				c.runsOn("r1", n.name)
				if got := c.world.count("fence " + n.name); got != 0 {
					t.Errorf("fenced %d times", got)
				}
				c.dc().change(t, manage("true"))
				time.Sleep(time.Minute)
				if name == "fencing" {
					if on := c.world.where("r1"); len(on) != 1 || on[0] == n.name || c.world.count("fence "+n.name) != 1 {
						t.Errorf("r1 runs on %v after %d fencings", on, c.world.count("fence "+n.name))
					}
				} else {
					c.runsOn("r1", n.name)
					n.daemon(nil)
					c.until("it is managed there again", func() bool { return c.settled() && slices.Equal(c.world.where("r1"), []string{n.name}) })
				}
				c.neverTwice()
			})
		})
	}
}

// "crm cluster leave" is broken off: the node is used again, and can leave later.
func TestBrokenOffLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...).allOnline()
		n := c.holder("r1")
		c.world.change(func() { c.world.slow = 3 * time.Second })
		short, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := n.Host().Drain(short); err == nil {
			t.Fatal("drained at once")
		}
		c.world.change(func() { c.world.slow = 0 })
		c.until("r1 moved or stayed", func() bool { return c.settled() && len(c.world.where("r1")) == 1 })
		if on := c.world.where("r1")[0]; on != n.name {
			c.move("r1", on)
		}
		c.until("the node is used again", func() bool { return c.settled() && len(c.world.where("r1")) == 1 })

		n = c.holder("r1")
		stay, err := n.Host().Drain(t.Context())
		if err != nil || slices.Contains(c.world.where("r1"), n.name) {
			t.Errorf("the second attempt: %v, r1 runs on %v", err, c.world.where("r1"))
		}
		stay()
		for _, o := range c.nodes {
			if o != n {
				c.ban("r1", o.name)
			}
		}
		c.until("what stays is used again", func() bool { return c.settled() && slices.Equal(c.world.where("r1"), []string{n.name}) })
		c.neverTwice()
	})
}

// ban keeps a resource away from a node.
func (c *testCluster) ban(rsc, node string) {
	c.t.Helper()
	c.dc().change(c.t, api.CIBOperation{Op: api.OpCreate, Section: "constraints", XML: `<rsc_location id="ban-` + rsc + node + `" rsc="` + rsc + `" node="` + node + `" score="-INFINITY"/>`})
}
