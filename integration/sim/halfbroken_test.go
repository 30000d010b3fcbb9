package sim

import (
	"fmt"
	"strings"
	"testing"
)

// TestHalfBroken tells each story once, to a cluster that has had no other faults. SYSTOLE_SEED varies them.
func TestHalfBroken(t *testing.T) {
	seed := setting(t, "SYSTOLE_SEED", 1)
	run := func(name string, o Options) {
		seed++
		o.Seed = seed
		t.Run(name, func(t *testing.T) {
			if r := bubble(t, o); len(r.Problems) > 0 {
				t.Errorf("%d nodes, %s:\n%s\n\n%s", r.Nodes, r.Mode, strings.Join(r.Problems, "\n"), r.Trace)
			}
		})
	}
	for _, d := range defects {
		withDC, when := seed%2 == 0, onsets[seed/2%uint64(len(onsets))]
		run(fmt.Sprint(d, " ", when, " DC ", withDC), Options{Nodes: 3, story: lastingDefects(d, withDC, when)})
	}
	for _, d := range networkDefects {
		run(fmt.Sprint(d, " on one link"), Options{Nodes: 3, Links: 2, story: brokenLink(d, seed%2 == 0, 1)})
	}
	run("copy of a node", Options{Nodes: 3, Links: 2, story: lastingCopy(false)})
	run("copy of the DC", Options{Nodes: 3, Links: 2, story: lastingCopy(true)})
	run("stricter policy", Options{Nodes: 3, story: strictStory})
	run("voters leave", Options{Nodes: 5, voters: 3, story: votersLeave})
	for _, d := range networkDefects {
		run(fmt.Sprint(d, " before an election"), Options{Nodes: 3, Links: 1, story: electedWithDefect(d)})
	}
}
