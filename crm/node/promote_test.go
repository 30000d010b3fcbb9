package node

import (
	"testing"
	"testing/synctest"

	"systole/crm/cib"
	"systole/crm/command"
	"systole/resources"
)

// The plan that recovers an instance from a failed promote does not promote it. The next one must, also if no agent changes a score.
func TestPromotedAfterAFailedPromote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 1, 0, noFencing...)
		c.world.change(func() {
			c.world.failOn["promote db:0 a"] = resources.ErrGeneric
			c.world.during = func(op resources.Op) {
				if op.Action == resources.ActionDemote {
					c.world.change(func() { delete(c.world.failOn, "promote db:0 a") })
				}
			}
		})
		e := c.dc().gateway.entry(command.KindCIB)
		e.Change = &command.Change{Ops: []command.Op{
			{Kind: cib.OpCreate, Section: "resources", Data: `<clone id="dbs"><meta_attributes id="m"><nvpair id="m1" name="promotable" value="true"/></meta_attributes><primitive id="db" class="ocf" provider="test" type="Toy"/></clone>`},
			{Kind: cib.OpCreate, Section: "constraints", Data: `<rsc_location id="l" rsc="dbs" role="Promoted" node="a" score="100"/>`},
		}}
		if reply, err := c.dc().Store().Propose(t.Context(), e); err != nil || reply.Err() != nil {
			t.Fatal(err, reply.Err())
		}
		c.until("db is promoted at the second attempt", func() bool { return c.world.count("promote db:0 a") == 2 && c.settled() })
	})
}
