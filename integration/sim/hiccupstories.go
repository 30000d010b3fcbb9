package sim

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/integration/sim/fabric"
)

// This file has the stories in which a silent machine comes back.

// target says whom a story silences.
type target string

const (
	activeFollower target = "the active follower"
	activeDC       target = "the active DC"
	idleDC         target = "the idle DC"
	allMachines    target = "all machines"
)

var targets = []target{activeFollower, activeDC, idleDC, allMachines}

// aim moves all services to one machine, and returns it and the machines to silence.
func (c *cluster) aim(ctx context.Context, t target) (active *machine, victims []*machine) {
	active = c.minority(t == activeDC)[0]
	c.stick(ctx)
	c.must(c.want(ctx, "", ""))
	c.must(c.change(ctx, command.Op{Kind: cib.OpCreate, Section: "constraints", Data: `<rsc_location id="only" rsc-pattern=".">` +
		`<rule id="only-r" score="-INFINITY"><expression id="only-e" attribute="#uname" operation="ne" value="` + active.name + `"/></rule></rsc_location>`}))
	c.settle(ctx)
	c.must(c.want(ctx, "", ""))
	c.settle(ctx)
	switch t {
	case idleDC:
		return active, c.minority(true)[:1]
	case allMachines:
		return active, c.everybody()
	}
	return active, []*machine{active}
}

// settle waits for the consequences of a change.
func (c *cluster) settle(ctx context.Context) {
	time.Sleep(c.between(time.Second, time.Second+c.timing.DetectWithin))
	c.converge(ctx)
}

// bearable is the longest silence that must do no harm: 5 s by default. The rest of the ride-out is for fast clocks and an election.
func (c *cluster) bearable() time.Duration { return c.rideOut*9/10 - 400*time.Millisecond }

// drawnHiccup tells any story that fits the cluster. It gives the cluster a ride-out if it has none.
func drawnHiccup(c *cluster, ctx context.Context) {
	if c.rideOut == 0 {
		c.rideOut = shortRideOut
		_, err := newAdmin(c).option(ctx, "ride-out", c.rideOut.String())
		c.must(err)
	}
	s, t := draw(c, silences), draw(c, targets)
	all := []story{shortHiccup(s, t), shortHiccup(s, t), hiccupInTransition(s, t), stalledDisks(t, c.between(time.Second, 20*time.Second))}
	if !c.paired() {
		all = append(all, longHiccup(s, t), killedInHiccup(t), flappingLink(t))
	}
	draw(c, all)(c, ctx)
}

// blameless returns a check that since this call nobody was fenced, and no failure was counted. A live migration to a paused
// machine really fails, so the cluster may count that.
func (c *cluster) blameless(despite string) (check func()) {
	unfenced := c.fencedTimes(0)
	before := c.failCounts()
	migrations := c.world.migrationsToPaused()
	return func() {
		unfenced()
		after := c.failCounts()
		if c.world.migrationsToPaused() > migrations {
			ofMigration := func(count string) bool { return strings.Contains(count, "#migrate_to_") }
			before = slices.DeleteFunc(before, ofMigration)
			after = slices.DeleteFunc(after, ofMigration)
		}
		if !slices.Equal(after, before) && !c.failed() {
			c.fail("%s, and the fail counts have changed from %v to %v", despite, before, after)
		}
	}
}

func (c *cluster) failCounts() (all []string) {
	dc := c.dcWithin(worksWithin)
	if dc == nil {
		return nil
	}
	for s := range dc.up().CIB().Status().Each("node_state") {
		for nv := range cib.Pairs(s.Path("transient_attributes"), "instance_attributes") {
			if strings.HasPrefix(nv.Get("name"), "fail-count") {
				all = append(all, s.Get("uname")+" "+nv.Get("name")+"="+nv.Get("value"))
			}
		}
	}
	slices.Sort(all)
	return all
}

// unharmed is blameless, and nothing with data may stop or be demoted either.
func (c *cluster) unharmed(despite string) (check func()) {
	blameless := c.blameless(despite)
	unstopped := c.unchanged(despite+", and a resource with data has stopped", c.names(), func(m *machine) int { return m.dataStops })
	return func() {
		blameless()
		unstopped()
	}
}

func (c *cluster) runsElsewhere(rsc string, than *machine) bool {
	return slices.ContainsFunc(c.world.where(rsc), func(n string) bool { return n != than.name })
}

// repairedWithin is how long something may run twice, or not at all, after all machines are back.
const repairedWithin = 5 * time.Second

func (c *cluster) mustRecover(ctx context.Context) {
	if !c.failed() && !c.until(repairedWithin, c.served) {
		c.fail("not every service runs exactly once %v after a silence: %s", repairedWithin, c.describe())
	}
	c.settle(ctx)
}

// shortHiccup is the story of a silence within the ride-out. Only the quick addresses may move, and they must.
func shortHiccup(s silence, t target) story {
	return func(c *cluster, ctx context.Context) {
		active, victims := c.aim(ctx, t)
		defer c.unharmed(fmt.Sprintf("%s had %s", t, s))()
		c.hiccups.Go(func() { c.hush(ctx, s, c.bearable(), victims...) })
		time.Sleep(2 * c.timing.DetectWithin)
		moves := c.movesUnfenced() && (t == activeFollower || t == activeDC)
		if !c.paired() && c.runsElsewhere("ip1", active) != moves {
			c.fail("%s has %s; that ip1 has moved should be %v: %s", t, s, moves, c.describe())
		}
		c.hiccups.Wait()
		c.mustRecover(ctx)
		c.hush(ctx, s, c.between(c.timing.DetectWithin/2, 2*c.timing.DetectWithin), victims...)
		c.mustRecover(ctx)
	}
}

// spreadHiccups is the story of a short silence of each machine in turn, while nothing but the balance of their load places the services.
func spreadHiccups(c *cluster, ctx context.Context) {
	defer c.unharmed("each machine was cut off for a moment")()
	for _, m := range c.everybody() {
		c.hush(ctx, noNetwork, c.bearable(), m)
		c.mustRecover(ctx)
	}
}

// longHiccup is the story of a silence that lasts until the data has moved. Without fencing, a paused machine still has it when it wakes.
func longHiccup(s silence, t target) story {
	return func(c *cluster, ctx context.Context) {
		active, victims := c.aim(ctx, t)
		silent, end := context.WithCancel(ctx)
		c.hiccups.Go(func() { c.hush(silent, s, time.Hour, victims...) })
		time.Sleep(c.rideOut + time.Second)
		moves := t == activeFollower || t == activeDC
		if moves && !c.until(worksWithin, func() bool { return c.runsElsewhere("fs1", active) }) {
			c.fail("%s has %s for long, and fs1 does not move: %s", t, s, c.describe())
		}
		end()
		c.hiccups.Wait()
		c.mustRecover(ctx)
	}
}

// hiccupInTransition is the story of a short silence while all services leave the active machine, or move to it.
func hiccupInTransition(s silence, t target) story {
	return func(c *cluster, ctx context.Context) {
		active, victims := c.aim(ctx, t)
		defer c.blameless(fmt.Sprintf("%s had %s during a transition", t, s))()
		c.world.setAgents(agentFaults{slow: 500 * time.Millisecond})
		interrupt := func() {
			time.Sleep(c.between(0, 700*time.Millisecond))
			c.hush(ctx, s, min(c.bearable(), 3*time.Second), victims...) // less than the time-out of an operation
			c.mustRecover(ctx)
			c.must(c.want(ctx, "", ""))
		}
		c.must(c.ban(ctx, ".", active.name))
		interrupt()
		c.must(c.want(ctx, "fs1", active.name))
		interrupt()
	}
}

// pausedInMigration is the story of a guest that has just arrived when the source of its live migration is paused.
func pausedInMigration(c *cluster, ctx context.Context) {
	c.settle(ctx)
	defer c.unharmed("the source of a live migration was paused")()
	// There and back, because a meeting treats the two machines differently; and repeatedly, because only some pauses hit the right moment.
	for range 8 {
		vm, source := c.moving(ctx, time.Second)
		c.world.setAgents(agentFaults{slow: time.Second})
		if source == nil || !c.until(2*time.Second, func() bool { return c.runsElsewhere(vm, source) }) {
			c.fail("no guest migrates: %s", c.describe())
			return
		}
		c.hush(ctx, standstill, 2*time.Second, source)
		c.mustRecover(ctx)
	}
}

// killedInHiccup is the story of a daemon that is killed while it rides out. Its deputy and the next daemon must ride on.
func killedInHiccup(t target) story {
	return func(c *cluster, ctx context.Context) {
		active, victims := c.aim(ctx, t)
		defer c.unharmed("a daemon was killed while " + string(t) + " had no network")()
		c.hiccups.Go(func() { c.hush(ctx, noNetwork, c.bearable(), victims...) })
		time.Sleep(c.between(0, c.bearable()/3))
		active.comeBack(time.Now().Add(c.bearable() / 3))
		active.kill()
		c.hiccups.Wait()
		c.mustRecover(ctx)
	}
}

// untiedInHiccup is the story of an address that becomes quick while its machine is cut off. The machine does not know that, and keeps it.
func untiedInHiccup(c *cluster, ctx context.Context) {
	active, _ := c.aim(ctx, activeFollower)
	defer c.unharmed("an address was untied")()
	c.hiccups.Go(func() { c.hush(ctx, noNetwork, c.bearable(), active) })
	time.Sleep(c.between(time.Millisecond, c.bearable()/2))
	c.must(c.change(ctx, command.Op{Kind: cib.OpDelete, XPath: "//rsc_colocation"}))
	c.hiccups.Wait()
	c.mustRecover(ctx)
}

// refreshedInHiccup is the story of an administrator who deletes all history while a machine is cut off. What runs there is unknown then.
func refreshedInHiccup(c *cluster, ctx context.Context) {
	active, _ := c.aim(ctx, activeFollower)
	c.must(c.setMaintenance(ctx, active, false)) // the attribute must not overrule the frozen plan
	c.must(c.want(ctx, "ip1", active.name))
	c.settle(ctx)
	defer c.unharmed("the history was deleted")()
	c.hiccups.Go(func() { c.hush(ctx, noNetwork, c.bearable(), active) })
	time.Sleep(2 * c.timing.DetectWithin)
	if !c.runsElsewhere("ip1", active) {
		c.fail("ip1 has not moved: %s", c.describe())
	}
	_, err := c.dc().up().Backend().Resource(root(ctx), api.ResourceRequest{Verb: api.ResourceRefresh})
	c.must(err)
	c.hiccups.Wait()
	c.mustRecover(ctx)
}

// backWhileShedding is the story of a machine that returns before it has removed the addresses that have moved.
func backWhileShedding(c *cluster, ctx context.Context) {
	active, _ := c.aim(ctx, activeFollower)
	defer c.unharmed("the addresses were slow to stop")()
	c.world.setAgents(agentFaults{stops: time.Second})
	c.hush(ctx, noNetwork, 2*c.timing.DetectWithin, active)
	c.mustRecover(ctx)
}

// backWhileStopping is the story of a machine that hears the DC again just after its ride-out. It must get the time for its slow stops.
func backWhileStopping(c *cluster, ctx context.Context) {
	active, _ := c.aim(ctx, activeFollower)
	c.must(c.delayFencing(ctx, active, time.Second)) // the DC's clock may be the faster one
	c.settle(ctx)
	defer c.blameless("a machine was stopping in good order")()
	c.world.setAgents(agentFaults{stops: 1500 * time.Millisecond})
	resume := c.net.Suspend(active.addr())
	d := active.up()
	c.until(worksWithin, func() bool { return d.UntilPolicyDue() == 0 })
	resume()
	c.settle(ctx)
}

// backBeforeFencing is the story of a lost machine that returns while its fence device still waits.
func backBeforeFencing(s silence) story {
	return func(c *cluster, ctx context.Context) {
		active, _ := c.aim(ctx, activeFollower)
		c.must(c.delayFencing(ctx, active, 4*time.Second))
		c.settle(ctx)
		defer c.blameless("a machine came back during the delay")()
		c.hush(ctx, s, c.rideOut+2*time.Second, active)
		c.mustRecover(ctx)
	}
}

// falselySeenOff is the story of a broken fence device that calls a running machine off. That must not count as a fencing.
func falselySeenOff(c *cluster, ctx context.Context) {
	active, _ := c.aim(ctx, activeFollower)
	defer c.unharmed("the fence device lied")()
	c.world.setDevices(deviceFaults{fails: 1, status: alwaysOff})
	c.hush(ctx, noNetwork, c.bearable(), active)
	c.mustRecover(ctx)
}

// diskTimeout is how long a cluster with a ride-out waits for one stalled disk.
const diskTimeout = time.Minute

// stalledDisks is the story of storage that takes no writes for a while. Nothing may stop, and a stall of all disks silences no address.
func stalledDisks(t target, length time.Duration) story {
	return func(c *cluster, ctx context.Context) {
		_, victims := c.aim(ctx, t)
		despite := fmt.Sprintf("the disk of %s stalled for %v", t, length)
		if t == allMachines {
			defer c.untouched(despite, c.names()...)()
		}
		defer c.unharmed(despite)()
		for _, m := range victims {
			m.impair(diskHangs, fabric.AllLinks)
		}
		_ = c.ban(ctx, "^nothing$", victims[0].name) // a stall shows only with a write, which may time out
		time.Sleep(length)
		c.repair()
		c.mustRecover(ctx)
	}
}
