package node

import (
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/consensus/lease"
)

// A pause that falls between two looks at the clock is measured too, and the smallest detect-within outlasts it.
func TestPauseBetweenSamples(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const pause = 300 * time.Millisecond
		c := grow(t, 1, 0, noFencing...)
		n := c.nodes["a"]
		time.Sleep(3 * sampleInterval / 2)
		if got := lease.Smallest(n.api.measured()); got != lease.MinDetectWithin {
			t.Errorf("smallest detect-within %v without a pause", got)
		}
		n.heartbeater.meter.noteBeat(0, n.cfg.Clock()+n.cfg.Timing.Beat+pause, n.cfg.Timing.Beat)
		time.Sleep(sampleInterval)
		synctest.Wait() // the look may be due at this very instant
		if timing, _ := lease.Derive(lease.Smallest(n.api.measured())); timing.DCLease < timing.Beat+pause {
			t.Errorf("detect-within %v does not outlast a pause of %v", timing.DetectWithin, pause)
		}
	})
}

func TestTimingDescribesEveryRule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		timing, err := grow(t, 1, 0).dc().Backend().Timing(t.Context())
		if err != nil || len(timing.Inequalities) != 14 {
			t.Fatal(timing, err)
		}
		for _, rule := range timing.Inequalities {
			if rule.Text == "" {
				t.Errorf("%s has no text", rule.Name)
			}
		}
	})
}
