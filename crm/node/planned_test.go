package node

import (
	"testing"
	"time"

	"systole/crm/api/problem"
	"systole/integration/sim/fabric"
)

// staysCalm fails if a node shows a critical problem within some time.
func (n *testNode) staysCalm(span time.Duration) {
	t := n.c.t
	t.Helper()
	for began := time.Now(); time.Since(began) < span; time.Sleep(250 * time.Millisecond) {
		all, err := n.Backend().Problems(t.Context())
		if err != nil || len(all) > 0 && all[0].Severity == problem.Critical {
			t.Fatalf("%s after %v: %v, %v", n.name, time.Since(began), all, err)
		}
	}
}

func TestRebootIsAPlannedMove(t *testing.T) {
	for name, returns := range map[string]bool{"stays away": false, "returns during the start": true} {
		t.Run(name, func(t *testing.T) {
			bothWays(t, func(t *testing.T, names naming) {
				c, a, b := names.couple(t, noFencing...)
				c.world.change(func() { c.world.works = map[string]time.Duration{"start db " + b.name: 15 * time.Second} })
				if err := a.Leave(t.Context()); err != nil {
					t.Fatal(err)
				}
				a.powerOff()
				b.staysCalm(3 * time.Second)
				if returns {
					a.start(nil)
				}
				b.staysCalm(20 * time.Second)
			})
		})
	}
}

func TestClosedClusterPortIsNoOutage(t *testing.T) {
	bothWays(t, func(t *testing.T, names naming) {
		c, a, b := names.couple(t, takeover("fenced")...)
		c.net.Impair(a.addr(), fabric.NoStreams)
		time.Sleep(20 * time.Second)
		b.staysCalm(10 * time.Second)
		if b.problems(t) == nil {
			t.Error("the closed port is not reported")
		}
		a.powerOff()
		time.Sleep(5 * time.Second)
		if all, _ := b.Backend().Problems(t.Context()); all[0].Severity != problem.Critical {
			t.Errorf("with the peer off: %v", all)
		}
	})
}
