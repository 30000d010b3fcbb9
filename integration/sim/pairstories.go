package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/control/pair"
	"systole/integration/sim/fabric"
)

// This file has the stories that happen to a pair at rest.

// anyPairStory draws one that fits the mode.
func (c *cluster) anyPairStory(withDC bool) story {
	either := c.rng.IntN(2) == 0
	all := []story{idleGoes(withDC, either), changeMembers(withDC, either), brokenPeer(draw(c, defects), withDC, either)}
	switch {
	case c.fencing && c.takeover == pair.Addresses && !c.tieBreaker:
		all = append(all, twoClaimants(withDC, true, either))
	case c.fencing:
		all = append(all, brokenPeer(draw(c, diskDefects), withDC, false))
	case c.takeover == pair.Nothing:
		all = append(all, cutCable, falseConfirmations)
	case c.tieBreaker:
		all = append(all, cutCable, activeReturns(withDC))
	default:
		all = append(all, cutCable, activeReturns(withDC), twoClaimants(withDC, either, c.rng.IntN(2) == 0))
	}
	return draw(c, append(all, c.storiesWithRoles(draw(c, roles), draw(c, roles), either)...))
}

// storiesWithRoles lists those stories about an active and an idle machine that fit the mode.
func (c *cluster) storiesWithRoles(dc, victim role, either bool) []story {
	all := []story{lostCarrier(dc, victim), bothShutDown(dc, either), draw(c, restores(dc, victim)).play}
	finds := []homecoming{soundNetwork, lateCarrier, wasRemoved}
	if c.tieBreaker {
		all = append(all, switchReboots(dc, either), deafActive(dc), gatewayDropsPings(dc, victim))
		all = append(all, firewalled(dc, either))
		finds = append(finds, latePort)
	}
	if c.world.hasLAN {
		all = append(all, lostLAN(dc, victim), crossoverLAN(dc, victim))
	}
	if c.world.hasLAN && !c.fencing {
		all = append(all, lanSwitchFails(dc))
	}
	if c.fencing {
		all = append(all, failedStop(dc), fenceRace(dc, victim, time.Duration(c.rng.IntN(8))*time.Second))
	} else {
		all = append(all, nodeMaintenance(dc, victim))
	}
	if c.fencing && c.takeover == pair.Nothing {
		all = append(all, bothSeemDead(dc))
	}
	if c.reach() < pair.Everything {
		all = append(all, failedShutdown(dc))
	}
	return append(all, trueConfirmation(dc, draw(c, finds)))
}

// stick makes resources stay where they are.
func (c *cluster) stick(ctx context.Context) {
	c.must(c.change(ctx, command.Op{Kind: cib.OpModify, Section: "configuration", AllowCreate: true,
		Data: `<configuration><rsc_defaults><meta_attributes id="d"><nvpair id="d-s" name="resource-stickiness" value="1000"/></meta_attributes></rsc_defaults></configuration>`}))
	c.converge(ctx)
}

func (c *cluster) must(err error) {
	if err != nil && !c.failed() {
		c.fail("a step of the story has failed: %v: %s", err, c.describe())
	}
}

// gather moves all services away from a machine of a pair, and lets them stay on the other one.
func (c *cluster) gather(ctx context.Context, from *machine) {
	c.stick(ctx)
	c.must(c.ban(ctx, ".", from.name))
	c.calm(ctx)
	c.must(c.want(ctx, "", ""))
	c.calm(ctx)
}

// unstopped returns a check that since this call nothing has stopped on some machines, and no address was silent there.
func (c *cluster) unstopped(despite string, names ...string) (check func()) {
	return c.unchanged(despite+", and a service is interrupted", names, func(m *machine) int { return m.stops + m.falls })
}

// untouched is unstopped, and nothing may start there either.
func (c *cluster) untouched(despite string, names ...string) (check func()) {
	return c.unchanged(despite+", and a service starts or is interrupted", names, func(m *machine) int { return m.starts + m.stops + m.falls })
}

func (c *cluster) unchanged(complaint string, names []string, count func(*machine) int) (check func()) {
	sum := func() (n int) {
		c.world.mu.Lock()
		defer c.world.mu.Unlock()
		for _, name := range names {
			n += count(c.machines[name])
		}
		return n
	}
	before := sum()
	return func() {
		if sum() != before && !c.failed() {
			c.fail("%s on %v", complaint, names)
		}
	}
}

// idleGoes is the story of the idle machine's death or orderly leave, and of its return. Nothing on the other one may be interrupted.
func idleGoes(withDC, inOrder bool) story {
	return func(c *cluster, ctx context.Context) {
		idle := c.minority(withDC)[0]
		c.gather(ctx, idle)
		defer c.untouched(fmt.Sprintf("the idle %s goes (in good order: %v) and comes back", idle.name, inOrder), c.peer(idle).name)()
		if inOrder {
			idle.shutDown(ctx, time.Time{})
			if !c.until(time.Second, func() bool { return c.want(ctx, "", "") == nil }) {
				c.fail("%s has left, and its peer takes no change: %s", idle.name, c.describe())
			}
		} else {
			idle.powerOff()
		}
		time.Sleep(time.Duration(c.rng.IntN(10_000)) * time.Millisecond)
		c.heal(ctx)
		c.calm(ctx)
	}
}

// powerCutOf is the story of a machine that stays off. A pair without fencing needs the administrator's word.
func powerCutOf(withDC bool) story {
	return func(c *cluster, ctx context.Context) { c.goOnWithout(ctx, c.minority(withDC)[0]) }
}

func (c *cluster) goOnWithout(ctx context.Context, m *machine) {
	m.powerOff()
	if c.paired() && !c.fencing {
		time.Sleep(time.Second)
		_, err := c.confirmOff(ctx, m)
		c.must(err)
	}
	c.mustWork(ctx, m.name+" is off")
}

// brokenPeer is the story of a machine of a pair that stays half-broken. With fencing the site must run. Without, that takes a person.
func brokenPeer(defect fabric.Defect, withDC, boots bool) story {
	return func(c *cluster, ctx context.Context) {
		m := c.minority(withDC)[0]
		if boots {
			c.reboot(m.name)
		}
		m.impair(defect, fabric.AllLinks)
		despite := fmt.Sprintf("%s has the defect %q (since it boots: %v)", m.name, defect, boots)
		if c.fencing {
			c.mustWork(ctx, despite)
		}
		time.Sleep(time.Duration(2000+c.rng.IntN(10_000)) * time.Millisecond) // a machine that was fenced comes back
		if c.fencing {
			c.mustWork(ctx, despite+", for a while")
		} else {
			m.comeBack(time.Time{})
			c.goOnWithout(ctx, m)
		}
	}
}

// cutCable is the story of a pair without fencing whose machines do not hear each other for a while. Both answer their clients, so nothing may change.
func cutCable(c *cluster, ctx context.Context) {
	defer c.untouched("the cable between the two is cut and mended", c.names()...)()
	c.net.Isolate(c.machines[c.names()[0]].addr())
	time.Sleep(5 * time.Second)
	c.heal(ctx)
	c.calm(ctx)
}

// activeReturns is the story of the active machine's power cut. Its peer takes the addresses without proof, and keeps them when it is back.
func activeReturns(withDC bool) story {
	return func(c *cluster, ctx context.Context) {
		idle := c.minority(withDC)[0]
		c.gather(ctx, idle)
		c.peer(idle).powerOff()
		if !c.until(2*c.timing.DetectWithin, func() bool { return len(c.world.where("ip1")) == 1 }) {
			c.fail("%s does not take the addresses: %s", idle.name, c.describe())
		}
		time.Sleep(time.Duration(1000+c.rng.IntN(3000)) * time.Millisecond)
		defer c.unstopped("the machine that was active comes back", idle.name)()
		c.heal(ctx)
		c.calm(ctx)
	}
}

// twoClaimants is the story of an idle machine that is cut off from everything, and takes the addresses. With boots, it has lost its power, and
// its peer has gone on alone. When it reaches the clients again, one of the two must give the addresses up, also if the two do not meet.
func twoClaimants(withDC, boots, meet bool) story {
	return func(c *cluster, ctx context.Context) {
		m := c.minority(withDC)[0]
		c.gather(ctx, m)
		within := 3 * c.timing.DetectWithin
		if boots {
			m.hold(true) // or its fence device would switch it on while it still has contact
			c.goOnWithout(ctx, m)
			defer c.unstopped(m.name+" boots without contact", c.peer(m).name)()
			m.comeBack(time.Now())
			within = 8 * c.timing.DetectWithin
		}
		m.plug(false)
		c.net.Isolate(m.addr())
		m.hold(false)
		twice := func(s service) bool { return len(c.world.where(s.id)) > 1 }
		if !c.until(worksWithin, func() bool { return twice(c.services[0]) }) {
			c.fail("%s does not take the addresses: %s", m.name, c.describe())
		}
		time.Sleep(time.Duration(6000+c.rng.IntN(2000)) * time.Millisecond) // longer than the delay before fencing
		if m.plug(true); meet {
			c.net.HealAll()
		}
		if !c.until(within, func() bool { return !slices.ContainsFunc(c.services, twice) }) {
			c.fail(safety+"two machines answer for an address for %v: %s", within, c.describe())
		}
		time.Sleep(3 * time.Second)
		if !c.served() {
			c.fail("of two claimants not exactly one has kept the addresses: %s", c.describe())
		}
	}
}

// falseConfirmations is the story of an administrator who tells each machine that the other one is off. One of them gives up its log.
func falseConfirmations(c *cluster, ctx context.Context) {
	c.world.permitSharing(true)
	c.net.Isolate(c.machines[c.names()[0]].addr())
	for _, n := range c.names() {
		time.Sleep(time.Second)
		m := c.machines[n]
		peer := c.peer(m).name
		onPeer := func(s service) bool { return s.kind == address && slices.Contains(c.world.where(s.id), peer) }
		if slices.ContainsFunc(c.services, onPeer) && m.up().Backend().ConfirmFence(root(ctx), peer) == nil {
			c.fail(safety+"%s was confirmed off although it answers for an address", peer)
		}
		m.plug(false)
		c.must(m.up().Backend().ConfirmFence(root(ctx), peer))
		m.plug(true)
	}
	time.Sleep(time.Second)
	c.heal(ctx)
	c.reunite()
	c.converge(ctx)
	c.world.permitSharing(false)
}
