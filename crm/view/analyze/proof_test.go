package analyze

import (
	"testing"

	"systole/crm/control/fencing"
)

func TestNothingMovesWithoutProof(t *testing.T) {
	const site = "primitive vip IPaddr2\nlocation l vip 100: a\n"
	const fenced = "property stonith-enabled=true no-quorum-policy=ignore\nprimitive s stonith:fence_x params pcmk_host_list="
	for more, moves := range map[string]bool{
		"":                                 true,
		"property no-quorum-policy=ignore": false,
		"property no-quorum-policy=freeze": false,
		fenced + "a,b,c":                   true,
		fenced + "b,c":                     false,
	} {
		_, r := study(t, cluster(t, []string{"a", "b", "c"}, site+more), Options{Depth: 2, Devices: fencing.Ways})
		if (len(r.of(t, "loss of a").Stops) == 0) != moves || (r.Blockers == nil) != moves || len(r.of(t, "loss of a, b").Moves) > 0 {
			t.Errorf("%q: want a move %v, and none without quorum:\n%s", more, moves, r)
		}
	}
}
