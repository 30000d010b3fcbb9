package sim

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"systole/integration/sim/replay"
)

// This file runs a seed in virtual time. With the overlay of ./overlay, each seed gets a process of its own, in which it repeats exactly.

// reportEnv is set in the process of one seed, and names the file for its report.
const reportEnv = "SYSTOLE_SIM_REPORT"

func TestMain(m *testing.M) {
	debug.SetGCPercent(800) // otherwise half of the time goes to garbage collection
	m.Run()
}

// bubble runs one seed as a subtest. The report is empty if -run leaves that subtest out. The test t must not be a parallel one.
func bubble(t *testing.T, o Options) Report { return simulation(Run).bubble(t, o) }

// simulation plays a seed inside a synctest bubble.
type simulation func(Options) Report

func (s simulation) bubble(t *testing.T, o Options) (r Report) {
	t.Run(fmt.Sprint("seed ", o.Seed), func(t *testing.T) {
		switch {
		case !replay.Possible():
			r = s.play(t, o)
		case os.Getenv(reportEnv) != "":
			s.playForParent(t, o)
		default:
			r = inOwnProcess(t)
			if o.twice || len(r.Problems) > 0 {
				mustRepeat(t, r)
			}
		}
		if len(r.Problems) > 0 || os.Getenv("SYSTOLE_COUNT") == "1" {
			t.Logf("the whole trace is in %s", keep(t, r, ".trace"))
		}
	})
	return r
}

func (s simulation) play(t *testing.T, o Options) (r Report) {
	var current atomic.Pointer[trace]
	o.follow = current.Store
	go watchTime(t.Context(), o.Seed, &current)
	end := replay.Begin(t, o.Seed)
	synctest.Test(t, func(*testing.T) {
		r = s(o)
		time.Sleep(4 * time.Second) // a restart that was still being asked for gives up
	})
	end()
	// Outside the synctest bubble: inside, time stands still during a computation, and the time-out would never come.
	if n, ok := r.history.linearizable(); !ok {
		r.Problems = append(r.Problems, fmt.Sprintf(safety+"the history of %d reads and writes is not linearizable", n))
	}
	return r
}

// stuck is how long a run may go on without an event at a later virtual time, in real time. Without this limit,
// a cluster that works without ever waiting would hang here: virtual time stands still then.
const stuck = 120 * time.Second

func watchTime(ctx context.Context, seed uint64, current *atomic.Pointer[trace]) {
	for last := ""; ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(stuck):
		}
		events := current.Load().String()
		now, _, _ := strings.Cut(strings.TrimSpace(events[strings.LastIndex(events, "\n")+1:]), " ") // the time of the last one
		if now == last {
			fmt.Printf("seed %d: virtual time stands still; the last events:\n%s\n", seed, events)
			panic("the simulation is stuck")
		}
		last = now
	}
}

// inOwnProcess runs this program again for only the subtest t, which then takes the path of playForParent.
func inOwnProcess(t *testing.T) (r Report) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*stuck) // without preemption, an endless loop also stops watchTime
	defer cancel()
	file := filepath.Join(t.TempDir(), "report")
	child := replay.Command(ctx, "-test.run=^"+strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^")+"$")
	child.Env = append(child.Env, reportEnv+"="+file)
	out, failure := child.CombinedOutput()
	text, err := os.ReadFile(file)
	if err := cmp.Or(failure, err, json.Unmarshal(text, &r)); err != nil {
		t.Fatalf("the seed's process gave no report: %v\n%s", err, bytes.TrimSpace(out))
	}
	return r
}

func (s simulation) playForParent(t *testing.T, o Options) {
	text, err := json.Marshal(s.play(t, o))
	if err := cmp.Or(err, os.WriteFile(os.Getenv(reportEnv), text, 0o600)); err != nil {
		t.Fatal(err)
	}
	os.Exit(0)
}

func mustRepeat(t *testing.T, first Report) {
	second := inOwnProcess(t)
	if !slices.Equal(first.Events, second.Events) || !slices.Equal(first.Problems, second.Problems) {
		t.Errorf("the seed does not repeat: diff %s %s", keep(t, first, ".trace"), keep(t, second, ".again.trace"))
	}
}

// keep writes all events of a run to a file in SYSTOLE_SIM_TRACES or the temporary directory, and returns its path.
func keep(t *testing.T, r Report, suffix string) string {
	dir := cmp.Or(os.Getenv("SYSTOLE_SIM_TRACES"), os.TempDir())
	path := filepath.Join(dir, regexp.MustCompile(`\W+`).ReplaceAllString(t.Name(), "-")+suffix)
	if err := cmp.Or(os.MkdirAll(dir, 0o755), os.WriteFile(path, []byte(strings.Join(r.Events, "\n")+"\n"), 0o644)); err != nil {
		t.Error(err)
	}
	return path
}
