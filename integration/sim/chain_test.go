package sim

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestChain lets each seed's cluster live through a quarter of an hour of faults; in a plain go test, through five minutes.
func TestChain(t *testing.T) {
	span := 15 * time.Minute
	if os.Getenv("SYSTOLE_COUNT") == "" && !long() {
		span = 5 * time.Minute
	}
	play := func(seed uint64) Report {
		return simulation(runChain).bubble(t, Options{Seed: seed, Time: span})
	}
	var failed []string
	totals := eachSeed(t, 1, play, func(seed uint64, r Report) {
		if len(r.Problems) > 0 {
			first, _, _ := strings.Cut(r.Problems[0], "\n")
			failed = append(failed, fmt.Sprintf("failed: seed %d, %s", seed, first))
			t.Error(failure("sim RUN=TestChain", seed, r))
		}
	})
	for _, k := range slices.Sorted(maps.Keys(totals)) {
		t.Logf("%8d  %s", totals[k], k)
	}
	for _, line := range failed { // the traces are far above
		t.Log(line)
	}
	for _, k := range []string{"commands killed", "commands interrupted", "problems told", "returns of a machine to running services"} {
		if n := totals["seeds"]; totals[k] == 0 && n >= 20 {
			t.Errorf("%d seeds had no %s: the simulation tests too little", n, k)
		}
	}
}
