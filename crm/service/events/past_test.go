package events

import (
	"testing"
	"time"

	"systole/crm/consensus/command"
	"systole/crm/view/health"
	"systole/resources"
)

func TestPastCountsFailedActionsApartFromMonitors(t *testing.T) {
	for _, test := range []struct {
		operation string
		code      resources.Code
		age       time.Duration
		actions   int
	}{
		{"start", resources.ErrGeneric, time.Minute, 1},
		{"promote", resources.ErrGeneric, time.Minute, 1},
		{"start", resources.OK, time.Minute, 0},
		{"start", resources.ErrGeneric, health.FailuresWithin, 0},
		{"monitor", resources.RunningPromoted, time.Minute, 0}, // a probe that finds it running
	} {
		e := command.Entry{Kind: command.KindResult, Time: at, Results: []command.Result{{
			Node: "a", Call: -1, Resource: "db", Operation: test.operation, RC: int(test.code), Key: "1:1:0:00000000-0000-0000-0000-000000000000"}}}
		before := start(t)
		after, _ := command.Apply(before, e)
		j := &Journal{events: Of(Applied{Entry: e, Before: before, After: after})}

		past := j.Past(at.Add(test.age))
		site := health.Site{Resource: "db", Node: "a"}
		if past.Failures[site] != 0 || past.FailedActions[site] != test.actions {
			t.Errorf("%+v: counted %+v", test, past)
		}
	}
}

func TestPastKnowsWhetherTheLastPromotionFailed(t *testing.T) {
	j := &Journal{}
	promotion := health.Attempt{Site: health.Site{Resource: "db", Node: "a"}, Action: resources.ActionPromote}
	for _, step := range []struct {
		operation, node string
		code            resources.Code
		want            bool
	}{
		{"promote", "a", resources.ErrGeneric, true},
		{"start", "a", resources.OK, true},
		{"promote", "b", resources.OK, true},
		{"promote", "a", resources.OK, false},
	} {
		e := command.Entry{Kind: command.KindResult, Time: at, Results: []command.Result{{
			Node: step.node, Call: -1, Resource: "db", Operation: step.operation, RC: int(step.code), Key: "1:1:0:00000000-0000-0000-0000-000000000000"}}}
		before := start(t)
		after, _ := command.Apply(before, e)
		j.events = append(j.events, Of(Applied{Entry: e, Before: before, After: after})...)
		if got := j.Past(at.Add(48 * time.Hour)).LastFailed[promotion]; got != step.want {
			t.Errorf("after %+v: got %v", step, got)
		}
	}
}
