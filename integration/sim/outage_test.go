package sim

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/consensus/lease"
	"systole/integration/sim/fabric"
)

// The README says that clients of a machine that loses its power wait 0.4 s, and that a fence device adds its own time. In virtual time
// no slow machine can change that figure: only the protocol counts, and a network as fast as a LAN.

// outageBound is how long an address may be down: a seventh more than detect-within, which makes the README's figure for the default, and at
// least 50 ms more. That is for the election, the give-up bound and the messages. It uses none of the product's times, so that they cannot move it.
func outageBound(d time.Duration, fencing bool) time.Duration {
	bound := d + max(d/7, 50*time.Millisecond)
	if fencing {
		bound += deviceTime
	}
	return bound
}

// outageCase is one case of TestOutage.
type outageCase struct {
	detectWithin time.Duration // 0 is the default
	fencing, dc  bool          // dc: the machine with the address is the DC
}

func TestOutage(t *testing.T) {
	for _, d := range []time.Duration{0, 200 * time.Millisecond, time.Second, 3 * time.Second} {
		for _, p := range []outageCase{{d, false, false}, {d, false, true}, {d, true, false}, {d, true, true}} {
			t.Run(fmt.Sprintf("detect-within %v fencing %v DC %v", d, p.fencing, p.dc), func(t *testing.T) {
				bound := outageBound(cmp.Or(d, 350*time.Millisecond), p.fencing)
				var all []time.Duration
				for seed := range setting(t, "SYSTOLE_COUNT", 4) {
					synctest.Test(t, func(t *testing.T) {
						outage, trace := p.outage(t, seed)
						if all = append(all, outage); outage > bound {
							t.Errorf("seed %d: the address was down for %v, want %v at most\n%s", seed, outage, bound, trace)
						}
					})
				}
				t.Logf("down for %v to %v; the bound is %v", slices.Min(all), slices.Max(all), bound)
			})
		}
	}
}

// outage cuts the power of the machine with the address, and returns how long it takes until another one has it.
func (p outageCase) outage(t *testing.T, seed uint64) (time.Duration, string) {
	c := newCluster(Options{Seed: seed, Nodes: 3, Links: 1, deadlines: &deadlines{rideOut: defaultRideOut}, timing: func(timing *lease.Timing) {
		if p.detectWithin > 0 {
			*timing, _ = lease.Derive(p.detectWithin)
		}
	}})
	defer c.close()
	c.fencing, c.services = p.fencing, []service{{id: "ip", kind: address, of: "10.0.0.1"}}
	for _, m := range c.machines {
		m.rate = 1
	}
	c.net.SetFaults(fabric.Faults{Delay: 100 * time.Microsecond, Jitter: 100 * time.Microsecond})
	c.form(t.Context())
	rest := func() {
		time.Sleep(2*time.Second + 3*c.timing.DetectWithin + time.Duration(c.rng.Int64N(int64(c.timing.DetectWithin))))
	}
	rest()
	if c.failed() {
		t.Fatal(c.problems)
	}
	active := c.machines[c.world.where("ip")[0]]
	for tries := 0; (c.dc() == active) != p.dc; tries++ {
		if err := c.dc().up().Store().HandOver(t.Context()); err != nil || tries == 20 {
			t.Fatalf("the DC is not where the case needs it: %v", err)
		}
		rest()
	}
	cut := time.Now()
	active.powerOff()
	for !c.served() && time.Since(cut) < time.Minute {
		time.Sleep(time.Millisecond)
	}
	if c.failed() {
		t.Error(c.problems)
	}
	return time.Since(cut), c.trace.String()
}
