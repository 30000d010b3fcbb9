package shell

import (
	"testing"

	"systole/crm/problem"
	"systole/crm/view/explain"
)

func TestExplainOffersOnlyTheConfirmationsOfHealth(t *testing.T) {
	fencings := []explain.Fencing{{Node: "a", Command: "confirm a"}, {Node: "b", Command: "confirm b"}}
	dropConfirmations(fencings, []problem.Problem{
		{Kind: problem.Unfenced, Subject: "a", Fix: problem.Fix{Action: problem.Confirm, Target: "a"}},
		{Kind: problem.Unfenced, Subject: "b"},
	})
	if fencings[0].Command == "" || fencings[1].Command != "" {
		t.Errorf("got %+v", fencings)
	}
}
