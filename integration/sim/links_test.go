package sim

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/consensus/transport"
	"systole/integration/sim/fabric"
)

// linked is a cluster of three machines with two links, at rest.
func linked(t *testing.T, seed uint64) *cluster {
	c := newCluster(Options{Seed: seed, Nodes: 3, Links: 2, mesh: func(o *transport.MeshOptions) {
		o.Peers["b"], o.Peers["c"] = []string{"b:1"}, []string{"c:1"} // the rest must be announced
	}})
	c.services = []service{{id: "ip", kind: address, of: "10.0.0.1"}}
	c.fencing = false
	c.net.SetFaults(fabric.Faults{Delay: 100 * time.Microsecond, Jitter: 100 * time.Microsecond})
	c.form(t.Context())
	time.Sleep(10 * time.Second)
	return c
}

func TestOneLinkOfTwoCostsNoLease(t *testing.T) {
	for seed := range setting(t, "SYSTOLE_COUNT", 2) {
		synctest.Test(t, func(t *testing.T) {
			c := linked(t, seed)
			defer c.close()
			dc, where := c.dc().up(), c.world.where("ip")
			term := dc.Store().DC().Term
			wantStates := func(want string) {
				t.Helper()
				for _, from := range c.names() {
					m := c.machines[from].up().config.Fabric
					for _, to := range m.Peers() {
						var got []string
						for _, l := range m.Peer(to).Links {
							got = append(got, string(l.State))
						}
						if strings.Join(got, " ") != want {
							t.Errorf("seed %d: the links from %s to %s are %v, want %s", seed, from, to, got, want)
						}
					}
				}
			}
			hold := func(d time.Duration) {
				t.Helper()
				if c.until(d, func() bool {
					return slices.ContainsFunc(c.names(), func(n string) bool { return c.machines[n].up().LeaseRemaining() <= 0 })
				}) {
					t.Fatalf("seed %d: a lease has ended: %s\n%s", seed, c.describe(), c.trace)
				}
			}
			for round := range 6 {
				for _, n := range c.names() {
					c.machines[n].impair(fabric.Unplugged, fabric.Link(1+round%2))
				}
				hold(time.Second)
				var write sync.WaitGroup
				write.Go(func() { // needs raft's streams
					ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
					defer cancel()
					if err := dc.Store().MarkDC(ctx); err != nil {
						t.Errorf("seed %d: nothing is committed a second after a link was cut: %v", seed, err)
					}
				})
				hold(4 * time.Second)
				write.Wait()
				wantStates([]string{"down up", "up down"}[round%2])
				c.repair()
				hold(5*time.Second + time.Duration(c.rng.Int64N(int64(time.Second))))
				wantStates("up up")
			}
			if now := c.world.where("ip"); !slices.Equal(now, where) || dc.Store().DC().Term != term || c.failed() {
				t.Error(fmt.Sprint("seed ", seed, ": the address or the DC has moved: ", c.problems, c.describe()))
			}
		})
	}
}
