package readiness

import (
	"net/netip"
	"strings"
	"testing"
	"time"
)

var accepted, refused, dropped = Reply{Outcome: Accepted}, Reply{Outcome: Refused}, Reply{Outcome: Dropped}

func TestJudgeAddress(t *testing.T) {
	declared, likely, possible := Port{Number: 80, Certainty: Declared}, Port{Number: 443, Certainty: Likely}, Port{Number: 9100}
	known := func(p Port) Port { p.Answered = true; return p }
	visited := declared
	visited.Visited = true
	web := Observation{Port: declared, Remote: accepted}
	for name, row := range map[string]struct {
		prober string
		seen   []Observation
		want   Verdict
	}{
		"answers":                      {"b", []Observation{web}, Passed},
		"never reached":                {"b", []Observation{{Port: declared, Remote: dropped, Local: accepted}}, Unreached},
		"has stopped":                  {"b", []Observation{{Port: known(declared), Remote: dropped, Local: accepted}}, Faulty},
		"refused on its own node":      {"b", []Observation{{Port: declared, Remote: refused, Local: refused}}, Faulty},
		"only real clients":            {"b", []Observation{{Port: visited, Remote: dropped, Local: accepted, Clients: true}}, Noted},
		"a night without them":         {"b", []Observation{{Port: visited, Remote: dropped, Local: accepted}}, NotChecked},
		"their server has died":        {"b", []Observation{{Port: visited, Remote: dropped, Local: refused}}, Faulty},
		"alone":                        {"", []Observation{{Port: declared, Local: accepted}}, Passed},
		"alone and refused":            {"", []Observation{{Port: declared, Local: refused}}, Faulty},
		"a guess has left the address": {"", []Observation{{Port: Port{Certainty: Likely, Listened: true}, Local: refused}}, Faulty},
		"a guess was never there":      {"", []Observation{{Port: likely, Local: refused}}, Unreached},
		"beside an earlier release":    {"b", []Observation{{Port: declared, Local: accepted}}, NotChecked},
		"a guess is closed":            {"b", []Observation{web, {Port: likely, Remote: dropped}}, Noted},
		"a guess has closed":           {"b", []Observation{web, {Port: known(likely), Remote: dropped}}, Unreached},
		"only an exporter answers":     {"b", []Observation{{Port: likely, Remote: dropped}, {Port: possible, Remote: accepted}}, Unreached},
		"only an exporter is left":     {"b", []Observation{{Port: known(likely), Remote: refused}, {Port: possible, Remote: accepted}}, Faulty},
		"a gateway's closed exporter":  {"b", []Observation{{Port: possible, Remote: dropped}}, NotChecked},
		"no port":                      {"b", nil, NotChecked},
	} {
		if got := (Address{Prober: row.prober}).Judge(row.seen, ""); got.Verdict != row.want {
			t.Errorf("%s: got %s (%s), want %s", name, got.Verdict, got.Detail, row.want)
		}
	}
}

func TestCommandForASilentAddress(t *testing.T) {
	answered, fresh := Port{Number: 80, Certainty: Declared, Answered: true}, Port{Number: 80, Certainty: Declared}
	forwarded, ofPrimary := answered, answered
	forwarded.Forwarded, ofPrimary.Number = true, 5432
	a := Address{VirtualIP: VirtualIP{Resource: "vip", Node: "a"}, Prober: "b", Checks: map[uint16]OwnCheck{5432: {Primary: true}}}
	const ufw, again = "ufw allow 80/tcp", "crm health --check"
	for name, row := range map[string]struct {
		seen          Observation
		standby, want string
	}{
		"a known firewall":       {Observation{Port: answered, Remote: dropped, OpenCommand: ufw}, "b", ufw},
		"an open standby":        {Observation{Port: answered, Remote: dropped}, "b", "crm resource move vip b"},
		"neither":                {Observation{Port: answered, Remote: dropped}, "", again},
		"no certain outage":      {Observation{Port: fresh, Remote: dropped}, "b", again},
		"it follows a primary":   {Observation{Port: ofPrimary, Remote: dropped}, "b", again},
		"the director refuses":   {Observation{Port: forwarded, Remote: refused, OpenCommand: ufw}, "b", "crm lvs status"},
		"the director is silent": {Observation{Port: forwarded, Remote: dropped, OpenCommand: ufw}, "b", "crm lvs doctor"},
		"nothing listens there":  {Observation{Port: answered, Remote: refused, Local: refused, OpenCommand: ufw}, "b", again},
	} {
		if p, _ := a.Judge([]Observation{row.seen}, row.standby).Problem(); p.Command != row.want {
			t.Errorf("%s: got %q, want %q", name, p.Command, row.want)
		}
	}
}

func TestJudgeStandby(t *testing.T) {
	port := Port{Number: 80, Listens: true}
	for name, row := range map[string]struct {
		warm bool
		seen StandbyObservation
		want Verdict
	}{
		"open, and to be started": {false, StandbyObservation{Port: port, Reply: refused}, Passed},
		"closed":                  {false, StandbyObservation{Port: port, Reply: dropped}, Faulty},
		"reset by a firewall":     {false, StandbyObservation{Port: port, Reply: refused, CoversOwn: true}, Faulty},
		"nothing would start it":  {true, StandbyObservation{Port: port, Reply: refused}, Faulty},
		"on its own address":      {true, StandbyObservation{Port: port, Reply: accepted, Bound: loopback, CoversOwn: true}, Faulty},
		"on the virtual IP":       {true, StandbyObservation{Port: port, Reply: refused, Bound: loopback, CoversAddress: true}, Passed},
	} {
		a, s, seen := Address{}, Standby{Node: "b", Warm: row.warm}, []StandbyObservation{row.seen}
		got := a.JudgeStandby(s, seen)
		if got.Verdict != row.want {
			t.Errorf("%s: got %s (%s), want %s", name, got.Verdict, got.Detail, row.want)
		}
		a.Cleared = got.Detail
		if a.JudgeStandby(s, seen).Verdict != Passed || a.JudgeStandby(Standby{Node: "c", Warm: row.warm}, seen).Verdict != row.want {
			t.Errorf("%s: a drill must clear the warning for b, and only for b", name)
		}
	}
}

func TestRemedyNamesAllClosedPorts(t *testing.T) {
	a, http, https := Address{Prober: "b"}, Port{Number: 80, Certainty: Declared}, Port{Number: 443, Certainty: Declared}
	for name, f := range map[string]Finding{
		"active": a.Judge([]Observation{{Port: http, Remote: dropped}, {Port: https, Remote: dropped}}, ""),
		"with ufw": a.Judge([]Observation{{Port: http, Remote: dropped, OpenCommand: "ufw allow 80/tcp"},
			{Port: https, Remote: dropped, OpenCommand: "ufw allow 443/tcp"}}, ""),
		"standby": a.JudgeStandby(Standby{Node: "b"}, []StandbyObservation{{Port: http, Reply: dropped}, {Port: https, Reply: dropped}}),
	} {
		if !strings.Contains(f.Remedy, "port 80 and port 443") || !strings.Contains(f.Remedy, `"ufw allow 80/tcp && ufw allow 443/tcp"`) {
			t.Errorf("%s: %s", name, f.Remedy)
		}
	}
}

func TestNoDrillToABrokenServer(t *testing.T) {
	port := Port{Number: 443, Listens: true}
	for _, seen := range []StandbyObservation{{Port: port}, {Port: port, Bound: loopback, CoversAddress: true, Fault: "has an expired certificate"}} {
		p, faulty := Address{}.JudgeStandby(Standby{Node: "b", Warm: true}, []StandbyObservation{seen}).Problem()
		if !faulty || strings.Contains(p.Command+p.Remedy, "drill") {
			t.Errorf("%+v", p)
		}
	}
}

var loopback = []netip.Addr{netip.IPv6Loopback()}

func TestJudgeCertificates(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, row := range []struct {
		life, left time.Duration
		want       Verdict
	}{{90 * day, 15 * day, Passed}, {90 * day, 13 * day, Expiring}, {90 * day, -day, Faulty}, {6 * day, 2 * day, Passed}, {6 * day, day, Expiring},
		{90 * day, 91 * day, Faulty}} {
		all := []Validity{{From: now, Till: now.Add(99 * day)}, {From: now.Add(row.left - row.life), Till: now.Add(row.left), ClientsGetIt: true}}
		if got := (Address{}).JudgeCertificates(all, nil, now); got.Verdict != row.want {
			t.Errorf("%v left of %v: got %s, want %s", row.left, row.life, got.Verdict, row.want)
		}
	}
}

func TestCertificateThatNobodyGets(t *testing.T) {
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	retired := []Validity{{From: now.AddDate(-1, 0, 0), Till: now.AddDate(0, -1, 0)}}
	if got := (Address{}).JudgeCertificates(retired, nil, now); got.Verdict != Expiring {
		t.Errorf("an expired certificate that may be unused is %s", got.Verdict)
	}
	if got := (Address{}).JudgeCertificates(nil, []Port{{Number: 443}}, now); got.Verdict != NotChecked {
		t.Errorf("a certificate that was offered without a name is %s", got.Verdict)
	}
}

func TestClosedStandbyGetsTheFirewallsCommand(t *testing.T) {
	const ufw = "ufw allow 80/tcp"
	seen := []StandbyObservation{{Port: Port{Number: 80}, Reply: dropped, OpenCommand: ufw}}
	if p, _ := (Address{}).JudgeStandby(Standby{Node: "b"}, seen).Problem(); p.Command != ufw || p.ActOn != "b" {
		t.Errorf("%+v", p)
	}
}
