package inquiry

import (
	"testing"
	"time"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/config/clitext"
	"systole/crm/control/planner"
	"systole/crm/planning/simulate"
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

func TestExplainSuggestsNoUnreadyNode(t *testing.T) {
	now, d := time.Unix(1e9, 0), clitext.NewDraft(nil)
	err := d.Load(`node 1: a
node 2: b
property stonith-enabled=false
primitive vip ocf:x:y
primitive pg ocf:x:y
primitive other ocf:x:y
colocation with inf: pg vip
location here vip 10: a
location there other 10: a`, clitext.LoadUpdate)
	if err != nil {
		t.Fatal(err)
	}
	up := []simulate.Change{{Kind: simulate.NodeUp, Value: "a"}, {Kind: simulate.NodeUp, Value: "b"}, {Kind: simulate.Quorum, Value: "true"}}
	root, _, err := simulate.Inject(cib.Empty().Root().WithChildren(d.Configuration(), cib.New("status")), up, now)
	if err != nil {
		t.Fatal(err)
	}
	rounds := planner.Settle(root, now, 5)
	q := explain.Question{Root: rounds[len(rounds)-1].CIB, Now: now, Resource: "vip"}
	for unready, want := range map[string]int{"vip": 0, "pg": 0, "other": 1} {
		answer, err := explain.Ask(q)
		against := dropUnready(&answer, q, []problem.Problem{{Kind: problem.NotReady, Subject: unready, SeenBy: "b"}})
		if err != nil || len(answer.Suggestions) != want || len(against) != 1-want {
			t.Errorf("b is not ready for %s: suggestions %v, problems %v, error %v", unready, answer.Suggestions, against, err)
		}
	}
}
