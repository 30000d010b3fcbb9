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
		{"flapping link", 3900 * time.Millisecond, 1500 * time.Millisecond, 5, true},
		{"three long pauses in a row", 5 * time.Second, 50 * time.Millisecond, 3, false},
		{"pauses all day", 5 * time.Second, 25 * time.Second, 30, false},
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
		w.run(steadyFor - time.Second)
		if got := w.Verdict(w.now, "b"); (got == Broken) != c.broken {
			t.Errorf("%s: the standing soon after the repair is %v", c.name, got)
		}
		w.run(2 * time.Second)
		if got := w.Verdict(w.now, "b"); got != Working {
			t.Errorf("%s: the standing after the repair is %v", c.name, got)
		}
	}
}

// flap lets some nodes be away for most of a minute.
func (w *ward) flap(away func()) {
	w.rideOut = 6 * time.Second
	for range 12 {
		away()
		clear(w.ails)
		w.run(time.Second)
	}
}

func (w *ward) without(names ...string) {
	for _, name := range names {
		w.ails[name] = ailment{off: true}
	}
	w.run(4 * time.Second)
}

func TestSomeAbsencesAreNotTheFaultOfTheNode(t *testing.T) {
	for name, away := range map[string]func(w *ward){
		"the switch flaps":  func(w *ward) { w.without("b", "c") },
		"the leader pauses": func(w *ward) { w.now += 4 * time.Second },
		"planned restarts": func(w *ward) {
			w.Beat(w.now, Beat{Node: "b", Term: 7, Record: Record{Restart: time.Minute, RideOut: RideOut{Span: w.rideOut}}}, false)
			w.without("b")
		},
	} {
		w := newWard("a", "b", "c")
		w.flap(func() { away(w) })
		w.without("b")
		if len(w.broken) > 0 {
			t.Errorf("%s: broken are %v", name, w.broken)
		}
	}
}

func TestFlappingNodeIsBetterThanNone(t *testing.T) {
	w := newWard("a", "b", "c")
	w.flap(func() { w.without("b") })
	w.without("c")
	if got := w.Verdict(w.now, "b"); !w.broken["b"] || got != Working {
		t.Errorf("b was broken: %v; its standing is now %v", w.broken["b"], got)
	}
}
