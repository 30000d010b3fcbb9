package node

import (
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/lease"
)

// The status explains slow machines in sentences, not in formulas.
func TestTimingWarnings(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		measured lease.Measured
		want     string
	}{
		{lease.Measured{RTT: ms, Fsync: 5 * ms, WakeLag: ms, Voters: 3}, ""},
		{lease.Measured{Voters: 4}, "4 voters survive no more losses than 3: add one voter, or a witness"},
		{lease.Measured{RTT: 2 * ms, Fsync: 60 * ms, WakeLag: 3 * ms, Voters: 3}, "This machine is slow for detect-within = 350ms: its disk writes in 60ms, programs wake up 3ms late, and the DC answers in 2ms. " +
			"Healthy nodes may be taken for lost. Set detect-within to 1.2s on all nodes, or find out what keeps it busy; crm cluster timing tells more."},
		{lease.Measured{Fsync: 3 * time.Second, Voters: 3}, "This machine is slow for detect-within = 350ms: its disk writes in 3s, programs wake up 0s late, and the DC answers in 0s. " +
			"Healthy nodes may be taken for lost. Find out what keeps it busy; crm cluster timing tells more."},
	} {
		got := ""
		for _, w := range timingWarnings(lease.Default(), c.measured) {
			got += w
		}
		if got != c.want {
			t.Errorf("%+v:\n%s\nwant\n%s", c.measured, got, c.want)
		}
	}
}

// A pause that falls between two looks at the clock is measured too, and the smallest detect-within outlasts it.
func TestPauseBetweenLooks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pause = 300 * time.Millisecond
		c := grow(t, 1, 0, noFencing...)
		n := c.nodes["a"]
		time.Sleep(3 * lookEvery / 2)
		if got := smallest(n.measured()); got != lease.MinDetectWithin {
			t.Errorf("smallest detect-within %v without a pause", got)
		}
		n.meter.beat(0, n.cfg.Clock()+n.cfg.Timing.Beat+pause, n.cfg.Timing.Beat)
		time.Sleep(lookEvery)
		if timing, _ := lease.Derive(smallest(n.measured())); timing.DCLease < timing.Beat+pause {
			t.Errorf("detect-within %v does not outlast a pause of %v", timing.DetectWithin, pause)
		}
	})
}
