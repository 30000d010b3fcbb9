package lvs

import (
	"os"
	"regexp"
	"testing"
)

// direct tests the example with direct routing. Only this one gets all faults, the most important ones first, because a
// slow machine has no time for all.
func direct(s site) {
	s.balanced(exampleOf(s), vip)
	for _, act := range []struct {
		name string
		play func(site)
	}{
		{"persistence, UDP, marks", kinds},
		{"power cuts", powerCuts},
		{"planned standby", plannedStandby},
		{"web servers die", webFaults},
		{"systoled killed", daemonKilled},
		{"nobody left", nobodyLeft},
		{"reloads", reloading},
	} {
		if only := os.Getenv(actEnv); !regexp.MustCompile(only).MatchString(act.name) {
			continue
		}
		if !s.Lab.TimeFor(s.T, act.name, actTime) {
			continue
		}
		if !s.Lab.Act(s.T, act.name, func(t *testing.T) { act.play(s.with(t)) }) {
			return
		}
	}
	sameListings(s, s.active())
}
