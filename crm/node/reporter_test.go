package node

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/planning/transition"
	"systole/resources"
	"systole/resources/executor"
)

func TestFailure(t *testing.T) {
	lenient, err := cib.ParseCIB([]byte(`<cib><configuration><crm_config><cluster_property_set id="o"><nvpair id="x" name="start-failure-is-fatal" value="false"/></cluster_property_set></crm_config></configuration></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	key := func(want resources.Code) string { return transition.Key{TargetRC: want, UUID: "u"}.String() }
	done := func(c resources.Code) resources.Result { return resources.Result{Code: c} }
	for _, c := range []struct {
		what string
		cib  *cib.CIB
		op   resources.Op
		key  string
		res  resources.Result
		want command.Failure
	}{
		{"start as expected", cib.Empty(), resources.Op{Action: "start"}, key(0), done(0), command.NotFailed},
		{"degraded is running", cib.Empty(), resources.Op{Action: "monitor", Interval: 1e9}, key(0), done(190), command.NotFailed},
		{"failed start", cib.Empty(), resources.Op{Action: "start"}, key(0), done(1), command.Fatal},
		{"failed start that is not fatal", lenient, resources.Op{Action: "start"}, key(0), done(1), command.Counted},
		{"start timed out", cib.Empty(), resources.Op{Action: "start"}, key(0), resources.Result{Status: resources.StatusTimeout, Code: 1}, command.Fatal},
		{"failed stop", lenient, resources.Op{Action: "stop"}, key(0), done(1), command.Fatal},
		{"monitor finds it gone", cib.Empty(), resources.Op{Action: "monitor", Interval: 1e9}, key(0), done(7), command.Counted},
		{"on-fail=ignore", cib.Empty(), resources.Op{Action: "monitor", Interval: 1e9, Meta: map[string]string{"on_fail": "ignore"}}, key(0), done(7), command.HistoryOnly},
		{"probe finds it running", cib.Empty(), resources.Op{Action: "monitor"}, key(7), done(0), command.NotFailed},
		{"probe finds it promoted", cib.Empty(), resources.Op{Action: "monitor"}, key(7), done(8), command.NotFailed},
		{"failed probe", cib.Empty(), resources.Op{Action: "monitor"}, key(7), done(5), command.HistoryOnly},
		{"cancelled", cib.Empty(), resources.Op{Action: "start"}, key(0), resources.Result{Status: resources.StatusCancelled, Code: 193}, command.NotFailed},
		{"stop by policy", cib.Empty(), resources.Op{Action: "stop"}, "", done(0), command.NotFailed},
	} {
		if got := failureEffect(c.cib, executor.Report{Op: c.op, Key: c.key, Result: c.res}); got != c.want {
			t.Errorf("%s: %q, want %q", c.what, got, c.want)
		}
	}
	if got := failureEffect(cib.Empty(), executor.Report{Op: resources.Op{Action: "start"}, Key: key(0), Result: done(1), Interrupted: true}); got != command.HistoryOnly {
		t.Errorf("a start that a restart of the daemon cut short: %q, want %q", got, command.HistoryOnly)
	}
}

func TestAdviceIsRecorded(t *testing.T) {
	rp := &reporter{name: "a", paramCache: newParamCache(nil, nil), harmless: func(resources.AgentID) bool { return false }}
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // so that it does not wait for the agent's metadata
	got := rp.result(ctx, cib.Empty(), executor.Report{
		Op:     resources.Op{Resource: "db", Action: resources.ActionMonitor, Interval: time.Second},
		Result: resources.Result{Code: resources.ErrPerm, Advice: resources.AdviceRebuild},
	})
	if got.Extra[command.AttrAdvice] != string(resources.AdviceRebuild) {
		t.Errorf("the record has %v", got.Extra)
	}
}

// A result that nobody ordered is believed by the scheduler: it has a key, and
// is what that key expects.
func TestOwnKey(t *testing.T) {
	for _, r := range []executor.Report{
		{Op: resources.Op{Action: "stop"}},
		{Op: resources.Op{Action: "monitor"}, Result: resources.Result{Code: resources.NotRunning}},
		{Op: resources.Op{Action: "monitor"}, Result: resources.Result{Code: resources.OK}},
	} {
		k, err := transition.ParseKey(keyWithoutOrder(r))
		if err != nil || k.TargetRC != r.Result.Code {
			t.Errorf("%s gave %d: key %+v, %v", r.Op.Action, r.Result.Code, k, err)
		}
	}
}

// A node's own policy ends what the DC has ordered, and the DC has not noticed any loss: it
// is told, and does not wait for the action's time to be over.
func TestInterruptedActionIsNotWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := grow(t, 3, 1, noFencing...)
		n := c.holder("r1")
		c.world.change(func() { c.world.slow = 15 * time.Second })
		r, err := c.dc().Node.backend().Propose(t.Context(), api.Proposal{Operations: []api.CIBOperation{
			{Op: api.OpCreate, Section: "resources", XML: toy(2)},
			{Op: api.OpCreate, Section: "constraints", XML: `<rsc_location id="l" rsc="r2" node="` + n.name + `" score="INFINITY"/>`},
		}})
		if err != nil || r.Code != 0 {
			t.Fatalf("propose: %+v, %v", r, err)
		}
		time.Sleep(2 * time.Second) // the start is under way
		c.world.change(func() { c.world.slow = 0 })
		if err := n.exec.StopAll(t.Context(), "a test"); err != nil {
			t.Fatal(err)
		}
		if took := c.until("both run", func() bool { return len(c.world.where("r1")) == 1 && len(c.world.where("r2")) == 1 && c.settled() }); took > 10*time.Second {
			t.Errorf("settled after %v", took)
		}
		c.neverTwice()
	})
}

func TestOutputOfAFailureIsLogged(t *testing.T) {
	var log strings.Builder
	rp := &reporter{log: slog.New(slog.NewTextHandler(&log, nil))}
	op := resources.Op{Instance: "db", Action: resources.ActionStop}
	output := "unmounting\numount: /srv/db: target is busy."
	if rp.logResult(executor.Report{Op: op, Result: resources.Result{Output: output}}); log.Len() > 0 {
		t.Errorf("a success is logged: %s", &log)
	}
	rp.logResult(executor.Report{Op: op, Result: resources.Result{Code: resources.ErrGeneric, Output: output}})
	if got := log.String(); !strings.Contains(got, "/srv/db: target is busy") {
		t.Errorf("logged %s", got)
	}
}
