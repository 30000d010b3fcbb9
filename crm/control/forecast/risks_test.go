package forecast

import (
	"testing"

	"systole/crm/api/problem"
)

// An effect that is added to the table of kinds does nothing until this package knows it.
func TestEachEffectOfAProblemIsKnown(t *testing.T) {
	s := Service{Name: "www", Node: "a", To: "b", Needs: []string{"disk"}, Verdict: Ready}
	for _, k := range problem.Kinds() {
		risk := s.risk(problem.Problem{Kind: k.Kind, Subject: "disk", SeenBy: "a", Nodes: []string{"b"}})
		if atRisk := risk != (Cause{}); atRisk == (k.Forecast == problem.NoRisk) {
			t.Errorf("%s has the effect %d, but its risk is %+v", k.Kind, k.Forecast, risk)
		}
	}
}
