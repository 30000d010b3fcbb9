package lease

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// The status explains slow machines in sentences, not in formulas.
func TestTimingWarnings(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		measured Measured
		want     string
	}{
		{Measured{RTT: ms, Fsync: 5 * ms, WakeLag: ms, Voters: 3}, ""},
		{Measured{Voters: 4}, "a cluster of 4 voters stops when it loses 2 of them, whereas a cluster of 5 stops only when it loses 3: add a voter or a witness"},
		{Measured{RTT: 2 * ms, Fsync: 60 * ms, WakeLag: 3 * ms, Voters: 3}, "This machine is too slow for detect-within = 350ms: disk writes take 60ms, timers fire 3ms late, and the DC answers in 2ms. " +
			"Healthy nodes may be declared lost. To fix that, set detect-within to 1.2s on all nodes, or find out what is keeping this machine busy; see \"crm cluster timing\" for details."},
		{Measured{Fsync: 4 * time.Second, Voters: 3}, "This machine is too slow for detect-within = 350ms: disk writes take 4s, timers fire 0s late, and the DC answers in 0s. " +
			"Healthy nodes may be declared lost. To fix that, find out what is keeping this machine busy; even the largest allowed detect-within would be too short; see \"crm cluster timing\" for details."},
		{Measured{WakeLag: 20*ms + 1, Voters: 3}, ""}, // only "crm cluster timing" shows it
	} {
		got := ""
		for _, w := range Warnings(Default(), c.measured) {
			got += w
		}
		if got != c.want {
			t.Errorf("%+v:\n%s\nwant\n%s", c.measured, got, c.want)
		}
	}
}

// Whoever follows a remedy finds that rule fixed.
func TestRemediesWork(t *testing.T) {
	named := 0
	for _, d := range []time.Duration{MinDetectWithin, DefaultDetectWithin, 3 * time.Second} {
		timing, _ := Derive(d)
		for slow := 30 * time.Millisecond; slow < 3*time.Second; slow *= 3 {
			for _, m := range []Measured{{RTT: slow}, {Fsync: slow}, {WakeLag: slow}, {Pause: slow}, {Apply: slow}, {Voters: 9}} {
				for _, v := range Check(timing, m) {
					value, ok := strings.CutPrefix(Remedy(timing, m, v.Name), "set detect-within to ")
					if !ok {
						continue
					}
					named++
					longer, _ := time.ParseDuration(strings.Fields(value)[0])
					then, err := Derive(longer)
					if err != nil || longer <= d || slices.ContainsFunc(Check(then, m), func(w Violation) bool { return w.Name == v.Name }) {
						t.Errorf("%+v with %v: %v does not fix %s", m, d, longer, v)
					}
				}
			}
		}
	}
	if named == 0 {
		t.Error("no detect-within was named")
	}
}
