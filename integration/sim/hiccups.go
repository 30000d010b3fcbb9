package sim

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"systole/crm/admin/change"
	"systole/crm/config/cib"
)

// This file draws the ride-out (rules R1 to R5 in crm/consensus/lease/DESIGN.md), and silences that end near its beginning or its end.

const (
	defaultRideOut = 6 * time.Second
	shortRideOut   = 2 * time.Second // saves processor time
)

var rideOuts = []time.Duration{0, shortRideOut, shortRideOut, defaultRideOut}

// takeoverDeadlines leave room for each ride-out, on which the stories rely. TestForecast draws shorter ones.
var takeoverDeadlines = []time.Duration{0, 16 * time.Second}

// deadlines is what the configuration says about them at the beginning.
type deadlines struct {
	rideOut  time.Duration
	takenAt  time.Duration // takeover-deadline
	tied     bool          // ip3 must run beside fs1
	unfenced bool          // the addresses have requires=quorum
	promotes bool          // there is a database, whatever the seed
	migrates bool          // there is a guest, whatever the seed
}

func (c *cluster) drawDeadlines() deadlines {
	if d := c.opts.deadlines; d != nil {
		return *d
	}
	rng := rand.New(rand.NewPCG(c.opts.Seed, 0x71de)) // its own, so that the other draws stay as they are
	return deadlines{
		rideOut:  rideOuts[rng.IntN(len(rideOuts))],
		tied:     rng.IntN(2) == 0 && !covers(c.takeover, address), // the stories expect a pair to take all addresses
		unfenced: rng.IntN(2) == 0 && c.fencing && !c.paired(),
		promotes: rng.IntN(2) == 0 && !c.fencing && !covers(c.takeover, database),
		takenAt:  takeoverDeadlines[rng.IntN(len(takeoverDeadlines))],
	}
}

// movesUnfenced says whether an address may start elsewhere on the strength of the kernel guard alone.
func (c *cluster) movesUnfenced() bool { return !c.fencing || c.unfenced }

// silence is a way to be out of contact for a while.
type silence string

const (
	noNetwork  silence = "no network"
	pause      silence = "a pause"
	standstill silence = "a pause with a standing clock"
)

var silences = []silence{noNetwork, pause, standstill}

// hush silences machines, and returns when they are back.
func (c *cluster) hush(ctx context.Context, s silence, length time.Duration, victims ...*machine) {
	ctx, cancel := context.WithTimeout(ctx, length)
	defer cancel()
	var all sync.WaitGroup
	for _, m := range victims {
		c.trace.add(m.name, "%s for %v", s, length)
		all.Go(func() {
			m.plug(false)
			defer m.plug(true)
			if s != noNetwork {
				m.pause(ctx, s == standstill)
				return
			}
			defer c.net.Suspend(m.addr())()
			<-ctx.Done()
		})
	}
	all.Wait()
}

// beginHiccup silences machines until about one of the deadlines. Other faults go on meanwhile.
func (c *cluster) beginHiccup(ctx context.Context, victims ...*machine) {
	first := c.timing.DetectWithin
	second := first + victims[0].rideOut()
	length := draw(c, []time.Duration{c.between(first/2, 2*first), c.between(first, second), c.between(second*4/5, second*4/3)})
	s := draw(c, silences)
	c.world.note("hiccups: " + string(s))
	c.hiccups.Go(func() { c.hush(ctx, s, length, victims...) })
}

func (c *cluster) between(least, most time.Duration) time.Duration {
	return least + time.Duration(c.rng.Int64N(int64(most-least)+1))
}

// rideOut is the one in force on the machine.
func (m *machine) rideOut() time.Duration {
	kept, _ := m.run.kept.Load()
	return kept.RideOut.Span
}

func (c *cluster) everybody() (all []*machine) {
	for _, n := range c.names() {
		all = append(all, c.machines[n])
	}
	return all
}

func changeRideOut(a *admin, ctx context.Context) (string, error) {
	return a.option(ctx, "ride-out", some(a, rideOuts).String())
}

const tieID = "ip3-with-fs1"

var tie = cib.New("rsc_colocation", "id", tieID, "rsc", "ip3", "with-rsc", "fs1", "score", "INFINITY")

// toggleTie changes whether ip3 is quick.
func toggleTie(a *admin, ctx context.Context) (string, error) {
	return "ip3 and fs1", a.edit(ctx, func(root *cib.Element) *cib.Element {
		all := root.Path("configuration", "constraints")
		rest := slices.DeleteFunc(slices.Clone(all.Children()), func(e *cib.Element) bool { return e.ID() == tieID })
		if len(rest) == len(all.Children()) {
			rest = append(rest, tie)
		}
		return change.With(root, all, all.WithChildren(rest...))
	})
}
