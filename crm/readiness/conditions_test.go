package readiness

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"systole/crm/api/problem"
	"systole/crm/control/forecast"
)

func TestAssess(t *testing.T) {
	now := time.Date(2027, 1, 1, 3, 0, 0, 0, time.UTC)
	seen := func(check Check, id, node string, v Verdict) Finding {
		return Finding{Key: Key{check, id}, Node: node, Verdict: v, At: now.Add(-time.Second)}
	}
	answers, valid := seen(Reachable, "ip", "a", Passed), seen(Validation, "web", "b", Passed)
	old := valid
	old.At = now.Add(-ExpiresAfter - time.Second)
	unsynced := Finding{Key: Key{Ports, "ip"}, Node: "a", Peer: "b"}.WithoutSync(netip.MustParseAddrPort("224.0.0.81:8848"))
	outage := problem.Problem{Kind: problem.Down, Severity: problem.Critical, Resources: []string{"web"}}
	lost := problem.Problem{Kind: problem.PairWaits, Severity: problem.Critical, Resources: []string{"web"}}
	page := problem.Problem{Kind: problem.Degraded, Subject: "web", Resources: []string{"web"}}
	full := problem.Problem{Kind: problem.Machine, Subject: "disk", SeenBy: "b", Nodes: []string{"b"}}
	for name, row := range map[string]struct {
		findings []Finding
		problems []problem.Problem
		want     string // serving, ready, and the verdict
	}{
		"all seen":              {[]Finding{answers, valid}, nil, "true true ready"},
		"address not asked":     {[]Finding{valid}, nil, "unknown true ready"},
		"seen on other node":    {[]Finding{seen(Reachable, "ip", "b", Passed), valid}, nil, "unknown true ready"},
		"refused before a move": {[]Finding{seen(Reachable, "ip", "b", Faulty), answers, valid}, nil, "true true ready"},
		"refused":               {[]Finding{seen(Reachable, "ip", "a", Faulty), valid}, nil, "false true ready"},
		"monitor's outage":      {[]Finding{answers, valid}, []problem.Problem{outage}, "false true ready"},
		"page has failed once":  {[]Finding{answers, valid}, []problem.Problem{page}, "unknown false at-risk"},
		"holder lost":           {[]Finding{answers, valid}, []problem.Problem{lost}, "unknown true ready"},
		"only UDP":              {[]Finding{seen(Reachable, "ip", "a", NotChecked), valid}, nil, "not-checked true ready"},
		"expired":               {[]Finding{answers, old}, nil, "true unknown unknown"},
		"hangs":                 {[]Finding{answers, valid, seen(Files, "site", "b", Overdue)}, nil, "true unknown unknown"},
		"silent standby":        {[]Finding{answers, seen("", "", "b", Unanswered)}, nil, "true unknown unknown"},
		"silent third node":     {[]Finding{answers, valid, seen("", "", "c", Unanswered)}, nil, "true true ready"},
		"another service":       {[]Finding{answers, valid, seen(Validation, "mail", "b", Hung)}, nil, "true true ready"},
		"invalid":               {[]Finding{answers, seen(Validation, "web", "b", Faulty)}, nil, "true false at-risk"},
		"fault beside a hang":   {[]Finding{answers, seen(Files, "site", "b", Overdue), seen(Validation, "web", "b", Faulty)}, nil, "true false at-risk"},
		"no copy of the table":  {[]Finding{answers, valid, unsynced}, nil, "true false at-risk"},
		"standby's disk":        {[]Finding{answers, valid}, []problem.Problem{full}, "true false at-risk"},
		"a guess":               {[]Finding{answers, valid, seen(LeftBehind, "site", "a", Noted)}, nil, "true true ready"},
		"earlier standby":       {[]Finding{answers, seen("", "", "b", NotChecked)}, nil, "true not-checked ready"},
		"earlier holder":        {[]Finding{seen("", "", "a", NotChecked), valid}, nil, "not-checked true ready"},
	} {
		site := Outline{Name: "site", Resources: []string{"ip", "web"}, Sites: []string{"web"},
			VirtualIPs: []VirtualIP{{Resource: "ip", Node: "a", Address: netip.MustParseAddr("192.0.2.7")}}}
		plain := forecast.Forecast{Services: []forecast.Service{
			{Name: "site", Node: "a", To: "b", Verdict: forecast.Ready, Resources: site.Resources}}}
		f := Assess([]Outline{site}, Evidence{Now: now, Forecast: plain, Problems: row.problems, Findings: row.findings})
		c := f.Conditions[0]
		if got := fmt.Sprint(c.Serving.Status, " ", c.Ready.Status, " ", f.Services[0].Verdict); got != row.want {
			t.Errorf("%s: got %s, want %s: %+v", name, got, row.want, c)
		}
		if c.Ready.Status == forecast.ConditionTrue && (c.Ready.Node != "b" || c.Ready.AgeMS != 1000) {
			t.Errorf("%s: the evidence is %+v, want that of b, a second old", name, c.Ready)
		}
		if (c.Notes != nil) != (name == "a guess") {
			t.Errorf("%s: the notes are %q", name, c.Notes)
		}
	}
}
