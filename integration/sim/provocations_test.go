package sim

import (
	"cmp"
	"os"
	"slices"
	"testing"

	"systole/integration/sim/fabric"
)

// provocations are runs in which the cluster depends on one safety rule: a story, or only those faults that can show
// that the rule is missing. The mutants of integration/mutants refer to them by name.
var provocations = map[string]Options{
	"all faults":                {},
	"power cuts in bad weather": onlyFaults(weather, powerCut, lostSilence, quickKill, healing),
	"restarted voters":          onlyFaults(restartVoters, quickKill, healing),
	"slow votes":                onlyFaults(slowVote),
	"late answers":              onlyFaults(lateAnswer),
	"late orders":               onlyFaults(lateOrder),
	"lost moves":                onlyFaults(lostMove),
	"long kills":                onlyFaults(longKill),
	"lost DCs":                  onlyFaults(isolation, lostSilence, daemonKill, healing),

	"a deaf node":            {story: lastingDefects(fabric.NoDatagramsIn, false, atAllBoot)},
	"a node without streams": {Links: 1, story: lastingDefects(fabric.NoStreams, false, atWork)},
	"a DC without streams":   {Links: 1, story: lastingDefects(fabric.NoStreams, true, atWork)},
	"an unplugged link":      {Links: 2, story: brokenLink(fabric.Unplugged, false, 1)},
	"a copied machine":       {Links: 2, story: lastingCopy(false)},
	"a stricter policy":      {story: strictStory},
	"voters leave":           {Nodes: 5, voters: 3, story: votersLeave},

	"boots without contact":      pairStories["boots without contact"],
	"cut cable":                  pairStories["cut cable"],
	"two claimants meet":         pairStories["two claimants meet"],
	"the active machine returns": pairStories["the active machine returns"],
	"false confirmations":        pairStories["false confirmations"],
}

func onlyFaults(faults ...fault) Options {
	return Options{only: func(f fault) bool { return slices.Contains(faults, f) }}
}

// TestProvocations plays each provocation until a seed breaks a guarantee, which only a mutant may cause.
func TestProvocations(t *testing.T) {
	if os.Getenv("SYSTOLE_MUTANTS") == "" {
		t.Skip("a long test: make sim-mutants runs it")
	}
	first := setting(t, "SYSTOLE_SEED", 1)
	for name, o := range provocations {
		t.Run(name, func(t *testing.T) {
			o.Nodes = cmp.Or(o.Nodes, 3)
			o.deadlines = &deadlines{} // a ride-out would only put off what a missing rule causes
			for o.Seed = first; o.Seed < first+mutantSeeds; o.Seed++ {
				if r := bubble(t, o); len(r.Problems) > 0 {
					t.Fatalf("broken with seed %d: %s", o.Seed, r.Problems[0])
				}
			}
		})
	}
}
