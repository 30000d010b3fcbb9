package command

import (
	"slices"
	"testing"
	"time"

	"systole/crm/config/cib"
	"systole/resources"
)

func TestWhatArrivesByLiveMigrationRuns(t *testing.T) {
	done := func(a resources.Action, call int, code resources.Code) Result {
		return Result{Node: "b", Resource: "vm", Operation: string(a), Call: call, RC: int(code), LastChange: time.Unix(1, 0)}
	}
	pending := func(a resources.Action) Result {
		r := done(a, -1, resources.CodeNone)
		r.Status = int(resources.StatusPending)
		return r
	}
	const stop, probe, arrive = resources.ActionStop, resources.ActionMonitor, resources.ActionMigrateFrom
	for name, c := range map[string]struct {
		results []Result
		last    resources.Action
		mayRun  bool
	}{
		"after a probe":        {[]Result{done(probe, 1, resources.NotRunning), done(arrive, 2, resources.OK)}, arrive, true},
		"after a stop":         {[]Result{done(stop, 1, resources.OK), done(arrive, 2, resources.OK)}, arrive, true},
		"as the first record":  {[]Result{done(arrive, 1, resources.OK)}, arrive, true},
		"on its way":           {[]Result{done(stop, 1, resources.OK), pending(arrive)}, arrive, true},
		"with an error":        {[]Result{done(stop, 1, resources.OK), done(arrive, 2, resources.ErrGeneric)}, arrive, true},
		"stopped since":        {[]Result{done(arrive, 1, resources.OK), done(stop, 2, resources.OK)}, stop, false},
		"found stopped since":  {[]Result{done(arrive, 1, resources.OK), done(probe, 2, resources.NotRunning)}, probe, false},
		"being promoted since": {[]Result{done(arrive, 1, resources.OK), pending(resources.ActionPromote)}, resources.ActionPromote, true},
	} {
		r := ReadRecord(editHistories(cib.New("node_state", "id", "2", "uname", "b"), c.results))
		last, mayRun := r.History("vm").Last().Action(), slices.Contains(r.MayRun(), "vm")
		if last != c.last || mayRun != c.mayRun {
			t.Errorf("%s: the last operation is %q, may run is %v", name, last, mayRun)
		}
	}
}

func TestAChangeOfRoleEndsEarlierMonitors(t *testing.T) {
	for action, want := range map[resources.Action][]int{resources.ActionPromote: {3}, resources.ActionDemote: {3}, resources.ActionMonitor: {1, 3}} {
		history, err := cib.Parse([]byte(`<lrm_resource id="disk"/>`))
		if err != nil {
			t.Fatal(err)
		}
		for i, r := range []Result{{Operation: "monitor", IntervalMS: 11000}, {Operation: string(action)}, {Operation: "monitor", IntervalMS: 10000}} {
			r.Resource, r.Call = "disk", i+1
			history = r.write(history)
		}
		var calls []int
		for op := range (History{element: history}).Monitors() {
			calls = append(calls, op.Call())
		}
		if !slices.Equal(calls, want) {
			t.Errorf("after %s: calls %v, want %v", action, calls, want)
		}
	}
}

func TestThePastFailureIsNoMonitor(t *testing.T) {
	history, err := cib.Parse([]byte(`<lrm_resource id="db">
		<lrm_rsc_op id="db_last_failure_0" operation="monitor" interval="6000" call-id="1" rc-code="191"/>
		<lrm_rsc_op id="db_last_0" operation="start" interval="0" call-id="2" rc-code="0"/>
		<lrm_rsc_op id="db_monitor_6000" operation="monitor" interval="6000" call-id="3" rc-code="0"/></lrm_resource>`))
	if err != nil {
		t.Fatal(err)
	}
	if got := slices.Collect(History{history}.Monitors()); len(got) != 1 || got[0].Degraded() {
		t.Errorf("the monitors are %v", got)
	}
}
