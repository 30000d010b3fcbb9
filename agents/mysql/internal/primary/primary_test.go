package primary

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// withC adds c as a second member, in a state.
func withC(f *fake, state string) {
	f.setNote("a", "primary "+term+"at= gen=5 with=b:4,c:5")
	f.setNote("c", "replica "+term+"gen=5 state="+state)
	f.active = append(f.active, "c")
}

func alone(f *fake) {
	f.setNote("a", "primary "+term+"at= gen=4 with=")
	f.setNote("b", "replica "+term+"gen=4 state=out")
	f.waits, f.confirmers = false, 0
}

func TestMonitorKeepsTheMembers(t *testing.T) {
	const exposed = "no replica is acknowledging"
	for _, c := range []struct {
		name          string
		change        func(*fake)
		members, says string
		waits         bool
		testWrites    int
	}{
		{name: "healthy", change: func(*fake) {}, members: "b:4", waits: true},
		{name: "not promoted",
			change: func(f *fake) { f.setNote("a", "demoted "+term+"at=") }, waits: true, says: "demote it"},

		{name: "a replica is offered a new number", change: alone, members: "b:5", says: exposed},
		{name: "a marked one is not", says: exposed, change: func(f *fake) {
			alone(f)
			f.kept["b"]["db-filtered"] = "true"
		}},
		{name: "commits wait once it confirms", members: "b:4", waits: true, says: "b has not caught up",
			change: func(f *fake) {
				f.setNote("b", "replica "+term+"gen=4 state=acking")
				f.waits = false
			}},

		{name: "the member has disconnected", change: func(f *fake) { f.hosts, f.confirmers = nil, 0 },
			members: "b:4:leaving", waits: true, says: "commits are blocked"},
		{name: "it has lost its power, and stays connected",
			change: func(f *fake) { f.active = []string{"a"} }, says: exposed},
		{name: "its node was removed", says: exposed, change: func(f *fake) {
			f.active, f.hosts, f.confirmers = []string{"a"}, nil, 0
			delete(f.kept, "b")
		}},
		{name: "without a DC, commits go on waiting", change: func(f *fake) { f.active, f.noDC = []string{"a"}, true },
			members: "b:4", waits: true, says: "no DC"},
		{name: "one of two is out",
			change: func(f *fake) { withC(f, "out") }, members: "b:4", waits: true, testWrites: 1},
		{name: "only the dead one of two is connected", members: "b:4:leaving,c:5:leaving", waits: true,
			says: "blocked",
			change: func(f *fake) {
				withC(f, "in")
				f.active = []string{"a", "c"}
			}},

		{name: "commits have got a timeout", change: func(f *fake) { f.timeout = "10000" }, says: "timeout"},
		{name: "an outsider confirms", change: func(f *fake) { f.hosts, f.confirmers = []string{"b", "backup"}, 2 },
			says: "outside the cluster"},
		{name: "an outsider only fetches",
			change: func(f *fake) { f.hosts = []string{"b", "backup"} }, members: "b:4", waits: true},

		{name: "a killed commit is followed by a write", change: func(f *fake) { f.unconfirmed = 1 },
			members: "b:4", waits: true, testWrites: 1},
		{name: "which nobody confirms", change: func(f *fake) { f.unconfirmed, f.confirmers = 1, 0 }, says: exposed},
		{name: "or was confirmed before",
			change:  func(f *fake) { f.unconfirmed, f.transient["db-unconfirmed"] = 1, "1" },
			members: "b:4", waits: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := newFake(t)
			c.change(f)
			err := f.monitor(f.primary(nil))
			if (err == nil) != (c.says == "") || err != nil && !strings.Contains(err.Error(), c.says) {
				t.Errorf("got the error %v, want %q", err, c.says)
			}
			if f.members() != c.members || f.waits != c.waits || f.testWrites != c.testWrites {
				t.Errorf("got the members %q, waiting %t, %d test writes; want %q, %t, %d",
					f.members(), f.waits, f.testWrites, c.members, c.waits, c.testWrites)
			}
		})
	}
}

// The primary goes on alone after the ride-out plus 1.5 s, between 2 and 6.5 s; after 2 s if its member is gone.
func TestHowLongCommitsWait(t *testing.T) {
	const margin = 200 * time.Millisecond
	for _, c := range []struct {
		rideOut, limit time.Duration
		gone           bool
	}{
		{rideOut: 0, limit: 2 * time.Second},
		{rideOut: 3 * time.Second, limit: 4500 * time.Millisecond},
		{rideOut: time.Minute, limit: 6500 * time.Millisecond},
		{rideOut: time.Minute, limit: 2 * time.Second, gone: true},
	} {
		for silence, want := range map[time.Duration]bool{c.limit - margin: true, c.limit + margin: false} {
			synctest.Test(t, func(t *testing.T) {
				f := newFake(t)
				if c.gone {
					withC(f, "out")
				}
				f.silentUntil = time.Now().Add(silence)
				p := f.primary(nil)
				p.RideOut = func() time.Duration { return c.rideOut }
				if err := f.monitor(p); f.waits != want {
					t.Errorf("%+v, after %v: waiting is %t (%v), want %t", c, silence, f.waits, err, want)
				}
			})
		}
	}
}

func TestMembersAreReleasedOnlyIfAllStop(t *testing.T) {
	for stopping, want := range map[string]string{"": "b:4,c:5", "b": "b:4,c:5", "b c": ""} {
		f := newFake(t)
		withC(f, "in")
		p := f.primary(map[string]string{"notify_stop_uname": stopping})
		err := p.ReleaseMembers(t.Context()) // it finds no socket
		if f.members() != want {
			t.Errorf("%q stop: the members are %q (%v), want %q", stopping, f.members(), err, want)
		}
	}
}
