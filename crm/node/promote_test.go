package node

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/planning/status"
	"systole/resources"
)

// The plan that recovers an instance from a failed promote does not promote it. The next one must, also if no agent changes a score.
func TestPromotedAfterAFailedPromote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { promotedAtSecondAttempt(t) })
}

// The demote replaces the record of the promotion, which was all that showed that the failure had healed.
func TestDemoteDoesNotReviveAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := promotedAtSecondAttempt(t)
		demotes := c.world.count("demote db:0 a")
		stops := c.world.count("stop db:0 a")
		proposeOps(t, c, command.Op{Kind: cib.OpModify, Section: "constraints", Data: `<rsc_location id="l" score="-INFINITY"/>`})
		c.until("db is demoted", func() bool { return c.world.count("demote db:0 a") > demotes && c.settled() })

		s := status.Unpack(c.dc().CIB().Root(), time.Now())
		failed := slices.ContainsFunc(s.Resources, func(r status.Resource) bool { return r.Failed })
		if restarted := c.world.count("stop db:0 a") > stops; failed || restarted {
			t.Errorf("after a clean demote, db counts as failed: %v; it was restarted: %v", failed, restarted)
		}
	})
}

func promotedAtSecondAttempt(t *testing.T) *testCluster {
	c := grow(t, 1, 0, noFencing...)
	c.world.change(func() {
		c.world.failOn["promote db:0 a"] = resources.ErrGeneric
		c.world.during = func(op resources.Op) {
			if op.Action == resources.ActionDemote {
				c.world.change(func() { delete(c.world.failOn, "promote db:0 a") })
			}
		}
	})
	proposeOps(t, c,
		command.Op{Kind: cib.OpCreate, Section: "resources", Data: `<clone id="dbs"><meta_attributes id="m"><nvpair id="m1" name="promotable" value="true"/></meta_attributes><primitive id="db" class="ocf" provider="test" type="Toy"/></clone>`},
		command.Op{Kind: cib.OpCreate, Section: "constraints", Data: `<rsc_location id="l" rsc="dbs" role="Promoted" node="a" score="100"/>`})
	c.until("db is promoted at the second attempt", func() bool { return c.world.count("promote db:0 a") == 2 && c.settled() })
	return c
}

func proposeOps(t *testing.T, c *testCluster, ops ...command.Op) {
	t.Helper()
	e := c.dc().gateway.entry(command.KindCIB)
	e.Change = &command.Change{Ops: ops}
	if reply, err := c.dc().Store().Propose(t.Context(), e); err != nil || reply.Err() != nil {
		t.Fatal(err, reply.Err())
	}
}
