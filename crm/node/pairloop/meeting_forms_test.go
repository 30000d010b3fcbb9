package pairloop

import (
	"encoding/json"
	"testing"

	"systole/crm/control/pair"
)

func TestSideIsReadInBothForms(t *testing.T) {
	want := pair.Heartbeat{
		Stamp: pair.Stamp{Incarnation: 1, Seq: 2}, State: pair.Together, RunsServices: true, Dirty: true, EchoDelay: 5,
		Rank: pair.Rank{Weight: pair.Weight{Active: 3}, RideOut: 6}, History: pair.History{Shared: 4},
	}
	for _, text := range []string{
		`{"pulse": {"Incarnation": 1, "Seq": 2, "State": 2, "Weight": {"Active": 3}, "Dirty": true, "Deaf": 5},
			"tail": {"State": 2, "Busy": true, "RideOut": 6, "History": {"Shared": 4}}}`,
		`{"heartbeat": {"Incarnation": 1, "Seq": 2, "State": 2, "Active": 3, "Dirty": true, "EchoDelay": 5,
			"RunsServices": true, "RideOut": 6, "History": {"Shared": 4}}}`,
	} {
		var side Side
		if err := json.Unmarshal([]byte(text), &side); err != nil || side.heartbeat() != want {
			t.Errorf("%s is read as %+v, %v", text, side.heartbeat(), err)
		}
	}
}
