package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/store"
	"systole/crm/control/pair"
)

// This file has the stories in which the logs of a pair differ, although nobody has confirmed anything false. No data may be used twice,
// one configuration must remain, and a machine that gives up an acknowledged change must have saved it.

// permitFork says whether the two may have different logs, each with its DC.
func (w *world) permitFork(on bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.forked = on
}

func (w *world) mayFork() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.forked || w.misled
}

// leaveMarks makes some changes of the configuration, and returns their ids.
func (c *cluster) leaveMarks(ctx context.Context, name string, count int) (ids []string) {
	for i := range count {
		id := fmt.Sprint(name, "-", i)
		op := command.Op{Kind: cib.OpModify, Section: "crm_config", AllowCreate: true, Data: `<cluster_property_set id="` + id + `"/>`}
		if !c.failed() && !c.until(worksWithin, func() bool { return c.change(ctx, op) == nil }) {
			c.fail("the change %s is not acknowledged: %s", id, c.describe())
		}
		ids = append(ids, id)
	}
	return ids
}

// endFork lets the two come together by themselves. Both must then have the marks in kept. Those in saved may be in a discarded configuration instead.
func (c *cluster) endFork(ctx context.Context, kept, saved []string) {
	c.heal(ctx)
	c.reunite()
	c.converge(ctx)
	c.world.permitFork(false) // from now on watch compares the two CIBs again
	kept = append(kept, c.leaveMarks(ctx, "reunited", 3)...)
	c.calm(ctx)
	if c.failed() {
		return
	}
	c.mu.Lock()
	discarded := c.discarded
	c.mu.Unlock()
	for _, id := range saved {
		if !slices.ContainsFunc(discarded, func(d *cib.CIB) bool { return d.FindID(id) != nil }) {
			kept = append(kept, id)
		}
	}
	for _, n := range c.members() {
		for _, id := range kept {
			if c.machines[n].up().CIB().FindID(id) == nil {
				c.fail(safety+"%s lacks the acknowledged change %s", n, id)
			}
		}
	}
}

// switchOn boots a machine, and gives it the time to find out whether its peer is there.
func (m *machine) switchOn() {
	m.hold(false)
	m.comeBack(time.Now())
	time.Sleep(5 * time.Second)
}

// switchOff cuts the power until switchOn, whatever a fence device does.
func (m *machine) switchOff() {
	m.hold(true)
	m.powerOff()
}

// confirmTo tells a machine that its peer is off, unless it has gone on alone anyway.
func (c *cluster) confirmTo(ctx context.Context, m *machine) {
	if d := m.up(); d != nil && d.state() != pair.Alone {
		c.must(d.Backend().ConfirmFence(root(ctx), c.peer(m).name))
	}
	c.mustReach(m, pair.Alone)
}

// homecoming is what a machine finds when it is switched on again.
type homecoming string

const (
	soundNetwork homecoming = "a sound network"
	lateCarrier  homecoming = "a late carrier"
	latePort     homecoming = "a port that forwards late" // only a tie-breaker shows that
	wasRemoved   homecoming = "that it was removed"
)

// trueConfirmation is the story of a machine that loses its power while it is alone. Its peer boots, and is told the truth. When the
// first one is switched on again, it must not trust its old proof.
func trueConfirmation(dc role, finds homecoming) story {
	return func(c *cluster, ctx context.Context) {
		old, heir := c.cast(ctx, dc)
		heir.shutDown(ctx, time.Time{})
		saved := c.leaveMarks(ctx, "alone", 3)
		old.switchOff()
		c.world.permitFork(true)
		heir.switchOn()
		c.confirmTo(ctx, heir)
		c.mustServe(heir, pair.Everything)
		kept := c.leaveMarks(ctx, "confirmed", 3)
		if c.failed() {
			return
		}
		defer c.untouched(fmt.Sprint(old.name, " boots with an old proof and finds ", finds), heir.name)()
		defer c.unchanged("an old proof starts a service", []string{old.name}, func(m *machine) int { return m.starts })()
		switch finds {
		case lateCarrier:
			old.pullCables()
		case latePort:
			old.cutOff()
		case wasRemoved:
			c.must(heir.up().Host().Remove(ctx, old.name))
			c.net.Refuse(old.addr(), true)
		}
		old.switchOn()
		time.Sleep(5 * time.Second)
		if finds == wasRemoved {
			c.mustReach(old, pair.Removed)
			old.powerOff()
			old.forgetCluster()
			c.net.Refuse(old.addr(), false)
			saved = nil // the administrator has wiped them
		}
		c.endFork(ctx, kept, saved)
	}
}

// moment is when the snapshot of a disk is taken.
type moment string

const (
	whileAlone    moment = "alone"
	whileTogether moment = "together"
	withoutVote   moment = "without a vote"
)

// restore is the story of a virtual machine that is rolled back to a snapshot of its disk. Its peer has the newer configuration, and must keep it.
type restore struct {
	dc, restored role
	taken        moment
	peerAlone    bool // the peer gets proof before the restored machine boots; else it waits
	peerOff      bool // and then loses its power
	confirmed    bool // the restored machine is told so
	clockBehind  bool // it boots with a time of day before that of its last boot
}

// restores lists the variants that differ in more than roles.
func restores(dc, restored role) (all []restore) {
	for _, r := range []restore{{}, {peerOff: true}, {peerOff: true, confirmed: true}} {
		r.dc, r.restored = dc, restored
		for _, r.taken = range []moment{whileAlone, whileTogether, withoutVote} {
			for _, r.peerAlone = range []bool{false, true} {
				for _, r.clockBehind = range []bool{false, true} {
					all = append(all, r)
				}
			}
		}
	}
	return all
}

func (r restore) play(c *cluster, ctx context.Context) {
	c.trace.add("", "story: restore %+v", r)
	m, peer := r.restored.of(c.cast(ctx, r.dc))
	snapshot := c.snapshot(ctx, m, r.taken)
	if r.clockBehind {
		c.rebootTomorrow(ctx, m)
	}
	if r.restored == activeOne { // a shutdown has moved the services away
		c.gather(ctx, peer)
	}
	kept := c.leaveMarks(ctx, "together", 5)
	time.Sleep(time.Second)

	c.world.setDevices(deviceFaults{fails: 1}) // the story decides who gets proof
	m.switchOff()
	time.Sleep(time.Second)
	if r.peerAlone {
		c.confirmTo(ctx, peer)
		kept = append(kept, c.leaveMarks(ctx, "alone", 3)...)
	}
	if r.peerOff {
		peer.switchOff()
		time.Sleep(time.Second) // or its last datagram may reach the restored machine, which then gives way
	} else {
		defer c.unstopped(m.name+" is restored", peer.name)()
	}

	c.world.permitFork(true)
	m.mu.Lock()
	m.disk = snapshot
	m.mu.Unlock()
	m.switchOn()
	if r.confirmed {
		c.confirmTo(ctx, m)
	}
	var saved []string
	if m.is(pair.Alone) {
		saved = c.leaveMarks(ctx, "restored", 3)
	}
	peer.hold(false)
	c.endFork(ctx, kept, saved)
}

// snapshot copies a machine's disk, and returns when the two are together again.
func (c *cluster) snapshot(ctx context.Context, m *machine, taken moment) *store.Memory {
	if taken == whileAlone {
		c.peer(m).shutDown(ctx, time.Time{})
	}
	if taken != whileTogether {
		m.shutDown(ctx, time.Time{})
	}
	copied := m.drive().Copy()
	c.heal(ctx)
	c.calm(ctx)
	return copied
}

// rebootTomorrow gives a machine's next boot the number that a clock would give it which is a day ahead. All simulated machines have the same time of day.
func (c *cluster) rebootTomorrow(ctx context.Context, m *machine) {
	if c.failed() {
		return
	}
	_, err := m.up().Store().NumberBoot(uint64(time.Now().Add(24 * time.Hour).UnixMilli()))
	c.must(err)
	m.shutDown(ctx, time.Now())
	c.calm(ctx)
}
