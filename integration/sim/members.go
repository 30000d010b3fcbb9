package sim

import (
	"context"
	"errors"
	"slices"
	"time"

	"systole/crm/consensus/store"
	administration "systole/crm/service/cluster"
)

// How the administrator removes machines and joins them again, in the steps of crm/service/cluster. There
// are no keys and certificates here.

// third is the name of the machine that may join a pair.
const third = "c"

// changeMembers is the story of a cluster that goes from two machines to three and back, or from three to two and back. What runs on
// the machines that stay must not be touched, and at each size the cluster must survive a power cut. A machine goes by "crm cluster leave",
// or with forced by "crm cluster remove --force".
func changeMembers(withDC, forced bool) story {
	return func(c *cluster, ctx context.Context) {
		outside := c.machines[third]
		for range 2 {
			if c.paired() {
				c.join(ctx, outside)
			} else {
				outside = c.minority(withDC && !forced)[0]
				c.takeOut(ctx, outside, forced)
			}
			if c.calm(ctx); !c.failed() {
				powerCutOf(withDC)(c, ctx)
			}
			c.heal(ctx)
			if c.calm(ctx); c.failed() {
				return
			}
		}
		c.world.note("changed between two and three machines")
	}
}

// join starts a machine with an empty disk, and waits until it votes.
func (c *cluster) join(ctx context.Context, m *machine) {
	c.trace.add(m.name, "joins the cluster")
	c.stick(ctx)
	defer c.untouched(m.name+" joins", c.names()...)()
	names := append(slices.Clone(c.names()), m.name)
	m.forgetCluster()
	c.roll.Store(&names)
	m.powerOn(nil)
	if !c.until(worksWithin, func() bool { d := m.up(); return d != nil && d.Store().Voters().Has(m.name) }) {
		c.fail("%s gets no vote: %s", m.name, c.describe())
	}
	c.calm(ctx)
}

// takeOut removes a machine from the cluster, and switches it off.
func (c *cluster) takeOut(ctx context.Context, m *machine, forced bool) {
	c.trace.add(m.name, "is taken out of the cluster, by force: %v", forced)
	ctx, cancel := context.WithTimeout(ctx, worksWithin)
	defer cancel()
	c.stick(ctx)
	names := slices.DeleteFunc(slices.Clone(c.names()), func(n string) bool { return n == m.name })
	defer c.unstopped(m.name+" goes", names...)()
	var err error
	if d := m.up(); forced {
		go func() {
			c.until(worksWithin, func() bool { return d.dismissed.Load() || ctx.Err() != nil })
			if m.up() == d {
				m.kill()
			}
		}()
		var release func()
		if release, err = c.dc().up().Host().Silence(ctx, m.name); err == nil {
			defer release()
		}
	} else if _, err = d.Host().Drain(ctx); err == nil && d.isDC() {
		err = d.Host().HandOver(ctx)
	}
	if err == nil && !c.until(worksWithin, func() bool { dc := c.dc(); return dc != nil && dc != m && dc.up().Host().Remove(ctx, m.name) == nil }) {
		err = errors.New("no DC removes it")
	}
	if err != nil {
		c.fail("%s cannot be taken out: %v: %s", m.name, err, c.describe())
	}
	c.roll.Store(&names)
	m.powerOff()
	c.calm(ctx)
}

// loseDisk cuts the power of a machine that then comes back with an empty disk. It does so with one
// machine at a time: a cluster of three would not survive two.
func loseDisk(a *admin, ctx context.Context) (string, error) {
	m := a.spareMachine()
	if m == nil {
		return "", nil
	}
	m.comeBack(time.Now().Add(time.Duration(a.rng.IntN(4000)) * time.Millisecond))
	m.powerOff()
	m.forgetCluster()
	return m.name, nil
}

// spareMachine returns a machine that the cluster can lose now, or nil: all others are up, are members and voters, and
// have the same CIB as the DC. A voter that was cut off may not know the newest voters, and would not elect one of them.
func (a *admin) spareMachine() *machine {
	dc := a.c.dc()
	if dc == nil {
		return nil
	}
	d := dc.up()
	if d == nil {
		return nil
	}
	m := a.c.machines[some(a, a.c.names())]
	servers := d.Store().Servers()
	voters := 0
	for _, n := range a.c.names() {
		other := a.c.machines[n]
		if other == m {
			continue
		}
		up := other.up()
		if up == nil || up.Store().Snapshot().Index != d.Store().Snapshot().Index || !slices.ContainsFunc(servers, func(s store.Server) bool { return s.ID == up.Store().ID() && s.Voter }) {
			return nil
		}
		voters++
	}
	if voters < 2 {
		return nil
	}
	return m
}

// forgetCluster gives a machine an empty disk. Its daemon must not run.
func (m *machine) forgetCluster() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.disk, m.disks, m.stranger = store.NewMemory(), m.disks+1, true
}

// enter asks the DC to admit the machine until it is a member, as a daemon does that is not in
// raft's configuration. It asks again without a leader, because the log of the DC that has admitted it may be discarded.
func (m *machine) enter(d *daemon) {
	id, admitted := d.Store().ID(), false
	for d.life.Err() == nil {
		listed := slices.ContainsFunc(d.Store().Servers(), func(s store.Server) bool { return s.ID == id })
		if listed && !d.Store().IsAuxiliary(m.name) {
			return
		}
		asks := !listed && !admitted || d.Store().MayBeForgotten()
		if dc := m.c.dc(); asks && dc != nil && dc != m && m.c.net.Reachable(m.addr(), dc.addr()) && m.c.net.Reachable(dc.addr(), m.addr()) {
			if host := dc.up(); host != nil {
				ctx, cancel := host.while(d.life)
				err := host.Host().Admit(ctx, administration.Entrant{Name: m.name, Addr: m.addr(), RaftID: id, Protocol: administration.Protocol})
				cancel()
				if err == nil {
					m.c.trace.add(m.name, "was admitted to the cluster by %s", dc.name)
					admitted = true
				}
			}
		}
		wait(d.life, time.Second)
	}
}
