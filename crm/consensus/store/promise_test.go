package store

import (
	"math"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/consensus/lease"
)

// detect sets the detect-within that a node has from its next start on.
func (n *node) detect(within time.Duration) {
	timing, err := lease.Derive(within)
	if err != nil {
		n.c.t.Fatal(err)
	}
	n.timing = &timing
}

// detect-within is changed node by node, by restarting the daemons, and the DC is cut off in
// the middle of it: it may still count on its lease, by its own timing, while voters who
// were started with another one elect the next.
func TestChangedDetectionHoldsTheLease(t *testing.T) {
	for _, c := range []struct{ from, to time.Duration }{
		{2 * time.Second, 500 * time.Millisecond}, {10 * time.Second, 150 * time.Millisecond}, {500 * time.Millisecond, 2 * time.Second},
	} {
		for _, cut := range []time.Duration{0, 100 * time.Millisecond, 400 * time.Millisecond, 5 * time.Second} {
			synctest.Test(t, func(t *testing.T) {
				cl := grow(t, 3)
				for _, name := range []string{"a", "b", "c"} {
					n := cl.nodes[name]
					n.detect(c.from)
					n.crash()
					n.reboot()
				}
				old := cl.dcWithin(5 * time.Minute)
				time.Sleep(c.from)
				var last *node
				for _, n := range cl.nodes {
					if n.name == old.name {
						continue
					}
					if last != nil {
						time.Sleep(4 * c.from)
					}
					last = n
					n.detect(c.to)
					n.crash()
					n.reboot()
				}
				if dc := cl.dcWithin(5 * time.Minute); dc.name != old.name {
					t.Logf("%v to %v: %s leads, not %s", c.from, c.to, dc.name, old.name)
					old = dc
				}
				time.Sleep(cut)
				cl.net.Isolate(old.addr())
				next := false
				for end := time.Now().Add(4 * max(c.from, c.to)); time.Now().Before(end) && !next; time.Sleep(time.Millisecond) {
					l := cl.leased()
					if len(l) > 1 {
						t.Fatalf("%v to %v, cut after %v: two DC leases, %s and %s\n%s", c.from, c.to, cut, l[0].name, l[1].name, cl.describe())
					}
					next = len(l) == 1 && l[0].name != old.name
				}
				if !next {
					t.Errorf("%v to %v, cut after %v: nobody is elected\n%s", c.from, c.to, cut, cl.describe())
				}
			})
		}
	}
}

// A voter keeps its promise for as long as the leader counts on its lease, by the leader's timing. A restart
// changes nothing.
func TestPromiseLastsAsTheLeaderNeedsIt(t *testing.T) {
	slow, err := lease.Derive(2 * time.Second)
	if err != nil {
		t.Fatal(err)
	}
	for name, then := range map[string]func(voter *node) time.Duration{
		"heard": func(*node) time.Duration { return slow.Promise },
		"asked by datagram": func(voter *node) time.Duration {
			time.Sleep(100 * time.Millisecond)
			if _, ok := voter.Promise(lease.Renew{Leader: "a/1", Term: 7, Lease: slow.DCLease}); !ok {
				t.Error("no promise")
			}
			return slow.Promise
		},
		"restarted": func(voter *node) time.Duration {
			voter.crash()
			voter.reboot()
			return slow.Promise
		},
		"restarted twice": func(voter *node) time.Duration {
			voter.crash()
			voter.reboot()
			time.Sleep(100 * time.Millisecond)
			voter.crash()
			voter.reboot()
			return slow.Promise
		},
		"restarted long after": func(voter *node) time.Duration {
			for range 2 { // the first of them has still used the longer promise
				time.Sleep(5 * time.Second)
				voter.crash()
				voter.reboot()
			}
			return halfSecond().Promise
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			voter, a, b := c.add("c"), newActorOf(c, "a", slow), newActor(c, "b")
			seed(t, voter, a, b)
			voter.start(nil)
			defer func() { c.end(); a.close(); b.close() }()
			a.serve(refuseAll)
			b.serve(refuseAll)
			time.Sleep(time.Second)
			a.heartbeats(voter, 7)
			wait := then(voter)
			start := time.Now()
			for !b.vote(voter, 8, false) {
				time.Sleep(time.Millisecond)
			}
			if took := time.Since(start); took < wait-25*time.Millisecond || took > wait+25*time.Millisecond {
				t.Errorf("%s: voted for another after %v, want %v", name, took, wait)
			}
		})
	}
}

// A datagram is answered by who could keep the promise through a restart: the term and the length are on its disk.
func TestPromiseByDatagramIsOnDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, voter, a, b := ensemble(t)
		a.serve(refuseAll)
		b.serve(refuseAll)
		time.Sleep(time.Second)
		a.heartbeats(voter, 7)
		length := halfSecond().DCLease
		for _, c := range []struct {
			m    lease.Renew
			want bool
		}{
			{lease.Renew{Leader: "a/1", Term: 7, Lease: length}, true},
			{lease.Renew{Leader: "a/1", Term: 7, Lease: 2 * length}, false},
			{lease.Renew{Leader: "a/1", Term: 7, Lease: math.MaxInt64}, false},
			{lease.Renew{Leader: "b/1", Term: 8, Lease: length}, false},
			{lease.Renew{Leader: "b/1", Term: 7}, false}, // no stream has sent it
		} {
			if _, got := voter.Promise(c.m); got != c.want {
				t.Errorf("%+v is answered: %v, want %v", c.m, got, c.want)
			}
		}
	})
}

// The first start after an upgrade from a release that did not write down its longest promise.
func TestPledgeOfAnEarlierRelease(t *testing.T) {
	for _, heard := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t)
			voter, a, b := c.add("c"), newActor(c, "a"), newActor(c, "b")
			seed(t, voter, a, b)
			voter.memory.store.SetUint64(keyPromise, 0)
			voter.start(nil)
			defer func() { c.end(); a.close(); b.close() }()
			a.serve(refuseAll)
			b.serve(refuseAll)
			before, _ := lease.Derive(assumedDetectWithin)
			want := before.Promise
			if heard {
				a.heartbeat(voter, 7)
				want = halfSecond().Promise
			}
			start := time.Now()
			for !b.vote(voter, 8, false) {
				time.Sleep(time.Millisecond)
			}
			if took := time.Since(start); took < want-5*time.Millisecond || took > want+25*time.Millisecond {
				t.Errorf("heard a leader: %v; voted after %v, want %v", heard, took, want)
			}
		})
	}
}
