package sim

import "testing"

func TestUnconfirmedCrash(t *testing.T) {
	for name, o := range map[string]Options{
		"three nodes":                {Nodes: 3, mode: &mode{}},
		"a farm":                     {Nodes: 2, auxiliaries: 2, mode: &mode{}},
		"a farm that has taken over": {Nodes: 2, auxiliaries: 1, mode: withEverything},
		"a farm that cannot fence":   {Nodes: 2, auxiliaries: 1, mode: withFencing},
	} {
		o.story = unconfirmedCrash(true)
		playBothWays(t, name, o)
	}
}
