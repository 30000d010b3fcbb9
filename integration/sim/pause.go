package sim

import (
	"context"
	"time"

	"systole/crm/consensus/lease"
	"systole/crm/node/leaseholder"
)

// This file pauses a machine as a hypervisor does, and says which guarantees a pause suspends.
//
// Goroutines cannot be stopped in virtual time. So a pause holds all by which a daemon counts its leases or acts: its clock, its alarms,
// its network, its agents and its fence devices. Go's own timers run on, so raft's time-outs have passed when the machine wakes.

// dial is how a machine's clock differs from one that has never stood still.
type dial struct {
	stopped time.Time // zero while it runs
	lost    time.Duration
	woke    time.Time // when it last lost time
}

// clock returns the time on the machine's own clock.
func (m *machine) clock() time.Duration {
	d := m.dial.Load()
	now := d.stopped
	if now.IsZero() {
		now = time.Now()
	}
	return time.Hour + time.Duration(float64(now.Sub(m.c.born)-d.lost)*m.rate)
}

func (m *machine) paused() bool { return !m.dial.Load().stopped.IsZero() }

// awake waits for the end of a pause. It returns false if ctx ends first.
func (m *machine) awake(ctx context.Context) bool {
	for m.paused() {
		if !wait(ctx, 5*time.Millisecond) {
			return false
		}
	}
	return true
}

// pause stops the machine until ctx is done, or until it loses its power. Its clock then catches up, unless it stands.
func (m *machine) pause(ctx context.Context, stands bool) {
	running := m.dial.Load()
	began := time.Now()
	if m.paused() || !m.dial.CompareAndSwap(running, &dial{began, running.lost, running.woke}) {
		return
	}
	defer m.c.net.Suspend(m.addr())()
	if stands {
		defer m.guard.standStill()()
	}
	m.excuseLateness(stands)
	for m.isOn() && wait(ctx, 5*time.Millisecond) {
	}
	resumed := *running
	if stands {
		resumed.lost += time.Since(began)
		resumed.woke = time.Now()
	}
	m.dial.Store(&resumed)
	m.c.trace.add(m.name, "wakes")
}

func (m *machine) isOn() bool {
	m.c.world.mu.Lock()
	defer m.c.world.mu.Unlock()
	return m.on
}

// standStill stops the guard's timer.
func (g *kernelGuard) standStill() (resume func()) {
	g.w.mu.Lock()
	defer g.w.mu.Unlock()
	g.timer.Stop()
	left := time.Until(g.end)
	return func() {
		g.w.mu.Lock()
		defer g.w.mu.Unlock()
		g.fallIn(left)
	}
}

// alarm does not ring while its machine is paused.
type alarm struct {
	leaseholder.Alarm
	m    *machine
	life context.Context
}

// Run implements leaseholder.Alarm.
func (a alarm) Run(ring func()) {
	a.Alarm.Run(func() {
		if a.m.awake(a.life) {
			ring()
		}
	})
}

// excuse is what may run on a machine although it has started elsewhere, because no fencing came between (docs/safety.md).
type excuse struct {
	quick     lease.Primitives // its clock hid the end of its lease
	addresses bool             // its clock hid the end of its ride-out, or requires=quorum moves them past an open guard
	data      bool             // it could not act at the end of its ride-out
}

// excused says whether a use on a machine does not count against a second one. The caller holds the lock.
func (m *machine) excused(t thing, u use) bool {
	if t.kind != address {
		return m.excuse.data && !m.c.fencing
	}
	unfenced := m.c.movesUnfenced() || m.isAuxiliary() // with fencing, their address has requires=quorum
	return unfenced && (m.excuse.addresses || m.excuse.quick.Has(u.rsc))
}

// excuseLateness is called when a pause begins. It excuses the machine at each deadline that the pause makes it miss.
func (m *machine) excuseLateness(stands bool) {
	w := m.c.world
	kept, _ := m.run.kept.Load()
	stoppedAt := m.clock()
	at := func(deadline time.Duration, grant func()) {
		time.AfterFunc(time.Duration(float64(deadline-stoppedAt)/m.rate), func() {
			now, _ := m.run.kept.Load()
			renewed := now.End-now.Usual > stoppedAt
			w.mu.Lock()
			defer w.mu.Unlock()
			if m.on && (m.paused() || stands && !renewed) {
				grant()
			}
		})
	}
	if stands {
		at(kept.End, func() { m.excuse.quick = m.excuse.quick.Union(kept.RideOut.Quick) })
	}
	at(kept.End+kept.RideOut.Span, func() {
		m.excuse.addresses = m.excuse.addresses || stands
		m.excuse.data = true
	})
}

// excuseFailedStop is for a machine that may be fenced while it has a lease. What has requires=quorum does not wait for that.
func (m *machine) excuseFailedStop() {
	m.c.world.mu.Lock()
	defer m.c.world.mu.Unlock()
	if m.on && m.c.unfenced {
		m.excuse.addresses = true
	}
}

// endExcuses withdraws them as soon as the cluster has repaired what ran twice.
func (c *cluster) endExcuses() {
	for _, n := range c.members() {
		m := c.machines[n]
		if m.hasIdleExcuse() && c.atRest() && !m.keepsRunning() {
			c.world.mu.Lock()
			m.excuse = excuse{}
			c.world.mu.Unlock()
		}
	}
}

func (m *machine) hasIdleExcuse() bool {
	w := m.c.world
	w.mu.Lock()
	defer w.mu.Unlock()
	if m.excuse == (excuse{}) {
		return false
	}
	for _, on := range w.uses {
		if len(on) > 1 {
			return false
		}
	}
	return true
}

func (m *machine) keepsRunning() bool {
	kept, _ := m.run.kept.Load()
	return kept.Policy.KeepsAll()
}
