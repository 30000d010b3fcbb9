//go:build mutants

package sim

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
	"systole/crm/consensus/transport"
	"systole/crm/node"
	"systole/integration/sim/fabric"
)

// TestMutants breaks the product on purpose, one rule at a time. The simulation must notice
// each break within mutantSeeds seeds; otherwise it does not check that rule.
func TestMutants(t *testing.T) {
	first := setting(t, "SYSTOLE_SIM_SEED", 1)
	for _, m := range []struct {
		name   string
		in     string // the package that has the rule; "" is store
		timing func(*lease.Timing)
		only   []fault // inject only faults that can show the break, to save time
		with   Options // or tell a story that shows it
	}{
		{name: "lead without a lease"},
		{name: "act without a barrier", only: []fault{weather, powerCut, lostSilence, quickKill, healing}},
		{name: "vote right after a restart", only: []fault{restartVoters, quickKill, healing}},
		{name: "heartbeat fast path", only: []fault{slowVote}},
		{name: "a grant counts from its arrival", only: []fault{lateAnswer}},
		{name: "start before proof", timing: startBeforeProof},
		{name: "an order has no end", in: "node", only: []fault{lateOrder}},
		{name: "a migration comes unannounced", in: "node", only: []fault{lostMove}},
		{name: "nobody acts for a dead daemon", in: "node", only: []fault{longKill}},
		{name: "the former DC's services are forgotten", timing: func(t *lease.Timing) { t.FormerDC = 0 }, only: []fault{isolation, lostSilence, daemonKill, healing}},
		{name: "node lease longer than the detection", timing: func(t *lease.Timing) { t.NodeLease = 4 * t.DetectWithin }},
		{name: "a deaf node is alive", in: "lease", with: Options{story: lastingDefects(fabric.NoDatagramsIn, false, atAllBoot)}},
		{name: "a node that does no work is alive", in: "lease", with: Options{Links: 1, story: lastingDefects(fabric.NoStreams, false, atWork)}},
		{name: "a DC never steps down", in: "lease", with: Options{Links: 1, story: lastingDefects(fabric.NoStreams, true, atWork)}},
		{name: "beats take one link", in: "transport", with: Options{Links: 2, story: brokenLink(fabric.Unplugged, false, 1)}},
		{name: "a copy's beats count", in: "transport", with: Options{Links: 2, story: lastingCopy(false)}},
		{name: "a stricter policy is only promised", in: "node", with: Options{story: strictStory}},
		{name: "a voter leaves with its vote", in: "node", with: Options{Nodes: 5, voters: 3, story: votersLeave}},
		{name: "a machine that has just booted fences", in: "node", with: pairStories["boots without contact"]},
		{name: "nobody asks the wire", in: "node", with: pairStories["cut cable"]},
		{name: "the two meet with what runs twice", in: "node", with: pairStories["two claimants meet"]},
		{name: "a branch leaves no trace", in: "node", with: pairStories["the active machine returns"]},
		{name: "both stay alone", in: "node", with: pairStories["false confirmations"]},
	} {
		t.Run(m.name, func(t *testing.T) {
			began := time.Now()
			for seed := first; seed < first+mutantSeeds; seed++ {
				o := m.with
				o.Seed, o.Nodes, o.timing = seed, cmp.Or(o.Nodes, 3), m.timing
				o.deadlines = &deadlines{} // a ride-out would only put off what these breaks cause
				switch {
				case m.in == "lease":
					o.timing = func(t *lease.Timing) { lease.Break(t, m.name) }
				case m.in == "transport":
					o.breakM = func(o *transport.MeshOptions) { transport.Break(o, m.name) }
				case m.in == "node":
					o.breakN = func(c *node.Config) { node.Break(c, m.name) }
				case m.timing == nil:
					o.breaks = func(c *store.Config) { store.Break(c, m.name) }
				}
				if m.only != nil {
					o.only = func(f fault) bool { return slices.Contains(m.only, f) }
				}
				if r := bubble(t, o); len(r.Problems) > 0 {
					fmt.Printf("%-40s noticed with seed %d after %.1f s: %s\n", m.name, seed, time.Since(began).Seconds(), expected(r.Problems[0]))
					return
				}
			}
			t.Errorf("not noticed in %d seeds", mutantSeeds)
		})
	}
	for _, e := range edits {
		t.Run(e.name, e.mustBeNoticed)
	}
}

// mustBeNoticed compiles the edit from a copy of its file. The source tree stays as it is.
func (e edit) mustBeNoticed(t *testing.T) {
	changed := filepath.Join(t.TempDir(), "mutant.go")
	overlay := changed + ".json"
	replace := fmt.Appendf(nil, `{"Replace": {%q: %q}}`, e.path(), changed)
	if err := errors.Join(os.WriteFile(changed, []byte(e.source(t)), 0o600), os.WriteFile(overlay, replace, 0o600)); err != nil {
		t.Fatal(err)
	}
	pkg, test, _ := strings.Cut(e.test, ".")
	out, _ := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-overlay", overlay, "-run", "^"+test+"$", "systole/"+pkg).CombinedOutput()
	_, failure, noticed := strings.Cut(string(out), "--- FAIL: "+test)
	if !noticed {
		t.Fatalf("%s does not notice it:\n%s", e.test, out)
	}
	fmt.Printf("%-40s noticed by %s %.230s\n", e.name, test, strings.Join(strings.Fields(expected(failure)), " "))
}
