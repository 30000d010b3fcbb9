package node

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

var withTieBreaker = []string{"two-node-tiebreaker", "192.0.2.1"}

func TestPairLeavesAFlappingMachine(t *testing.T) {
	const ms = time.Millisecond
	for name, flaps := range map[string]struct {
		options  []string
		down, up time.Duration
	}{
		"fencing":        {withTieBreaker, 3900 * ms, 1500 * ms},
		"short gaps":     {withTieBreaker, 1200 * ms, 800 * ms},
		"brief contacts": {withTieBreaker, 5000 * ms, 300 * ms},
		"only a router":  {nil, 3900 * ms, 1500 * ms},
		"everything":     {takesAllIn20s, 3900 * ms, 1500 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, a, b := naming{"a", "b"}.coupleWithRideOut(t, flaps.options...)
				c.configure("constraints", dbAfterVIP)
				c.switches()
				a.hasRouter.Store(true)
				b.hasRouter.Store(true)
				time.Sleep(time.Second)
				for began := time.Now(); !slices.Equal(c.world.where("db"), []string{"b"}); time.Sleep(flaps.up) {
					if time.Since(began) > 70*time.Second {
						t.Fatalf("db is still on %v; a is %s", c.world.where("db"), a.mode().Report.State)
					}
					a.blink(flaps.down)
				}
				if c.world.count("fence b") > 0 {
					t.Error("the healthy machine was fenced")
				}
				c.neverTwice()
			})
		})
	}
}

// A failover would help no client in these cases.
func TestPairBearsFlappingElsewhere(t *testing.T) {
	for name, dark := range map[string][]string{"the link": nil, "the standby": {"b"}, "the switch": {"a", "b"}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, a, _ := naming{"a", "b"}.coupleWithRideOut(t, withTieBreaker...)
				unplug := func(out bool) {
					for _, name := range dark {
						c.nodes[name].unplugged.Store(out)
					}
				}
				for range 10 {
					unplug(true)
					c.sever()
					time.Sleep(3900 * time.Millisecond)
					unplug(false)
					c.net.HealAll()
					time.Sleep(1500 * time.Millisecond)
				}
				c.pairIsUnharmed(a)
			})
		})
	}
}
