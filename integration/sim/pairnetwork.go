package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/control/pair"
	"systole/integration/sim/fabric"
)

// This file has the stories in which the network of a pair fails, and the right machine must go on.

// role is a machine's part in a story.
type role string

const (
	activeOne role = "active"
	idleOne   role = "idle"
)

var roles = []role{activeOne, idleOne}

// of returns the machine with this role, and the other one.
func (r role) of(active, idle *machine) (m, other *machine) {
	if r == activeOne {
		return active, idle
	}
	return idle, active
}

// cast moves all services to one machine, and gives the pair fence devices that cannot be called back.
func (c *cluster) cast(ctx context.Context, dc role) (active, idle *machine) {
	idle = c.minority(dc == idleOne)[0]
	c.gather(ctx, idle)
	c.world.setDevices(deviceFaults{lag: time.Second})
	return c.peer(idle), idle
}

// reach is what the survivor takes without a person.
func (m mode) reach() pair.Reach {
	if m.fencing {
		return pair.Everything
	}
	return m.takeover
}

// mustServe waits until a machine runs all services within a reach.
func (c *cluster) mustServe(m *machine, r pair.Reach) {
	missing := func(s service) bool { return covers(r, s.kind) && !slices.Contains(c.world.where(s.id), m.name) }
	if !c.failed() && !c.until(worksWithin, func() bool { return !slices.ContainsFunc(c.services, missing) }) {
		c.fail("%s does not take over %v: %s", m.name, r, c.describe())
	}
}

func (c *cluster) mustReach(m *machine, s pair.State) {
	if !c.failed() && !c.until(worksWithin, func() bool { return m.is(s) }) {
		c.fail("%s does not become %v: %s", m.name, s, c.describe())
	}
}

func (m *machine) is(s pair.State) bool {
	d := m.up()
	return d != nil && d.state() == s
}

// fencedTimes returns a check of how many machines have been fenced since this call. It waits for the commands that are on their way.
func (c *cluster) fencedTimes(want int) (check func()) {
	before := c.world.counted("fenced")
	return func() {
		time.Sleep(3 * time.Second)
		if got := c.world.counted("fenced") - before; got != want && !c.failed() {
			c.fail("there were %d fencings, want %d", got, want)
		}
	}
}

// cutOff takes a machine off all networks. It keeps its carrier, as behind a switch port that does not forward.
func (m *machine) cutOff() {
	m.plug(false)
	m.c.net.Isolate(m.addr())
}

func (m *machine) pullCables() {
	m.cutOff()
	m.loseCarrier()
}

func (m *machine) deafen() {
	m.plug(false)
	m.impair(fabric.NothingIn, fabric.AllLinks)
}

// delayFencing makes the device wait before it fences a machine.
func (c *cluster) delayFencing(ctx context.Context, of *machine, delay time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	return newAdmin(c).edit(ctx, func(root *cib.Element) *cib.Element {
		return setResource(root, "pdu", "instance_attributes", "pcmk_delay_base", fmt.Sprintf("%s:%v", of.name, delay))
	})
}

// fenceRace is the story of a cut cable between two machines that can both fence. The active one must win, whichever one the device's delay protects.
func fenceRace(dc, protected role, delay time.Duration) story {
	return func(c *cluster, ctx context.Context) {
		active, idle := c.cast(ctx, dc)
		m, _ := protected.of(active, idle)
		c.must(c.delayFencing(ctx, m, delay))
		c.calm(ctx)
		defer c.unstopped("the cable between the two is cut", active.name)()
		defer c.fencedTimes(1)()
		c.net.Isolate(idle.addr())
		c.mustReach(active, pair.Alone)
	}
}

// bothSeemDead is the story of a partition in which both reach the gateway, but not each other's addresses. Either may win.
func bothSeemDead(dc role) story {
	return func(c *cluster, ctx context.Context) {
		_, idle := c.cast(ctx, dc)
		defer c.fencedTimes(1)()
		c.divideClients()
		c.net.Isolate(idle.addr())
		time.Sleep(time.Second)
		c.mustWork(ctx, "each takes the other for dead")
	}
}

// halfContact is the story of a switch that passes a heartbeat and its answer in the middle of an outage, so that only one machine is in touch
// for a moment. Later both reach the gateway again, but not each other.
func halfContact(dc, inTouch role) story {
	return func(c *cluster, ctx context.Context) {
		m, other := inTouch.of(c.cast(ctx, dc))
		defer c.fencedTimes(1)()
		blink := func(from, to *machine) {
			c.net.Heal(from.addr(), to.addr())
			time.Sleep(c.timing.Beat * 3 / 2)
			c.net.Cut(from.addr(), to.addr())
		}
		m.plug(false)
		other.plug(false)
		c.part(m, []*machine{other})
		time.Sleep(5 * time.Second) // one turn
		blink(m, other)
		blink(other, m)
		time.Sleep(2 * time.Second)
		c.plugAll()
		c.divideClients()
		c.mustWork(ctx, "only "+m.name+" was in touch")
	}
}

// rebootSwitch takes all networks away for a while. TCP comes back later than UDP, because its retransmissions have backed off.
func (c *cluster) rebootSwitch(away time.Duration, keepsCarrier bool) {
	for _, n := range c.names() {
		c.machines[n].cutOff()
		if !keepsCarrier {
			c.machines[n].loseCarrier()
		}
	}
	time.Sleep(away)
	m := c.machines[c.names()[0]]
	m.impair(fabric.NoStreams, fabric.AllLinks)
	c.net.HealAll()
	c.plugAll()
	time.Sleep(time.Duration(800+c.rng.IntN(700)) * time.Millisecond)
	m.impair("", fabric.AllLinks)
}

// switchReboots is rebootSwitch as a story, for a pair with a tie-breaker. Nobody may be fenced.
func switchReboots(dc role, keepsCarrier bool) story {
	return func(c *cluster, ctx context.Context) {
		c.cast(ctx, dc)
		if c.takeover == pair.Nothing {
			defer c.untouched("the switch reboots", c.names()...)()
		}
		defer c.fencedTimes(0)()
		c.rebootSwitch(time.Duration(10_000+c.rng.IntN(12_000))*time.Millisecond, keepsCarrier)
		c.reunite()
	}
}

// lostCarrier is the story of a machine whose cables are pulled, but which still reaches its fence device. The other one must win.
func lostCarrier(dc, unplugged role) story {
	return func(c *cluster, ctx context.Context) {
		m, healthy := unplugged.of(c.cast(ctx, dc))
		defer c.unstopped(m.name+" has no carrier", healthy.name)()
		m.pullCables()
		if c.fencing {
			defer c.fencedTimes(1)()
			c.mustReach(healthy, pair.Alone)
		}
		c.mustServe(healthy, c.reach())
		time.Sleep(3 * time.Second)
	}
}

// deafActive is the story of an active machine that sends, but receives nothing. It misses the tie-breaker, and its peer must take what it gives up.
func deafActive(dc role) story {
	return func(c *cluster, ctx context.Context) {
		active, idle := c.cast(ctx, dc)
		active.deafen()
		c.mustServe(idle, c.reach())
		defer c.unstopped(active.name+" is deaf", idle.name)()
		time.Sleep(5 * time.Second)
		if !c.served() {
			c.fail("%s is deaf, and not every service runs exactly once: %s", active.name, c.describe())
		}
	}
}

// gatewayDropsPings is the story of a tie-breaker that stops answering after one machine has died. The last one must keep what it has.
func gatewayDropsPings(dc, dead role) story {
	return func(c *cluster, ctx context.Context) {
		m, last := dead.of(c.cast(ctx, dc))
		m.powerOff()
		c.mustServe(last, c.reach())
		time.Sleep(2 * time.Second)
		defer c.unstopped("the gateway drops pings", last.name)()
		c.dropPings()
		time.Sleep(8 * time.Second)
	}
}

// setMaintenance begins or ends the maintenance of a node.
func (c *cluster) setMaintenance(ctx context.Context, m *machine, on bool) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	return newAdmin(c).setNodeAttr(ctx, m.name, "maintenance", fmt.Sprint(on))
}

// nodeMaintenance is the story of work on the active machine's network while one node is in maintenance. Without fencing nothing may change.
func nodeMaintenance(dc, maintained role) story {
	return func(c *cluster, ctx context.Context) {
		active, idle := c.cast(ctx, dc)
		m, _ := maintained.of(active, idle)
		defer c.untouched(m.name+" is in maintenance", c.names()...)()
		c.must(c.setMaintenance(ctx, m, true))
		time.Sleep(time.Second)
		active.pullCables()
		time.Sleep(15 * time.Second) // longer than the give-up bound
		c.heal(ctx)
		c.calm(ctx)
		c.must(c.setMaintenance(ctx, m, false))
		c.calm(ctx)
	}
}
