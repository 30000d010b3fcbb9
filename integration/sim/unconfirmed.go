package sim

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// This file has the story of a cluster that waits for a person.

const (
	// beyondTimeouts is longer than any ride-out and give-up bound, so that only a person can end the wait.
	beyondTimeouts = 25 * time.Second
	// resumesWithin includes the wait of a machine that has given its data up, and takes it again without proof.
	resumesWithin = worksWithin
)

// mildFault is something that happens to a healthy machine every week.
type mildFault string

const (
	shortSilence mildFault = "a short silence"
	longSilence  mildFault = "a silence beyond the ride-out"
	reload       mildFault = "a reload"
	daemonCrash  mildFault = "a crash of the daemon"
	cutOffReload mildFault = "a reload in a long silence"
)

var mildFaults = []mildFault{shortSilence, longSilence, reload, daemonCrash, cutOffReload}

// canWaitForAPerson leaves out a majority with fencing, whose scheduler starts no data anywhere until the fencing has succeeded.
func (c *cluster) canWaitForAPerson() bool { return c.paired() || !c.fencing }

// unconfirmedCrash is the story of a dead machine that nobody confirms and no device can fence. Whatever still runs must outlast
// mild faults of the others. In the end the machine boots, and the cluster must recover without a command.
func unconfirmedCrash(withDC bool) story {
	return func(c *cluster, ctx context.Context) {
		c.stick(ctx)
		c.world.setDevices(deviceFaults{fails: 1})
		dead := c.minority(withDC)[0]
		if !c.paired() {
			_, err := newAdmin(c).option(ctx, "unfenced-takeover", "confirm")
			c.must(err)
			c.settle(ctx)
			dead = c.hostOf("fs1")
		}
		dead.powerOff()
		time.Sleep(beyondTimeouts)

		running := c.running()
		resumed := func() bool { return slices.Equal(c.running(), running) }
		for _, f := range mildFaults {
			for _, m := range c.survivorsToDisturb() {
				c.disturb(ctx, m, f)
				if !c.until(resumesWithin, resumed) && !c.failed() {
					c.fail("%s is dead and not confirmed; after %s of %s, only %v of %v run: %s",
						dead.name, f, m.name, c.running(), running, c.describe())
				}
				if c.failed() {
					return
				}
				time.Sleep(2 * time.Second)
			}
		}
		time.Sleep(beyondTimeouts) // a new DC has begun to count again
		c.world.note(fmt.Sprintf("unconfirmed crashes (pair: %v, auxiliaries: %v)", c.paired(), c.isFarm()))
	}
}

// hostOf returns the machine on which a resource runs.
func (c *cluster) hostOf(rsc string) *machine {
	on := c.world.where(rsc)
	if len(on) == 0 {
		c.fail("%s runs nowhere: %s", rsc, c.describe())
		on = c.names()
	}
	return c.machines[on[0]]
}

// running lists the resources that have an effect somewhere.
func (c *cluster) running() (ids []string) {
	for _, s := range append(slices.Clone(c.services), director) {
		if len(c.world.where(s.id)) > 0 {
			ids = append(ids, s.id)
		}
	}
	return ids
}

// survivorsToDisturb returns one voter, and the auxiliary that has the address.
func (c *cluster) survivorsToDisturb() []*machine {
	all := []*machine{c.machines[draw(c, c.upNames())]}
	if c.isFarm() {
		all = append(all, c.holder())
	}
	return all
}

// disturb returns when the fault is over.
func (c *cluster) disturb(ctx context.Context, m *machine, f mildFault) {
	detect := c.timing.DetectWithin
	switch f {
	case shortSilence:
		c.hush(ctx, draw(c, silences), c.between(detect, 2*detect), m)
	case longSilence:
		c.hush(ctx, draw(c, silences), c.rideOut+3*time.Second, m)
	case reload:
		asking, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		if m.up().Restart(asking, 5*time.Second) == nil { // a reload that is put off does no harm
			c.replaceDaemon(m, c.between(0, 2*time.Second))
		}
	case cutOffReload:
		c.hiccups.Go(func() { c.hush(ctx, noNetwork, c.rideOut+4*time.Second, m) })
		time.Sleep(c.rideOut + time.Second)
		c.disturb(ctx, m, reload)
		c.hiccups.Wait()
	case daemonCrash:
		c.replaceDaemon(m, c.between(0, m.rideOut()/2))
	}
}

func (c *cluster) replaceDaemon(m *machine, after time.Duration) {
	m.comeBack(time.Now().Add(after))
	m.kill()
	c.until(worksWithin, func() bool { return m.up() != nil })
	time.Sleep(2 * c.timing.DetectWithin)
}
