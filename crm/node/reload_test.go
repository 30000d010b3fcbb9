package node

import (
	"errors"
	"testing"
	"testing/synctest"

	"systole/crm/api"
	"systole/crm/api/exit"
)

func TestReloadFromEveryNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...)
		holder := c.holder("r1")
		for _, n := range c.nodes {
			c.until(n.name+" has a lease", func() bool { return n.LeaseRemaining() > 0 && c.settled() })
		}
		expect := func(from *testNode, rsc, node string, want int) {
			t.Helper()
			_, err := from.backend().Resource(t.Context(), api.ResourceRequest{Verb: api.ResourceReload, Resource: rsc, Node: node})
			got := 0
			if e, ok := errors.AsType[*api.Error](err); ok {
				got = e.Code
			}
			if got != want {
				t.Errorf("%s asked for %s on %s: code %d (%v), want %d", from.name, rsc, node, got, err, want)
			}
		}
		for _, n := range c.nodes {
			expect(n, "r1", holder.name, 0)
			expect(n, "r9", holder.name, api.CodeNoSuch)
			expect(n, "r1", "stranger", api.CodeNoSuch)
			if n != holder {
				expect(holder, "r1", n.name, int(exit.NotRunning))
			}
		}
		c.world.change(func() {
			c.world.meta = `<resource-agent name="toy"><actions><action name="start"/></actions></resource-agent>`
		})
		expect(holder, "r1", holder.name, int(exit.Unimplemented))
	})
}
