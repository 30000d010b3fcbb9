package sim

import (
	"strings"
	"testing"

	"systole/crm/pair"
)

var withAddresses = &mode{takeover: pair.Addresses}

// pairStories are told once by TestPair. The mutants of the pair's rules use them too.
var pairStories = map[string]Options{
	"boots without contact":      {Nodes: 2, mode: &mode{fencing: true, takeover: pair.Addresses}, story: twoClaimants(true, true, false)},
	"cut cable":                  {Nodes: 2, mode: withAddresses, story: cutCable},
	"two claimants meet":         {Nodes: 2, mode: withAddresses, story: twoClaimants(false, false, true)},
	"the active machine returns": {Nodes: 2, mode: withAddresses, story: activeReturns(false)},
	"false confirmations":        {Nodes: 2, mode: &mode{}, story: falseConfirmations},
	"the idle DC leaves":         {Nodes: 2, mode: &mode{}, story: idleGoes(true, true)},
	"a hung disk":                {Nodes: 2, mode: &mode{fencing: true}, story: brokenPeer(diskHangs, true, false)},
	"one of three leaves":        {Nodes: 3, story: changeMembers(true, false)},
}

// TestPair tells the stories to clusters that have had no other faults. SYSTOLE_SIM_SEED varies them.
func TestPair(t *testing.T) {
	for name, o := range pairStories {
		o.Seed = setting(t, "SYSTOLE_SIM_SEED", 1)
		t.Run(name, func(t *testing.T) {
			if r := bubble(t, o); len(r.Problems) > 0 {
				t.Errorf("%s:\n%s\n\n%s", r.Mode, strings.Join(r.Problems, "\n"), r.Trace)
			}
		})
	}
}
