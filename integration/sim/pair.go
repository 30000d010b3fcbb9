package sim

import (
	"context"
	"fmt"
	"slices"
	"time"

	"systole/crm/control/controller"
	"systole/crm/control/pair"
)

// This file has what is special about a cluster of two machines (crm/control/pair/DESIGN.md): its options, the clients' network, and its checks.

// mode is how a cluster deals with a silent machine.
type mode struct {
	fencing    bool
	takeover   pair.Reach
	tieBreaker bool
}

// modes are those of pairs. The seeds take them in turn.
var modes = []mode{
	{true, pair.Nothing, false}, {false, pair.Addresses, false}, {false, pair.Nothing, false}, {true, pair.Addresses, true},
	{false, pair.Everything, true}, {true, pair.Nothing, true}, {false, pair.Addresses, true}, {true, pair.Addresses, false},
}

func (m mode) String() string {
	return fmt.Sprintf("fencing %v, takeover %v, tie-breaker %v", m.fencing, m.takeover, m.tieBreaker)
}

// options are the cluster options that differ from the defaults.
func (m mode) options() (all [][2]string) {
	if m.takeover != pair.Nothing {
		all = append(all, [2]string{"two-node-takeover", m.takeover.String()})
	}
	if m.tieBreaker {
		all = append(all, [2]string{"two-node-tiebreaker", "10.0.0.254"})
	}
	return all
}

func (c *cluster) paired() bool { return len(c.names()) == 2 }

// together says whether both machines of a pair say so.
func (c *cluster) together() bool {
	return !slices.ContainsFunc(c.names(), func(n string) bool { return !c.machines[n].is(pair.Together) })
}

// peer returns the other machine of a pair.
func (c *cluster) peer(of *machine) *machine {
	names := c.names()
	return c.machines[names[1-slices.Index(names, of.name)]]
}

// plug connects a machine to the clients' network, which has the addresses and the tie-breaker, or cuts it off.
func (m *machine) plug(in bool) {
	m.c.world.mu.Lock()
	defer m.c.world.mu.Unlock()
	m.offside = !in
}

// loseCarrier cuts a machine off from the clients' network in a way that its kernel notices.
func (m *machine) loseCarrier() {
	m.c.world.mu.Lock()
	defer m.c.world.mu.Unlock()
	m.offside, m.noCarrier = true, true
}

// divideClients lets each machine reach the gateway, but not the addresses of the other.
func (c *cluster) divideClients() {
	c.world.mu.Lock()
	defer c.world.mu.Unlock()
	c.world.divided = true
}

// dropPings makes the gateway answer only ARP.
func (c *cluster) dropPings() {
	c.world.mu.Lock()
	defer c.world.mu.Unlock()
	c.world.dropsPings = true
}

// plugAll ends all faults of the clients' network.
func (c *cluster) plugAll() {
	c.world.mu.Lock()
	defer c.world.mu.Unlock()
	c.world.divided, c.world.dropsPings = false, false
	for _, m := range c.machines {
		m.offside, m.noCarrier, m.lan.pulled = false, false, false
		m.noPings, m.lan.blocked = false, false
	}
}

// answering lists the machines that answer for an address on the clients' network. The caller holds the lock.
func (w *world) answering(t thing) (all []*machine) {
	for name := range w.uses[t] {
		if m := w.machines[name]; w.heard(t, m) && m.passesFrames(w.deviceOf(t.name)) {
			all = append(all, m)
		}
	}
	return all
}

// mayShare says whether a thing may be in use on two machines, as long as they are not together. The caller holds the lock.
func (w *world) mayShare(t thing) bool {
	return w.misled || covers(w.takeover, t.kind) && t.name != director.of
}

func covers(r pair.Reach, k kind) bool {
	return r == pair.Everything || r == pair.Addresses && k == address
}

func (w *world) permitSharing(on bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.misled = on
}

// claimedFor is how long two machines may answer for an address on one network under any faults. It is the bound of crm/control/pair/DESIGN.md for the
// longest detect-within and the slowest agents of the simulation.
const claimedFor = 8*2*time.Second + 6*time.Second

// watchPair checks that nothing runs twice when the two are together, and that two do not answer for an address for long. since
// has the addresses for which they do.
func (c *cluster) watchPair(since map[thing]time.Time) {
	w := c.world
	together := !c.paired() || c.together()
	inContact := together && c.dc() != nil // a new daemon begins as together, but a DC needs both
	w.mu.Lock()
	defer w.mu.Unlock()
	if inContact {
		w.lastContact = time.Now()
	}
	if w.takeover == pair.Nothing {
		return
	}
	for t, on := range w.uses {
		if together && len(on) > 1 {
			w.single(t, "the two are together")
		}
		switch began, known := since[t]; {
		case t.kind != address || len(on) < 2 || w.misled || len(w.answering(t)) < 2:
			delete(since, t)
		case !known:
			since[t] = time.Now()
			w.count["two answered for an address"]++
		case time.Since(began) > claimedFor:
			w.fail(safety+"two machines have answered for %v on one network for %v", t, claimedFor)
		}
	}
}

// reunite checks that a pair is together again after the last fault, before any person does something. Only with a DC that plans does the
// log have what was changed on the branches.
func (c *cluster) reunite() {
	plans := func(n string) bool {
		d := c.machines[n].up()
		return d != nil && d.isDC() && d.Controller().State != controller.Off
	}
	reunited := func() bool { return c.together() && slices.ContainsFunc(c.names(), plans) }
	if c.paired() && !c.failed() && !c.until(worksWithin, reunited) {
		c.fail("the two are not together %v after the last fault: %s", worksWithin, c.describe())
	}
}

// shutDown ends the daemon in good order and switches the machine off until back.
func (m *machine) shutDown(ctx context.Context, back time.Time) {
	d := m.up()
	if d == nil {
		return
	}
	ctx, cancel := d.while(ctx)
	defer cancel()
	if err := d.Leave(ctx); m.up() == d {
		m.c.trace.add(m.name, "has left: %v", err)
		m.powerOff()
		m.comeBack(back)
	}
}

// confirm tells a machine of a pair that its peer is off, if that is so.
func confirm(a *admin, ctx context.Context) (string, error) {
	for _, n := range a.c.names() {
		if done, err := a.c.confirmOff(ctx, a.c.machines[n]); done {
			return n, err
		}
	}
	return "", nil
}

// confirmOff confirms that a machine is off, and keeps it so meanwhile. It does nothing if the machine is on, or if the survivor may lack changes.
func (c *cluster) confirmOff(ctx context.Context, m *machine) (done bool, err error) {
	m.hold(true)
	defer m.hold(false)
	time.Sleep(2 * time.Millisecond) // it may be about to boot
	c.world.mu.Lock()
	on := m.on
	c.world.mu.Unlock()
	d := c.peer(m).up()
	if on || d == nil {
		return false, nil
	}
	if r, _ := d.Pair(); !r.Facts.Armed || !r.State.Apart() {
		return false, nil
	}
	ctx, cancel := d.while(root(ctx))
	defer cancel()
	return true, d.Backend().ConfirmFence(ctx, m.name)
}

func (m *machine) hold(off bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.held = off
}
