package lease

import (
	"testing"
	"time"
)

// A daemon that crashes soon after each start is back within every ride-out, and never does any work.
func TestNodeThatIsMostlyAbsentIsBroken(t *testing.T) {
	for _, c := range []struct {
		name          string
		away, present time.Duration
		rounds        int
		broken        bool
	}{
		{"crash loop", 2 * time.Second, 50 * time.Millisecond, 12, true},
		{"three long pauses in a row", 5 * time.Second, 50 * time.Millisecond, 3, false},
		{"pauses all day", 5 * time.Second, 2 * time.Second, 30, false},
		{"one long absence", time.Minute, time.Second, 1, false},
	} {
		w := newWard("a", "b", "c")
		w.rideOut = 6 * time.Second
		w.run(time.Second)
		for range c.rounds {
			w.ails["b"] = ailment{off: true}
			w.run(c.away)
			w.ails["b"] = ailment{}
			w.run(c.present)
		}
		w.ails["b"] = ailment{off: true}
		w.run(time.Second)
		if w.broken["b"] != c.broken {
			t.Errorf("%s: broken = %v", c.name, w.broken["b"])
		}
		w.ails["b"] = ailment{}
		w.run(time.Second)
		if got := w.Standing(w.now, "b"); got != Working {
			t.Errorf("%s: the standing after the repair is %v", c.name, got)
		}
	}
}
