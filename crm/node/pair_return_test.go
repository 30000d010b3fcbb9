package node

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"systole/crm/control/pair"
	"systole/integration/sim/fabric"
)

// This file lets a second thing happen in the few milliseconds in which a pair comes together again. The simulation's faults rarely hit them.

// mishap happens to one machine of a pair.
type mishap struct {
	name string
	do   func(c *testCluster, n *testNode)
}

var (
	cableOut = mishap{"cable", func(c *testCluster, n *testNode) { n.unplugged.Store(true); c.sever() }}
	powerCut = mishap{"power", func(_ *testCluster, n *testNode) { n.powerOff() }}
	shutDown = mishap{"shutdown", func(c *testCluster, n *testNode) {
		if err := n.Leave(c.t.Context()); err != nil {
			c.t.Error(err)
		}
		if runs := c.world.where("db"); slices.Contains(runs, n.name) {
			c.t.Errorf("%s has left, and db is on %v", n.name, runs)
		}
		n.powerOff()
	}}
	reload = mishap{"reload", func(c *testCluster, n *testNode) {
		ctx, cancel := context.WithTimeout(c.t.Context(), 30*time.Second)
		defer cancel()
		if n.Restart(ctx, 30*time.Second) == nil {
			n.kill()
			time.Sleep(time.Second)
			n.daemon(nil)
		}
	}}
)

// repair plugs in and boots whatever needs it.
func (c *testCluster) repair() {
	c.net.HealAll()
	for _, n := range c.nodes {
		if n.unplugged.Store(false); n.stop == nil {
			n.start(nil)
		}
	}
}

func TestPairIsHitAgainWhileItMeets(t *testing.T) {
	modes := map[string][]string{
		"device":     {"two-node-tiebreaker", "192.0.2.1"},
		"nothing":    noFencing,
		"addresses":  takeover("addresses", "two-node-tiebreaker", "192.0.2.1"),
		"everything": takesAll,
	}
	rounds := uint64(6)
	if os.Getenv("SYSTOLE_LONG") != "" {
		rounds = 150
	}
	for mode, options := range modes {
		for seed := range rounds {
			r := rand.New(rand.NewPCG(seed, uint64(len(mode))))
			first, second := []mishap{cableOut, cableOut, powerCut, shutDown}[r.IntN(4)], []mishap{cableOut, powerCut, shutDown, shutDown, reload}[r.IntN(5)]
			one, other, after := string("aab"[r.IntN(3)]), string("ab"[r.IntN(2)]), time.Duration(r.IntN(1<<r.IntN(9)))*time.Millisecond
			t.Run(fmt.Sprint(mode, " ", seed), func(t *testing.T) { hitTwice(t, options, first, one, after, second, other) })
		}
	}
}

// Each machine in turn is the one without a network, and the log never hears what the other has taken.
func TestPairSwapsItsCables(t *testing.T) {
	for _, after := range []time.Duration{0, 2 * time.Millisecond, 20 * time.Millisecond, 45 * time.Millisecond} {
		for _, order := range [][2]string{{"a", "b"}, {"b", "a"}} {
			hitTwice(t, takesAll, cableOut, order[0], after, cableOut, order[1])
		}
	}
}

// hitTwice repairs a first mishap, and lets the second happen some time after the two have begun to meet.
func hitTwice(t *testing.T, options []string, first mishap, one string, after time.Duration, second mishap, other string) {
	bothWays(t, func(t *testing.T, names naming) {
		t.Logf("%s of %s, and after %v %s of %s", first.name, one, after, second.name, other)
		c, _, _ := names.couple(t, options...)
		c.switches()
		c.net.SetFaults(fabric.Faults{Delay: time.Millisecond, Jitter: 5 * time.Millisecond})
		first.do(c, c.nodes[one])
		time.Sleep(8 * time.Second)
		c.repair()
		c.until("they meet", func() bool {
			return slices.Contains([]pair.State{pair.Meeting, pair.Newcomer, pair.Together}, c.nodes[one].mode().Report.State)
		})
		time.Sleep(after)
		second.do(c, c.nodes[other])
		time.Sleep(8 * time.Second)
		c.repair()
		c.together()
		c.until("each runs once", func() bool { return len(c.world.where("db")) == 1 && len(c.world.where("vip")) == 1 && c.settled() })
		if slices.ContainsFunc(c.world.twice, func(call string) bool { return strings.Contains(call, "db") }) {
			t.Errorf("active twice at %v of %v", c.world.twice, c.world.calls)
		}
	})
}

// The log still shows on the peer what this machine has taken, when the peer dies during their meeting.
func TestPairLeavesWhileAMeetingBreaks(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, takesAll...)
		c.unplug(a, b)
		c.net.SetFaults(fabric.Faults{Delay: 5 * time.Millisecond})
		c.repair()
		b.reaches(pair.Meeting)
		a.powerOff()
		shutDown.do(c, b)
	})
}

func TestPairReloadsBothAtOnce(t *testing.T) {
	for after := range 12 {
		bothWays(t, func(t *testing.T, names naming) {
			c, a, _ := names.couple(t)
			dc, began := c.dc(), time.Now()
			var both sync.WaitGroup
			both.Go(func() { reload.do(c, dc) })
			time.Sleep(time.Duration(after) * 5 * time.Millisecond)
			both.Go(func() { reload.do(c, c.others(dc)[0]) })
			both.Wait()
			c.together()
			if took := time.Since(began); took > 20*time.Second || c.world.count("start db "+a.name) != 1 {
				t.Errorf("the reloads took %v, calls: %v", took, c.world.calls)
			}
		})
	}
}

// The log has no give-up bound for what the peer has taken on its branch, and the peer needs its time to stop that.
func TestPairWaitsForWhatItHasCeded(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, takesAll...)
		c.unplug(a, b)
		c.net.SetFaults(fabric.Faults{Delay: 5 * time.Millisecond})
		c.repair()
		a.reaches(pair.Meeting)
		cableOut.do(c, b)
		if took := c.until("db on a", func() bool { return slices.Contains(c.world.where("db"), a.name) }); took < 2*time.Second {
			t.Errorf("db was taken after %v, before its stop timeout of 2s was over", took)
		}
	})
}

// A peer that is heard again, but does not hear, must not keep this machine from repairing what it has taken.
func TestPairManagesWhatItHasTaken(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, takesAll...)
		c.unplug(a, b)
		c.net.HealAll()
		c.net.Cut(b.addr(), a.addr())
		c.stays("db", b.name)
		c.world.change(func() { delete(c.world.active["db"], b.name) })
		c.until("db runs again", func() bool { return slices.Equal(c.world.where("db"), []string{b.name}) })
	})
}

// The lighter machine stops an address that it has had all along. Until the log has that, no DC may probe the other and find it running twice.
func TestPairPlansOnlyAfterTheStopsOfAMeeting(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, takeover("addresses")...)
		c.configure("constraints", `<rsc_location id="more-b" rsc-pattern="db|web" node="`+b.name+`" score="INFINITY"/>`)
		c.configure("resources", watchedAs("web", "Slow"))
		c.runsOn("db", b.name)
		c.runsOn("web", b.name)
		time.Sleep(time.Second)
		b.unplugged.Store(true)
		c.sever()
		c.until("vip on both", func() bool { return len(c.world.where("vip")) == 2 })
		probed := c.world.count("monitor vip " + a.name)
		c.net.HealAll()
		c.together()
		c.stays("vip", b.name)
		if c.world.count("stop vip "+b.name) != 0 || c.world.count("monitor vip "+a.name) == probed {
			t.Errorf("b must keep vip, and %s must be probed again: %v", a.name, c.world.calls)
		}
	})
}
