package readiness

import (
	"strings"
	"testing"
)

func TestJudgeVisits(t *testing.T) {
	works, named := Visit{IsPage: true, HasWorked: true}, Visit{IsPage: true, HasWorked: true, Named: true}
	failing := func(v Visit, lasts bool) Visit { v.Fault, v.Lasts = "HTTP status 502", lasts; return v }
	for name, row := range map[string]struct {
		visits    []Visit
		monitored bool
		want      Verdict
	}{
		"only an open port":            {nil, false, NotChecked},
		"a monitor asks":               {nil, true, Passed},
		"it works":                     {[]Visit{works}, false, Passed},
		"it has failed once":           {[]Visit{failing(works, false)}, false, Unreached},
		"it has failed twice":          {[]Visit{failing(works, true)}, false, Faulty},
		"it has never worked":          {[]Visit{failing(Visit{IsPage: true}, true)}, false, NotChecked},
		"one of two sites fails":       {[]Visit{named, failing(named, true)}, false, Faulty},
		"only the default site works":  {[]Visit{works, failing(Visit{IsPage: true, Named: true}, true)}, false, NotChecked},
		"the default site never works": {[]Visit{named, failing(Visit{IsPage: true}, true)}, false, Passed},
	} {
		seen := Observation{Port: Port{Number: 80, Certainty: Declared}, Remote: accepted, Visits: row.visits, Monitored: row.monitored}
		got := Address{Prober: "b"}.Judge([]Observation{seen}, "")
		if got.Verdict != row.want || got.Confirmed != (row.want == Faulty) {
			t.Errorf("%s: got %+v, want %s", name, got, row.want)
		}
		if namesCommand := strings.Contains(got.Detail, ClientPage); row.want == NotChecked && row.visits != nil && !namesCommand {
			t.Errorf("%s: %q does not say how to name a page", name, got.Detail)
		}
	}
}

func TestJudgeHost(t *testing.T) {
	for host, want := range map[Host]Verdict{
		{}:                                   Passed,
		{LacksRoute: true}:                   Faulty,
		{LacksRoute: true, HasClients: true}: Passed,
		{LacksRoute: true, HasClients: true, StandbyHasRoute: true}: Unreached,
		{ClosedPorts: "port 80"}:                                    Faulty,
		{ClosedPorts: "port 80", HasClients: true}:                  Passed,
	} {
		if got := (Address{}).JudgeHost(Finding{Verdict: Passed}, host); got.Verdict != want {
			t.Errorf("%+v: got %s, want %s", host, got.Verdict, want)
		}
	}
}

func TestParsePages(t *testing.T) {
	for text, want := range map[string]int{"": 0, "none": 0, "/health?full=1 https://example.org:8443/": 2} {
		if got, err := ParsePages(text); err != nil || len(got) != want || (got == nil) != (text == "") {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"health", "none /", "ftp://example.org/", "//example.org/", "http://example.org:99999/", "https://u:hunter22@example.org/"} {
		if _, err := ParsePages(text); err == nil || strings.Contains(err.Error(), "hunter22") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func FuzzParsePages(f *testing.F) {
	f.Add("/ https://example.org/a?b")
	f.Fuzz(func(t *testing.T, text string) {
		pages, _ := ParsePages(text)
		for _, page := range pages {
			if page.User != nil || page.Host == "" && !strings.HasPrefix(page.Path, "/") {
				t.Errorf("%q gives %v", text, page)
			}
		}
	})
}
