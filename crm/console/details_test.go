package console

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/api"
	"systole/crm/planning/simulate"
)

func TestResourceDetails(t *testing.T) {
	p := open(t, `<group id="store">`, `<group id="store" description="The shop's data">`, `"failure-timeout" value="2min"`, `"failure-timeout" value="0"`)
	p.signIn()
	p.daemon.become(pretend(t, p.daemon.now(), simulate.Change{Kind: simulate.Operation, Value: "db_monitor_5000@store-a=1"},
		simulate.Change{Kind: simulate.Operation, Value: "vip_monitor_5000@director-a=1"}))
	var got ResourceDetails
	_, text := p.ask(http.MethodGet, "/resource?resource=store", nil, &got)
	has := func(begins string) bool {
		return slices.ContainsFunc(got.Configuration, func(s string) bool { return strings.HasPrefix(s, begins) })
	}
	if got.Description != "The shop's data" || len(got.FailCounts) != 1 || got.FailCounts[0].Resource != "db" || len(got.Failures) != 1 ||
		got.Started["store-a"].IsZero() || !has("primitive db ") || !has("colocation ") || has("primitive vip ") {
		t.Error(text)
	}
}

// Secrets are masked also for a role that may read them, as "crm configure show" masks them.
func TestSecretsAreMasked(t *testing.T) {
	p := open(t, slices.Concat(administrator, []string{`name="db_password" value="lrm://"`, `name="db_password" value="hunter2"`,
		`</nodes>`, `<node id="9" uname="spare"><instance_attributes id="s"><nvpair id="sp" name="bmc_password" value="hunter2"/></instance_attributes></node></nodes>`})...)
	p.signIn()
	for _, path := range []string{"/configuration", "/resource?resource=webs", "/node?node=spare"} {
		if _, text := p.ask(http.MethodGet, path, nil, nil); strings.Contains(text, "hunter2") || !strings.Contains(text, "******") {
			t.Errorf("%s: %s", path, text)
		}
	}
}

func TestEventFilters(t *testing.T) {
	p := open(t)
	p.signIn()
	p.daemon.change(func() {
		for i := range 2 * maxEvents {
			p.daemon.events = append(p.daemon.events, api.HistoryEvent{Text: fmt.Sprint(i), Time: at.Add(time.Duration(i) * time.Second), Warning: i == 1})
		}
		p.daemon.events[2].Kind = api.EventProblem
	})
	for query, want := range map[string]string{
		"last=2":      "599 598 more",
		"important=1": "2 1", // older than a whole page of others
		"since=2026-12-23T03:12:05Z&until=2026-12-23T04:12:07%2B01:00": "7 6 5",
	} {
		var answer Events
		p.ask(http.MethodGet, "/events?"+query, nil, &answer)
		var got []string
		for _, e := range answer.Events {
			got = append(got, e.Text)
		}
		if answer.More {
			got = append(got, "more")
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: %v, want %s", query, got, want)
		}
	}
}

func TestHistorySaysWhatChanged(t *testing.T) {
	p := open(t)
	p.signIn()
	p.daemon.change(func() {
		p.daemon.changes = []api.Change{{Version: "0.9.0", Index: 71, User: "otto", Origin: "crm on a"}, {Version: "0.8.0", Index: 7}}
		p.daemon.events = []api.HistoryEvent{{ID: "71.0", Kind: api.EventChange, Text: "otto (crm on a) created vip"}, {ID: "71.1", Kind: api.EventDecision, Text: "vip starts"}}
	})
	var got []Change
	if _, text := p.ask(http.MethodGet, "/history", nil, &got); len(got) != 2 || got[0].What != "created vip" || got[1].What != "" {
		t.Error(text)
	}
}
