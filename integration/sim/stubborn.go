package sim

import (
	"context"
	"slices"
	"time"

	"systole/crm/api"
	"systole/crm/control/pair"
	"systole/resources"
)

// This file has the database that cannot be demoted or stopped, as when its device is held open, and what an
// administrator does meanwhile. The world notices if another instance is promoted.

// stubbornness is what fails on a machine, until it relents or loses its power.
type stubbornness struct{ demote, stop bool }

var stubbornnesses = []stubbornness{{}, {demote: true}, {stop: true}, {demote: true, stop: true}, {demote: true, stop: true}}

func (m *machine) setStubborn(s stubbornness) {
	m.c.world.mu.Lock()
	defer m.c.world.mu.Unlock()
	m.stubborn = s
}

// refuses says whether an operation on a database fails. Without a lease none does: the node would kill the database,
// and the other nodes rely on that. The caller holds the lock.
func (m *machine) refuses(a resources.Action) bool {
	fails := a == resources.ActionDemote && m.stubborn.demote || a == resources.ActionStop && m.stubborn.stop
	if !fails || !m.guard.open {
		return false
	}
	m.c.world.count["a database failed to "+string(a)]++
	m.excuse.addresses = m.excuse.addresses || m.c.unfenced // see excuseFailedStop
	return true
}

// handover is a planned move of the primary database.
type handover struct {
	stubbornness
	standby bool             // its machine is put in standby; otherwise the database is banned from it
	verb    api.ResourceVerb // what the administrator does to the history; "" for nothing
	after   time.Duration    // when he does that
}

func (c *cluster) drawHandover() handover {
	return handover{
		stubbornness: draw(c, stubbornnesses),
		standby:      c.rng.IntN(2) == 0,
		verb:         draw(c, []api.ResourceVerb{"", api.ResourceCleanup, api.ResourceRefresh}),
		after:        draw(c, []time.Duration{c.between(0, 100*time.Millisecond), c.between(0, 2*time.Second)}),
	}
}

// handOver plays a handover, and takes back what it has configured. It returns false if no database is promoted.
func (c *cluster) handOver(ctx context.Context, h handover) bool {
	i := slices.IndexFunc(c.services, func(s service) bool { return s.kind == database })
	if i < 0 || c.takeover == pair.Everything { // a machine that is apart gives the database up with a lease
		return false
	}
	id := c.services[i].id
	on := c.world.where(id)
	if len(on) != 1 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	m, a := c.machines[on[0]], newAdmin(c)
	c.trace.add(m.name, "handover: %+v", h)
	m.setStubborn(h.stubbornness)
	defer m.setStubborn(stubbornness{})
	if h.standby {
		defer a.setNodeAttr(ctx, m.name, "standby", "off")
		if a.setNodeAttr(ctx, m.name, "standby", "on") != nil {
			return false
		}
	} else {
		defer c.want(ctx, "", "")
		if c.ban(ctx, id+"-clone", m.name) != nil {
			return false
		}
	}
	time.Sleep(h.after)
	if h.verb != "" {
		c.trace.add("", "administrator: %s: %v", h.verb, a.ask(ctx, api.ResourceRequest{Verb: h.verb}))
	}
	time.Sleep(2 * time.Second)
	return true
}

// play is a handover as a story. A cleanup must end the wait.
func (h handover) play(c *cluster, ctx context.Context) {
	if !c.handOver(ctx, h) {
		c.fail("the database cannot be moved: %s", c.describe())
	}
	c.heal(ctx)
	c.reunite()
	c.until(worksWithin, func() bool { return newAdmin(c).forget(ctx) == nil })
}

// changeTakeover and changeNeedsFencing set what decides on the proof of a loss. putInOrder takes both back.
func changeTakeover(a *admin, ctx context.Context) (string, error) {
	return a.option(ctx, "unfenced-takeover", some(a, []string{"confirm", "confirm", "timeout"}))
}

func changeNeedsFencing(a *admin, ctx context.Context) (string, error) {
	if a.c.isFarm() { // it would end the pair
		return "", nil
	}
	return a.nodeAttr(ctx, "needs-fencing", some(a, []string{"false", "false", "true"}))
}
