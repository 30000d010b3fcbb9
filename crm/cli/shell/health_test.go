package shell

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"systole/crm/api/problem"
	"systole/crm/control/catalog"
	"systole/crm/control/forecast"
	"systole/crm/readiness"
	"systole/crm/service/standby"
	"systole/crm/view/incident"
	"systole/crm/view/verdict"
)

// Nagios takes what follows a bar for performance data, whereas a person needs the bar to paste a command.
func TestBarInHealth(t *testing.T) {
	for terminal, want := range map[bool]string{true: "WARNING: run dump | load\n", false: "WARNING: run dump ¦ load\n"} {
		sh, out, _ := newShell(t, filepath.Join(t.TempDir(), "cib.xml"))
		sh.IO.Terminal = terminal
		if err := printHealth(&Call{Shell: sh}, healthAnswer{Verdict: verdict.Verdict{State: "WARNING", Summary: "run dump | load"}}); err != nil || out.String() != want {
			t.Errorf("terminal %v: printed %q, want %q; error: %v", terminal, out, want, err)
		}
	}
}

func TestUnfinishedCheckIsNotOK(t *testing.T) {
	power := []forecast.Way{{Devices: []forecast.Device{{ID: "power"}}}}
	outlook := forecast.Forecast{Services: []forecast.Service{
		{Name: "site", Node: "a", To: "b", Verdict: forecast.Ready, Resources: []string{"web"}, Needs: []string{"disk"}, Fencing: power},
	}}
	found := func(resource string, verdict readiness.Verdict) standby.Report {
		key := readiness.Key{Check: readiness.Validation, Resource: resource}
		return standby.Report{Node: "b", Findings: []readiness.Finding{{Key: key, Node: "b", Verdict: verdict}}}
	}
	for name, test := range map[string]struct {
		report  standby.Report
		state   verdict.State
		verdict forecast.Verdict
	}{
		"passed":                {found("web", readiness.Passed), "OK", forecast.Ready},
		"needs the shared disk": {found("web", readiness.NotChecked), "OK", forecast.Ready},
		"busy":                  {found("web", readiness.Unanswered), "UNKNOWN", forecast.Unknown},
		"hung":                  {found("web", readiness.Hung), "UNKNOWN", forecast.Unknown},
		"prerequisite":          {found("disk", readiness.Unanswered), "UNKNOWN", forecast.Unknown},
		"fence device":          {found("power", readiness.Unanswered), "UNKNOWN", forecast.Unknown},
		"another service":       {found("mail", readiness.Unanswered), "UNKNOWN", forecast.Ready},
		"silent standby":        {standby.Report{Node: "b", Error: "no answer"}, "UNKNOWN", forecast.Unknown},
		"silent third node":     {standby.Report{Node: "c", Error: "no answer"}, "UNKNOWN", forecast.Ready},
		"no node was asked":     {standby.Report{Error: "no answer"}, "UNKNOWN", forecast.Unknown},
	} {
		reports := []standby.Report{test.report}
		got := judgeHealth(nil, outlook, reports)
		if got.State != test.state || got.Failover[0].Verdict != test.verdict || (got.NotChecked == nil) != (name == "passed") {
			t.Errorf("%s: got %+v, want %s and %s", name, got, test.state, test.verdict)
		}
		if got := judgeHealth([]problem.Problem{{Severity: problem.Critical}}, outlook, reports); got.State != "CRITICAL" {
			t.Errorf("%s hides a critical problem: %+v", name, got)
		}
	}
}

func TestFalseConditionIsNotOK(t *testing.T) {
	closed := forecast.Condition{Status: forecast.ConditionFalse, Evidence: "the port is closed"}
	for _, c := range []forecast.Conditions{{Serving: closed}, {Ready: closed}} {
		if got := judgeHealth(nil, forecast.Forecast{Conditions: []forecast.Conditions{c}}, nil); got.State != "WARNING" || !strings.HasSuffix(got.Summary, closed.Evidence) {
			t.Errorf("got %+v", got)
		}
	}
}

func TestOneReasonIsOneLine(t *testing.T) {
	var findings []readiness.Finding
	for _, id := range []string{"r1", "r2", "r3", "r4", "r5"} {
		f := readiness.Finding{Key: readiness.Key{Resource: id}, Node: "b"}
		findings = append(findings, f.With(readiness.Unanswered, "a does not answer"))
	}
	got := judgeHealth(nil, forecast.Forecast{}, []standby.Report{{Node: "b", Findings: findings}})
	lines := byMachine(got.unchecked, got.index)
	if len(got.NotChecked) != 5 || len(lines) != 1 || lines[0] != "r1, r2, r3 and 2 more on b: a does not answer" {
		t.Errorf("for programs: %q\nfor people: %q", got.NotChecked, lines)
	}
}

func TestOldResultIsListedAndCounts(t *testing.T) {
	passed := []readiness.Finding{{Key: readiness.Key{Resource: "web"}, Node: "b", Verdict: readiness.Passed}}
	got := judgeHealth(nil, forecast.Forecast{}, []standby.Report{{Node: "b", Findings: passed, Old: passed}})
	if got.State != verdict.OK || len(got.NotChecked) != 1 || !strings.HasPrefix(got.NotChecked[0], "web on b: its check has not finished") {
		t.Errorf("got %s with %q", got.State, got.NotChecked)
	}
}

func TestTableOnNarrowTerminal(t *testing.T) {
	a := healthAnswer{Verdict: verdict.Verdict{
		Problems: []problem.Problem{{Kind: problem.Down, Severity: problem.Critical, Services: []string{"www"}}},
		Failover: []forecast.Service{{Name: "www", Node: "a", Verdict: forecast.AtRisk}, {Name: "db", Node: "a", To: "b", Verdict: forecast.Manual}},
	}}
	got := failoverTable(incident.Layout{Width: 50}, a)
	for _, want := range []string{"www      a     none (the service is down)\n", "db       a\n  manual, to b after \"stonith_admin --confirm a\""} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:%s", want, got)
		}
	}
}

func judgeHealth(open []problem.Problem, f forecast.Forecast, reports []standby.Report) healthAnswer {
	return answerOf(standby.Rejudge(verdict.Of(f.Given(open)), reports), reports)
}

func TestUncheckedHasOneLineForEachMachine(t *testing.T) {
	late := func(node, resource string, check readiness.Check, why string) readiness.Finding {
		return readiness.Finding{Key: readiness.Key{Check: check, Resource: resource}, Node: node}.With(readiness.NotChecked, why)
	}
	got := byMachine([]readiness.Finding{
		late("b", "web", readiness.Files, "it is slow"), late("b", "web", readiness.Versions, "it is slow"), late("a", "db", readiness.Files, "it is slow"),
		late("b", "db", readiness.Validation, "it is slow"), late("b", "proxy", readiness.Validation, "it may need vip first"),
	}, catalog.Index{})
	want := []string{"the files of db on a: it is slow", "db, web on b: it is slow; proxy on b: it may need vip first"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
