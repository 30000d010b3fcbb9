package sim

import "testing"

// TestSlowServices tells the story without earlier faults.
func TestSlowServices(t *testing.T) {
	play := func(seed uint64) Report {
		return bubble(t, Options{Seed: seed, Nodes: 2 + int(seed%2), story: slowServices})
	}
	eachSeed(t, 2, play, func(seed uint64, r Report) {
		if len(r.Problems) > 0 {
			t.Error(failure("sim RUN=TestSlowServices", seed, r))
		}
	})
}
