package sim

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"systole/crm/consensus/lease"
	"systole/integration/sim/replay"
)

// setting reads a number from the environment variable that make sim sets.
func setting(t *testing.T, name string, otherwise uint64) uint64 {
	t.Helper()
	s := os.Getenv(name)
	if s == "" {
		return otherwise
	}
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		t.Fatalf("%s=%s: %v", name, s, err)
	}
	return n
}

// quick is how many seeds a plain go test runs.
const quick = 3

// sideBySide bounds the memory that the seeds need together.
const sideBySide = 4

// eachSeed plays SYSTOLE_COUNT seeds from SYSTOLE_SEED on, and begins none after SYSTOLE_SIM_SECONDS. It calls judge for one
// report at a time, and returns the sums of their counts.
func eachSeed(t *testing.T, count uint64, play func(seed uint64) Report, judge func(seed uint64, r Report)) map[string]int {
	first := setting(t, "SYSTOLE_SEED", 1)
	end := first + setting(t, "SYSTOLE_COUNT", count)
	began, limit := time.Now(), time.Duration(setting(t, "SYSTOLE_SIM_SECONDS", 0))*time.Second
	var taken atomic.Uint64
	next := func() (uint64, bool) {
		seed := first + taken.Add(1) - 1
		return seed, seed < end && (limit == 0 || time.Since(began) < limit)
	}
	totals := map[string]int{}
	var mu sync.Mutex // guards totals and judge
	var side sync.WaitGroup
	for range min(sideBySide, runtime.GOMAXPROCS(0)) {
		side.Go(func() {
			for seed, ok := next(); ok; seed, ok = next() {
				r := play(seed)
				if r.Nodes == 0 { // -run has left it out, or its subtest has failed
					continue
				}
				mu.Lock()
				for k, v := range r.Counts {
					totals[k] += v
				}
				totals["faults"] += r.Faults
				totals["seeds"]++
				judge(seed, r)
				mu.Unlock()
			}
		})
	}
	side.Wait()
	return totals
}

// failure describes a failed seed of a make target.
func failure(target string, seed uint64, r Report) string {
	again := "repeat"
	if !replay.Possible() {
		again = "this run had no overlay and cannot be repeated exactly; for a similar one"
	}
	return fmt.Sprintf("seed %d, %d nodes, %s:\n%s\n\n%s\n\n%s: make %s SEED=%[1]d COUNT=1", seed, r.Nodes, r.Mode, strings.Join(r.Problems, "\n"), r.Trace, again, target)
}

// TestSim plays seeds with random faults.
func TestSim(t *testing.T) {
	nodes, target := int(setting(t, "SYSTOLE_SIM_NODES", 0)), "sim"
	if nodes > 0 {
		target += fmt.Sprint(" NODES=", nodes)
	}
	failed := make(map[uint64]string) // seed → what broke first
	began := time.Now()
	play := func(seed uint64) Report { return bubble(t, Options{Seed: seed, Nodes: nodes}) }
	totals := eachSeed(t, quick, play, func(seed uint64, r Report) {
		if r.Faults < 3 {
			t.Errorf("seed %d: only %d faults", seed, r.Faults)
		}
		if len(r.Problems) > 0 {
			failed[seed] = fmt.Sprintf("%d nodes, %s: %s", r.Nodes, r.Mode, r.Problems[0])
			t.Error(failure(target, seed, r))
		}
	})
	for _, k := range slices.Sorted(maps.Keys(totals)) {
		fmt.Printf("%8d  %s\n", totals[k], k)
	}
	fmt.Printf("%8.0f  seconds\n", time.Since(began).Seconds())
	for _, seed := range slices.Sorted(maps.Keys(failed)) { // the traces are far above
		fmt.Printf("failed: seed %d, %s\n", seed, failed[seed])
	}
	for _, k := range []string{"faults", "DC changes", "moves", "proofs", "converged", "seeds with two links", "seeds with a pair", string(halfNetwork), string(hiccup), string(badHandover)} {
		if n := totals["seeds"]; totals[k] == 0 && n >= 20 && nodes == 0 { // a few seeds, or one size, may lack some
			t.Errorf("%d seeds had no %s: the simulation tests too little", n, k)
		}
	}
}

func TestSeedsRepeat(t *testing.T) {
	replay.NeedsOverlay(t)
	play := func(seed uint64) Report { return bubble(t, Options{Seed: seed, twice: true}) }
	eachSeed(t, quick, play, func(seed uint64, r Report) {
		t.Logf("seed %d: %d nodes, %d events, trace %.6x", seed, r.Nodes, len(r.Events), sha256.Sum256([]byte(strings.Join(r.Events, "\n")+"\n")))
		if len(r.Problems) > 0 || len(r.Events) == 0 {
			t.Error(failure("sim", seed, r))
		}
	})
}

// mutantSeeds is how many seeds the simulation may need to notice a broken rule.
const mutantSeeds = 100

// startBeforeProof makes the DC take a node for lost before that node's lease has ended.
func startBeforeProof(t *lease.Timing) { t.DetectWithin = 3 * t.Beat }

// Each seed that fails is played again by bubble, which compares the two runs.
func TestFailuresRepeat(t *testing.T) {
	replay.NeedsOverlay(t)
	cuts := func(f fault) bool { return f == isolation || f == healing }
	for seed := range uint64(mutantSeeds) {
		r := bubble(t, Options{Seed: seed + 1, Nodes: 3, Time: 20 * time.Second, timing: startBeforeProof, only: cuts, mode: &mode{}, deadlines: &deadlines{}})
		if len(r.Problems) > 0 && strings.Contains(r.Problems[0], safety) {
			t.Log(expected(r.Problems[0]))
			return
		}
	}
	t.Error("the mutant has broken no safety rule")
}

// expected removes the mark of a broken safety rule from what a mutant has caused.
func expected(problem string) string { return strings.ReplaceAll(problem, safety, "") }
