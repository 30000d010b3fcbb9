package readiness

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestComparePages(t *testing.T) {
	here := PageStates{"both": PageServed, "here": PageServed, "closed": PageDeclined, "there": PageFailed, "neither": PageFailed, "new": PageServed}
	there := PageStates{"both": PageServed, "here": PageDeclined, "closed": PageServed, "there": PageServed, "neither": PageFailed, "old": PageServed}
	onlyHere, onlyThere := ComparePages(here, there)
	if !slices.Equal(onlyHere, []string{"here"}) || !slices.Equal(onlyThere, []string{"closed", "there"}) {
		t.Errorf("only here: %q; only there: %q", onlyHere, onlyThere)
	}
}

func TestClientBlockers(t *testing.T) {
	began := time.Unix(100, 0)
	move := Move{Stops: map[string][]string{"a": {"vip"}}, Starts: map[string][]string{"b": {"vip"}}}
	for name, row := range map[string]struct {
		here, there PageStates
		verdict     Verdict
		isOld       bool
		want        []Weight
	}{
		"both serve":               {PageStates{"shop": PageServed}, PageStates{"shop": PageServed}, Passed, false, nil},
		"both fail":                {PageStates{"shop": PageFailed}, PageStates{"shop": PageFailed}, Passed, false, nil},
		"beside a broken site":     {PageStates{"shop": PageServed, "old": PageFailed}, PageStates{"shop": PageFailed}, Faulty, false, []Weight{Fatal}},
		"by the last finding":      {PageStates{"shop": PageServed}, PageStates{"shop": PageFailed}, Faulty, true, []Weight{Fatal}},
		"a port may be closed":     {PageStates{"shop": PageServed}, PageStates{"shop": PageServed}, Faulty, false, []Weight{Harmful}},
		"the target has no answer": {PageStates{"shop": PageServed}, PageStates{"shop": PageServed}, Passed, true, []Weight{Unknown}},
		"it opens a closed site":   {PageStates{"shop": PageDeclined}, PageStates{"shop": PageServed}, Passed, false, []Weight{Harmful}},
	} {
		holder := Finding{Key: Key{Reachable, "vip"}, Node: "a", Pages: row.here, At: began}
		target := Finding{Key: Key{Ports, "vip"}, Node: "a", Peer: "b", Pages: row.there, Verdict: row.verdict, At: began}
		if row.isOld {
			target.At = began.Add(-time.Minute)
		}
		var got []Weight
		for _, b := range move.ClientBlockers([]Finding{holder, target}, began) {
			got = append(got, b.Weight)
		}
		if !slices.Equal(got, row.want) {
			t.Errorf("%s: got %v, want %v", name, got, row.want)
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
		if got, _, err := ParsePages(text); err != nil || len(got) != want || (got == nil) != (text == "") {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
	if pages, excepted, err := ParsePages("except Old.example.org test"); pages != nil || !slices.Equal(excepted, []string{"old.example.org", "test"}) {
		t.Errorf("two sites are excepted as %v, %q, %v", pages, excepted, err)
	}
	for _, text := range []string{"health", "none /", "except", "except https://u:hunter22@example.org/", "ftp://example.org/", "//example.org/", "http://example.org:99999/", "https://u:hunter22@example.org/"} {
		if _, _, err := ParsePages(text); err == nil || strings.Contains(err.Error(), "hunter22") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

func FuzzParsePages(f *testing.F) {
	f.Add("/ https://example.org/a?b")
	f.Fuzz(func(t *testing.T, text string) {
		pages, _, _ := ParsePages(text)
		for _, page := range pages {
			if page.User != nil || page.Host == "" && !strings.HasPrefix(page.Path, "/") {
				t.Errorf("%q gives %v", text, page)
			}
		}
	})
}
