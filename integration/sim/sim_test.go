package sim

import (
	"fmt"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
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

// TestSim runs SYSTOLE_SIM_COUNT seeds from SYSTOLE_SIM_SEED on.
func TestSim(t *testing.T) {
	first, n := setting(t, "SYSTOLE_SIM_SEED", 1), setting(t, "SYSTOLE_SIM_COUNT", quick)
	nodes := int(setting(t, "SYSTOLE_SIM_NODES", 0))
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // otherwise half of the time goes to garbage collection
	totals := make(map[string]int)
	failed := make(map[uint64]string) // seed → what broke first
	began := time.Now()
	var mu sync.Mutex // guards totals and failed
	var side sync.WaitGroup
	next := first
	for range min(2, n) { // two at a time: a run often waits for one goroutine
		side.Go(func() {
			for {
				mu.Lock()
				seed := next
				next++
				mu.Unlock()
				if seed >= first+n {
					return
				}
				r := bubble(t, Options{Seed: seed, Nodes: nodes})
				mu.Lock()
				for k, v := range r.Counts {
					totals[k] += v
				}
				totals["faults"] += r.Faults
				totals["seeds"]++
				if len(r.Problems) > 0 {
					failed[seed] = fmt.Sprintf("%d nodes, %s: %s", r.Nodes, r.Mode, r.Problems[0])
				}
				mu.Unlock()
				if r.Faults < 3 {
					t.Errorf("seed %d: only %d faults", seed, r.Faults)
				}
				if len(r.Problems) > 0 {
					t.Errorf("seed %d, %d nodes, %s:\n%s\n\n%s\n\nrepeat: make sim SEED=%d COUNT=1%s", seed, r.Nodes, r.Mode,
						strings.Join(r.Problems, "\n"), r.Trace, seed, map[bool]string{true: fmt.Sprintf(" NODES=%d", nodes)}[nodes > 0])
				}
			}
		})
	}
	side.Wait()
	for _, k := range slices.Sorted(maps.Keys(totals)) {
		fmt.Printf("%8d  %s\n", totals[k], k)
	}
	fmt.Printf("%8.0f  seconds\n", time.Since(began).Seconds())
	for _, seed := range slices.Sorted(maps.Keys(failed)) { // the traces are far above
		fmt.Printf("failed: seed %d, %s\n", seed, failed[seed])
	}
	for _, k := range []string{"faults", "DC changes", "moves", "proofs", "converged", "seeds with two links", "seeds with a pair", string(halfNetwork), string(hiccup)} {
		if totals[k] == 0 && n >= 20 { // a single seed may lack some of them
			t.Errorf("%d seeds had no %s: the simulation tests too little", n, k)
		}
	}
}

// stuck is how long a run may go on without an event at a later virtual time, in real time. Without this limit,
// a cluster that works without ever waiting would hang here: virtual time stands still then.
const stuck = 120 * time.Second

// bubble runs one seed in virtual time.
func bubble(t *testing.T, o Options) (r Report) {
	var current atomic.Pointer[trace]
	o.follow = func(t *trace) { current.Store(t) }
	watchdog := time.NewTicker(stuck)
	over := make(chan struct{})
	defer close(over)
	go func() {
		defer watchdog.Stop()
		for last := ""; ; {
			select {
			case <-over:
				return
			case <-watchdog.C:
			}
			events := current.Load().String()
			now, _, _ := strings.Cut(strings.TrimSpace(events[strings.LastIndex(events, "\n")+1:]), " ") // the time of the last one
			if now == last {
				fmt.Printf("seed %d: virtual time stands still; the last events:\n%s\n", o.Seed, events)
				panic("the simulation is stuck")
			}
			last = now
		}
	}()
	t.Run(fmt.Sprint("seed ", o.Seed), func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			r = Run(o)
			time.Sleep(4 * time.Second) // a restart that was still being asked for gives up
		})
	})
	// Outside the synctest bubble: inside, time stands still during a computation, and the time-out would never come.
	if n, ok := r.history.linearizable(); !ok && len(r.Problems) == 0 {
		r.Problems = []string{fmt.Sprintf("the history of %d reads and writes is not linearizable", n)}
	}
	return r
}
