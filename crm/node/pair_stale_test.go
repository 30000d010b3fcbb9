package node

import (
	"testing"
	"time"

	"systole/crm/consensus/lease"
)

// A mirror breaks after a few seconds, however long the cluster waits for its peer. The standby must know by then.
func TestPairNoticesACutThatIsShorterThanDetectWithin(t *testing.T) {
	const cut = 5 * time.Second
	cases := map[string]struct {
		happen       func(c *testCluster, active, standby *testNode)
		peerMayServe bool
	}{
		"the standby is unplugged":  {func(c *testCluster, _, standby *testNode) { cableOut.do(c, standby) }, true},
		"the cluster link is cut":   {func(c *testCluster, _, _ *testNode) { c.sever() }, true},
		"the active machine is off": {func(_ *testCluster, active, _ *testNode) { active.powerOff() }, false},
		"nothing happens":           {func(*testCluster, *testNode, *testNode) {}, false},
	}
	for name, tc := range cases {
		for _, detectWithin := range []time.Duration{500 * time.Millisecond, 3 * time.Second, 10 * time.Second, 30 * time.Second} {
			t.Run(name+" "+detectWithin.String(), func(t *testing.T) {
				bothWays(t, func(t *testing.T, names naming) {
					c, active, standby := names.couple(t, takeover("addresses", "two-node-tiebreaker", "192.0.2.1")...)
					c.reloadWith(detectWithin)
					c.runsOn("vip", active.name)
					began := time.Now()
					tc.happen(c, active, standby)
					time.Sleep(cut)
					if _, until := standby.LeftBehind(); until.After(began) != tc.peerMayServe {
						t.Errorf("the peer may have served until %v, and the cut began at %v", until, began)
					}
				})
			})
		}
	}
}

// reloadWith gives both daemons of a pair another detect-within.
func (c *testCluster) reloadWith(detectWithin time.Duration) {
	c.t.Helper()
	timing, err := lease.Derive(detectWithin)
	if err != nil {
		c.t.Fatal(err)
	}
	for _, n := range c.nodes {
		n.timing = timing
		reload.do(c, n)
		c.together()
	}
	time.Sleep(detectWithin)
}
