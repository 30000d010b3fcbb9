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

// TestPages lets the sites of each seed live through twelve minutes, which is longer than the limit of moves remembers; in a plain
// go test, through four.
func TestPages(t *testing.T) {
	span := 12 * time.Minute
	if os.Getenv("SYSTOLE_COUNT") == "" && !long() {
		span = 4 * time.Minute
	}
	play := func(seed uint64) Report { return simulation(runPages).bubble(t, Options{Seed: seed, Time: span}) }
	var failed []string
	totals := eachSeed(t, quick, play, func(seed uint64, r Report) {
		if len(r.Problems) > 0 {
			first, _, _ := strings.Cut(r.Problems[0], "\n")
			failed = append(failed, fmt.Sprintf("failed: seed %d, %s: %s", seed, r.Mode, first))
			t.Error(failure("sim RUN=TestPages", seed, r))
		}
	})
	for _, k := range slices.Sorted(maps.Keys(totals)) {
		t.Logf("%8d  %s", totals[k], k)
	}
	for _, line := range failed { // the traces are far above
		t.Log(line)
	}
	if n := totals["seeds"]; totals["moves by page"] == 0 && n >= 20 {
		t.Errorf("%d seeds had no move: the simulation tests too little", n)
	}
}
