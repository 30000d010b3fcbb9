package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/store"
	"systole/crm/control/pair"
)

// This file has the pairs with auxiliaries: further machines without data and without a vote. They are not among [cluster.names].
// They hold one address of their own, which must never answer twice, whatever two-node-takeover says.

// director is the address that only auxiliaries hold.
var director = service{id: "lb", kind: address, of: "10.0.0.9"}

const mostAuxiliaries = 4

// drawAuxiliaries gives some to half of the pairs that have no story.
func (o Options) drawAuxiliaries() (names []string) {
	count := o.auxiliaries
	if rng := rand.New(rand.NewPCG(o.Seed, 0xfa53)); o.story == nil && count == 0 && rng.IntN(2) == 0 {
		count = 1 + rng.IntN(mostAuxiliaries)
	}
	for i := range count {
		names = append(names, fmt.Sprint("x", i+1))
	}
	return names
}

func (c *cluster) isFarm() bool { return len(c.auxiliaries) > 0 }

// members are the names and the auxiliaries.
func (c *cluster) members() []string { return slices.Concat(c.names(), c.auxiliaries) }

func (m *machine) isAuxiliary() bool { return slices.Contains(m.c.auxiliaries, m.name) }

const (
	votingNodes   = `<nvpair id="o-voting-nodes" name="voting-nodes" value="%s"/>`
	auxiliaryNode = `<node id="%[1]d" uname="%[2]s"><instance_attributes id="%[2]s-ia"><nvpair id="%[2]s-nf" name="needs-fencing" value="false"/></instance_attributes></node>`
	// farmConstraints use patterns, so that they outlast a deletion of the resources.
	farmConstraints = `<rsc_location id="only-data" rsc-pattern="!^lb$" resource-discovery="never"><rule id="only-data-rule" score="-INFINITY">
<expression id="only-data-if" attribute="needs-fencing" operation="defined"/></rule></rsc_location>
<rsc_location id="only-lb" rsc-pattern="^lb$"><rule id="only-lb-rule" score="-INFINITY">
<expression id="only-lb-if" attribute="needs-fencing" operation="not_defined"/></rule></rsc_location>`
)

// hitsAuxiliaries are the faults whose victim may be one.
var hitsAuxiliaries = []fault{powerCut, daemonKill, quickKill, planned, isolation, oneWay, hiccup, flapping, orderly, halfNetwork, halfDisk, hungDisk, staysOff}

// anyAuxiliary returns one whose daemon runs, or else the given machine.
func (c *cluster) anyAuxiliary(otherwise *machine) *machine {
	if m := c.machines[draw(c, c.auxiliaries)]; m.responsive() != nil {
		return m
	}
	return otherwise
}

// setAside says whether the DC has made auxiliaries of all that are meant to be.
func (c *cluster) setAside() bool {
	dc := c.dc()
	return dc != nil && !slices.ContainsFunc(c.auxiliaries, func(n string) bool {
		d := dc.up()
		return d == nil || !d.Store().IsAuxiliary(n)
	})
}

func (c *cluster) directs() bool { return len(c.world.where(director.id)) == 1 }

// holder returns the auxiliary that has the address.
func (c *cluster) holder() *machine {
	if !c.until(worksWithin, c.directs) {
		c.fail("no auxiliary holds its address: %s", c.describe())
		return c.machines[c.auxiliaries[0]]
	}
	return c.machines[c.world.where(director.id)[0]]
}

// mishap is what happens to the pair of a farm.
type mishap string

const (
	shutdown  mishap = "a shutdown"
	crash     mishap = "a crash"
	coldStart mishap = "a cold start"
)

var mishaps = []mishap{shutdown, crash, coldStart}

// anyFarmStory draws one that needs auxiliaries.
func (c *cluster) anyFarmStory(withDC bool) story {
	off := auxiliariesOff(c.rng.IntN(len(c.auxiliaries)+1), c.rng.IntN(2) == 0, draw(c, mishaps), withDC)
	all := []story{off, off, directorCut(withDC), pairPartsUnderDirector, loneBoot, votesReturn}
	if len(c.auxiliaries) > 1 {
		all = append(all, replacedDirectorReturns)
	}
	return draw(c, all)
}

// auxiliariesOff is the story of a pair that must survive what it would alone, while some auxiliaries are off. One that holds the
// address must keep it.
func auxiliariesOff(count int, inOrder bool, what mishap, withDC bool) story {
	return func(c *cluster, ctx context.Context) {
		c.stick(ctx)
		victim := c.minority(withDC)[0]
		for _, n := range c.auxiliaries[:count] {
			if inOrder {
				c.machines[n].shutDown(ctx, time.Time{})
			} else {
				c.machines[n].switchOff()
				defer c.machines[n].hold(false)
			}
		}
		if count < len(c.auxiliaries) && what != coldStart {
			time.Sleep(time.Second)
			holder := c.holder()
			time.Sleep(time.Second)
			defer c.unlapsed(fmt.Sprint(victim.name, " has ", what), holder)()
		}
		switch what {
		case shutdown:
			victim.shutDown(ctx, time.Time{})
			c.mustWork(ctx, victim.name+" has shut down")
		case crash:
			c.goOnWithout(ctx, victim)
		case coldStart:
			c.reboot(c.names()...)
			c.mustWork(ctx, "both have booted")
		}
		c.world.note("stories with auxiliaries off")
	}
}

// unlapsed returns a check that since this call the guard of a machine has silenced nothing.
func (c *cluster) unlapsed(despite string, m *machine) (check func()) {
	return c.unchanged(despite+", and the address falls silent", []string{m.name}, func(m *machine) int { return m.falls })
}

// pairPartsUnderDirector cuts the two from each other for longer than the ride-out. Nothing may change on the auxiliaries.
func pairPartsUnderDirector(c *cluster, ctx context.Context) {
	c.stick(ctx)
	defer c.untouched("the two part and meet again", c.auxiliaries...)()
	a := c.machines[c.names()[0]]
	c.part(a, []*machine{c.peer(a)})
	time.Sleep(c.rideOut + 10*time.Second)
	d := c.machines[c.auxiliaries[0]].responsive()
	if d != nil && c.dc() == nil && d.ShownCIB().Root().Get("dc-uuid") != "" {
		c.fail("%s shows a DC while the two are apart", c.auxiliaries[0])
	}
	c.heal(ctx)
	c.calm(ctx)
}

// directorCut is the story of an auxiliary that reaches only one of the two, while these lose each other for moments. The other one
// may prolong its lease each time, and the DC must allow for that before it moves the address.
func directorCut(fromDC bool) story {
	return func(c *cluster, ctx context.Context) {
		holder, away := c.holder(), c.minority(fromDC)[0]
		peer := c.peer(away)
		c.part(holder, []*machine{away})
		for range 6 {
			c.net.Cut(away.addr(), peer.addr())
			time.Sleep(c.between(c.timing.Promise, c.timing.DetectWithin))
			c.net.Heal(away.addr(), peer.addr())
			time.Sleep(c.between(0, c.timing.Beat))
		}
		c.net.Isolate(holder.addr())
		if len(c.auxiliaries) > 1 {
			c.mustWork(ctx, holder.name+" is cut off")
			time.Sleep(c.timing.DetectWithin)
			c.holder()
		}
	}
}

// directorLosesDC is the story of an auxiliary that reaches only the DC's peer. That one must not prolong its lease.
func directorLosesDC(c *cluster, _ context.Context) {
	c.part(c.holder(), c.minority(true)[:1])
	time.Sleep(c.rideOut + 10*time.Second)
	c.holder()
}

// replacedDirectorReturns is the story of an auxiliary whose address has moved, and that returns while the two are apart. It must not
// go on with what it ran.
func replacedDirectorReturns(c *cluster, ctx context.Context) {
	c.stick(ctx)
	c.world.setDevices(deviceFaults{fails: 1})
	holder, a := c.holder(), c.machines[c.names()[0]]
	reconnect := c.net.Suspend(holder.addr())
	if !c.until(worksWithin, func() bool { return c.runsElsewhere(director.id, holder) }) {
		c.fail("the address stays on %s: %s", holder.name, c.describe())
	}
	c.part(a, []*machine{c.peer(a)})
	time.Sleep(3 * c.timing.DetectWithin)
	reconnect()
	time.Sleep(3 * time.Second)
}

// oldLogBesideDirector is the story of a machine that boots with an old log, and reaches only the auxiliary that its peer has lost.
// It must not prolong that lease.
func oldLogBesideDirector(c *cluster, ctx context.Context) {
	c.stick(ctx)
	old, holder := c.minority(false)[0], c.holder()
	alone := c.peer(old)
	old.switchOff()
	c.mustReach(alone, pair.Alone)
	c.part(old, []*machine{alone})
	old.switchOn()
	c.part(holder, []*machine{alone})
	moved := func() bool { return c.directs() && !slices.Contains(c.world.where(director.id), holder.name) }
	if !c.until(worksWithin, moved) {
		c.fail("the address stays on %s: %s", holder.name, c.describe())
	}
}

// loneBoot is the story of a machine that boots while its peer stays off. The auxiliaries must follow it.
func loneBoot(c *cluster, ctx context.Context) {
	gone := c.minority(false)[0]
	gone.shutDown(ctx, time.Time{})
	c.reboot(append([]string{c.peer(gone).name}, c.auxiliaries...)...)
	c.mustWork(ctx, "the only voter has booted")
	c.holder()
}

// votesReturn gives the auxiliaries their votes, makes one the DC, and takes the votes away again. No service may notice.
func votesReturn(c *cluster, ctx context.Context) {
	c.stick(ctx)
	defer c.unstopped("voting-nodes changes", c.members()...)()
	set := func(value string) {
		c.must(c.change(ctx, command.Op{Kind: cib.OpModify, Section: "crm_config", Data: fmt.Sprintf(votingNodes, value)}))
	}
	set("all")
	first := c.machines[c.auxiliaries[0]]
	allCount := func() bool {
		s := first.up().Store()
		return len(store.Principals(s.Servers())) == len(c.members()) && len(s.Voters()) == min(len(c.members()), store.DefaultVoters)
	}
	if !c.until(worksWithin, allCount) {
		c.fail("the auxiliaries get no votes: %s", c.describe())
	}
	for range 3 {
		time.Sleep(2 * time.Second)
		if dc := c.dc(); dc != nil && !dc.isAuxiliary() {
			dc.up().Store().HandOver(ctx)
		}
	}
	time.Sleep(2 * time.Second)
	set("data")
	for _, n := range c.names() {
		c.mustReach(c.machines[n], pair.Together)
	}
	c.calm(ctx)
}
