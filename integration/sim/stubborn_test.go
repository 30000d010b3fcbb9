package sim

import (
	"strings"
	"testing"
	"time"

	"systole/crm/api"
)

func TestHandovers(t *testing.T) {
	both := stubbornness{demote: true, stop: true}
	for name, c := range map[string]struct {
		nodes   int
		fencing bool
		handover
	}{
		"blocked":    {2, false, handover{stubbornness: both}},
		"cleaned_up": {2, false, handover{both, true, api.ResourceCleanup, time.Second}},
		"refreshed":  {3, true, handover{both, true, api.ResourceRefresh, time.Millisecond}},
	} {
		t.Run(name, func(t *testing.T) {
			o := Options{Seed: setting(t, "SYSTOLE_SEED", 1), Nodes: c.nodes, Links: 1, story: c.play,
				mode: &mode{fencing: c.fencing}, deadlines: &deadlines{promotes: true}}
			r := bubble(t, o)
			if len(r.Problems) > 0 {
				t.Fatalf("%s\n\n%s", strings.Join(r.Problems, "\n"), r.Trace)
			}
			if r.Counts["a database failed to demote"] == 0 {
				t.Errorf("no demote has failed:\n%s", r.Trace)
			}
		})
	}
}
