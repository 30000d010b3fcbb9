package sim

import (
	"context"
	"slices"
	"time"

	"systole/crm/control/pair"
)

// This file has the stories in which a machine of a pair answers for some of its addresses, and not for others.

// loadFirewall drops the cluster's traffic and the pings of a machine. ARP still works.
func (m *machine) loadFirewall() {
	m.c.net.Isolate(m.addr())
	m.allowPings(false)
}

func (m *machine) allowPings(allowed bool) {
	m.c.world.mu.Lock()
	defer m.c.world.mu.Unlock()
	m.noPings = !allowed
}

// mustTakeWhatIsGivenUp checks that each service runs once, on the taker if it is given up, and that this lasts.
func (c *cluster) mustTakeWhatIsGivenUp(taker *machine) {
	misplaced := func(s service) bool {
		on := c.world.where(s.id)
		stays := !covers(c.reach(), s.kind) || (s.tied && c.reach() == pair.Addresses)
		return len(on) != 1 || (on[0] == taker.name) == stays
	}
	placed := func() bool { return !slices.ContainsFunc(c.services, misplaced) }
	if !c.failed() && !c.until(worksWithin, placed) {
		c.fail("%s does not take exactly what its peer gives up: %s", taker.name, c.describe())
	}
	if !c.failed() && c.until(30*time.Second, func() bool { return !placed() }) {
		c.fail("%s does not keep exactly what its peer has given up: %s", taker.name, c.describe())
	}
}

// firewalled is the story of an active machine that reaches neither its peer nor the tie-breaker, and still answers
// ARP. Later it may reach the tie-breaker again.
func firewalled(dc role, pingsReturn bool) story {
	return func(c *cluster, ctx context.Context) {
		active, idle := c.cast(ctx, dc)
		active.loadFirewall()
		c.mustTakeWhatIsGivenUp(idle)
		if pingsReturn {
			active.allowPings(true)
			c.mustTakeWhatIsGivenUp(idle)
		}
	}
}

// takerRestarts is firewalled, after which the machine that has taken over reloads its daemon or reboots.
func takerRestarts(reboots bool) story {
	return func(c *cluster, ctx context.Context) {
		active, idle := c.cast(ctx, activeOne)
		active.loadFirewall()
		c.mustTakeWhatIsGivenUp(idle)
		if reboots {
			idle.powerOff()
		} else {
			defer c.unstopped(idle.name+" reloads", idle.name)()
			c.restart(ctx, idle)
		}
		idle.comeBack(time.Now().Add(time.Second))
		time.Sleep(2 * time.Second)
		c.mustTakeWhatIsGivenUp(idle)
	}
}

// blockedLAN is the story of an idle machine whose port on the LAN forwards nothing. Its addresses seem vacant.
func blockedLAN(c *cluster, ctx context.Context) {
	_, idle := c.cast(ctx, activeOne)
	defer c.untouched("only the idle machine's port is blocked", c.names()...)()
	c.net.Isolate(idle.addr())
	c.world.mu.Lock()
	idle.lan.blocked = true
	c.world.mu.Unlock()
	time.Sleep(30 * time.Second)
}
