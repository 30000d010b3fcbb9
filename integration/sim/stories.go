package sim

import (
	"context"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/integration/sim/fabric"
)

// story is something that happens to a cluster at rest, while a majority stays healthy. It checks that the site runs.
type story func(*cluster, context.Context)

// playStory lets a story happen, and then ends its faults.
func (c *cluster) playStory(ctx context.Context, s story) {
	c.heal(ctx)
	c.calm(ctx)
	if c.failed() {
		return
	}
	s(c, ctx)
	c.heal(ctx)
	c.converge(ctx)
}

// calm waits until the cluster has been at rest for longer than anything lasts that earlier faults have begun: a planned
// restart, a hung disk, a slow fence device.
func (c *cluster) calm(ctx context.Context) {
	time.Sleep(4*time.Second + time.Duration(c.rng.IntN(1000))*time.Millisecond)
	c.converge(ctx)
	for _, m := range c.machines { // a slow fence device may have planned the boot of one that is on again
		m.comeBack(time.Time{})
	}
}

// anyStory draws the story with which a seed ends.
func (c *cluster) anyStory() story {
	withDC := c.rng.IntN(2) == 0
	switch kind := c.rng.IntN(4); {
	case c.canWaitForAPerson() && c.rng.IntN(4) == 0:
		return unconfirmedCrash(withDC)
	case c.isFarm() && kind > 0:
		return c.anyFarmStory(withDC)
	case c.isFarm():
		return draw(c, c.storiesWithRoles(draw(c, roles), draw(c, roles), withDC))
	case c.rng.IntN(3) == 0:
		return slowServices
	case c.rng.IntN(3) == 0:
		return drawnHiccup
	case c.paired() && (c.links == 1 || kind > 0):
		return c.anyPairStory(withDC)
	case len(c.names()) == 3 && kind == 2:
		return changeMembers(withDC, c.rng.IntN(2) == 0)
	case !c.paired() && kind == 3 && c.rng.IntN(2) == 0:
		return deadWitness(withDC, c.rng.IntN(3) == 0)
	case c.links > 1 && kind == 0:
		return brokenLink(draw(c, networkDefects), withDC, c.anyLink())
	case c.links > 1 && kind == 1:
		return lastingCopy(withDC)
	}
	return lastingDefects(draw(c, defects), withDC, draw(c, onsets))
}

func (c *cluster) anyLink() fabric.Link { return fabric.Link(1 + c.rng.IntN(c.links)) }

// votersLeave is the story of a majority of the voters that shut down one after the other. It needs nodes without a vote.
func votersLeave(c *cluster, ctx context.Context) {
	for _, n := range c.names()[:c.opts.voters/2+1] {
		if err := c.machines[n].up().Leave(ctx); err != nil {
			c.fail("%s cannot shut down: %v", n, err)
		}
		c.machines[n].powerOff()
		time.Sleep(time.Second)
	}
	c.mustWork(ctx, "a majority of the first voters has shut down")
}

// strictStory is stricterPolicy as a story.
func strictStory(c *cluster, ctx context.Context) {
	if slices.Contains(c.world.where("fs1"), c.dc().name) {
		c.dc().up().Store().HandOver(ctx)
		c.calm(ctx)
	}
	if !c.stricterPolicy(ctx) {
		c.fail("the policy cannot be changed: %s", c.describe())
	}
}

// stricterPolicy lets a node's lease end under the policy freeze. Then the node learns that the policy is stop, and promises
// that to the DC, but gets no grant. When it is cut off, the DC relies on the promise.
func (c *cluster) stricterPolicy(ctx context.Context) bool {
	on := c.world.where("fs1")
	if dc, _, _ := c.split(); dc == nil || len(on) != 1 || on[0] == dc.name {
		return false
	}
	m := c.machines[on[0]]
	defer c.pauseClients()()
	policy := func(p string) bool {
		defer time.Sleep(time.Second)
		return c.change(ctx, command.Op{Kind: cib.OpModify, Section: "crm_config", Data: `<nvpair id="o-1" value="` + p + `"/>`}) == nil
	}
	if !policy("freeze") {
		return false
	}
	c.net.Filter(func(to string, payload []byte) bool {
		messages, _ := lease.Decode(payload) // a probe has none
		return to == m.addr() && slices.ContainsFunc(messages, func(m lease.Message) bool { _, is := m.(lease.Grant); return is })
	})
	defer c.net.Filter(nil)
	time.Sleep(time.Second)
	if !policy("stop") {
		return false
	}
	time.Sleep(3 * time.Second) // the node keeps its old promise for that long
	c.net.Isolate(m.addr())
	c.until(7*time.Second+m.rideOut(), func() bool { return !slices.Contains(c.world.where("fs1"), m.name) })
	return true
}
