package oracle

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// This file has the quick tests of the twin's pure parts.

// seedsTried is the number of seeds in which a fault must not be found, before it counts as fixed.
const seedsTried = 20

func TestSeedAlwaysDrawsTheSameYear(t *testing.T) {
	seedOf := map[string]int{}
	for seed := 1; seed <= 200; seed++ {
		first, again := drawYear(seed).String(), drawYear(seed).String()
		if first != again {
			t.Fatalf("two draws differ:\n%s\n%s", first, again)
		}
		_, steps, _ := strings.Cut(first, "\n")
		if other := seedOf[steps]; other != 0 {
			t.Errorf("the seeds %d and %d have the same steps", other, seed)
		}
		seedOf[steps] = seed
	}
}

func TestFirstSeedsDrawEverything(t *testing.T) {
	drawn := map[any]bool{}
	for seed := 1; seed <= seedsTried; seed++ {
		y := drawYear(seed)
		for _, s := range slices.Concat(y.past, y.steps) {
			drawn[s.work], drawn[s.event], drawn[y.layout.template+" "+string(s.state)] = true, true, true
		}
	}
	for _, w := range works {
		if !drawn[w] {
			t.Errorf("no seed draws %s", w.name)
		}
	}
	for _, e := range []event{patchDay, scriptedStandby, resourceMove, standbyAfterAppDeath, standbyDies, activeDies, standbyReturns} {
		if !drawn[e] {
			t.Errorf("no seed draws that %s", e)
		}
	}
	for _, l := range allLayouts {
		for _, state := range []pairState{together, standbyDead, failedOver, returning} {
			if !drawn[l.template+" "+string(state)] {
				t.Errorf("no seed draws %s in the state %q", l.template, state)
			}
		}
	}
}

func TestYearsArePossible(t *testing.T) {
	for seed := 1; seed <= 500; seed++ {
		y := drawYear(seed)
		exists := map[string]bool{"": true}
		for _, name := range y.sites {
			exists[name] = true
		}
		isStandbyOff := false
		for _, s := range slices.Concat(y.past, y.steps) {
			if s.work == nil {
				if isStandbyOff != (s.event == standbyReturns) {
					t.Fatalf("%q cannot happen here:\n%v", s, y)
				}
				isStandbyOff = s.event == standbyDies || s.event == activeDies
				continue
			}
			if makes := s.work == addSite || s.work == addAccount; exists[s.subject] == makes {
				t.Fatalf("%q has the wrong subject:\n%v", s, y)
			}
			exists[s.subject] = s.work.to != retired
		}
	}
}

func TestEachLayoutHasAFunctionForItsWork(t *testing.T) {
	for _, w := range works {
		for _, l := range w.layouts {
			functions := "\n" + script(t, "owner/common.sh") + script(t, "owner/"+l.server+".sh")
			for _, name := range []string{w.name, w.undo} {
				if name != "" && w.place != byItself && !strings.Contains(functions, "\n"+name+"() {") {
					t.Errorf("the scripts for %s lack %s", l.server, name)
				}
			}
		}
	}
}

func TestOnlyWhatIsWorseIsADifference(t *testing.T) {
	page := func(r reply) snapshot { return snapshot{pages: map[string]reply{"/": r}} }
	status := func(code int) snapshot { return page(reply{status: code}) }
	account := func(l login) snapshot { return snapshot{logins: map[string]login{"anna": l}} }
	runs := func(seen ...string) snapshot { return snapshot{jobs: map[string][]string{"report": seen}} }
	for name, c := range map[string]struct {
		twin, pair snapshot
		want       kind
	}{
		"the same page":          {status(200), status(200), ""},
		"a bad gateway":          {status(200), status(502), pageFails},
		"a pair that is down":    {status(301), snapshot{}, pageFails},
		"an old certificate":     {page(reply{200, "x", 2}), page(reply{200, "x", 1}), pageDiffers},
		"old contents":           {page(reply{200, "new", 1}), page(reply{200, "old", 1}), pageDiffers},
		"a closed site":          {status(403), status(200), pageExposed},
		"a maintenance page":     {status(503), status(200), pageExposed},
		"a pair that does more":  {status(502), status(200), ""},
		"another error":          {status(502), status(404), ""},
		"a cut request":          {snapshot{slowRequest: reply{status: 200}}, snapshot{}, requestCut},
		"a request cut on both":  {snapshot{}, snapshot{}, ""},
		"more of the same input": {snapshot{sent: []string{"A"}}, snapshot{sent: []string{"A", "A"}}, ""},
		"other input":            {snapshot{sent: []string{"A"}}, snapshot{sent: []string{"B", "A", "B"}}, backendInput},
		"a refused login":        {account(login{admitted: true}), account(login{}), loginRefused},
		"a retired account":      {account(login{}), account(login{admitted: true}), loginAdmitted},
		"another host key":       {account(login{}), account(login{hostKeyChanged: true}), hostKeyChanged},
		"no login was tried":     {account(login{admitted: true}), snapshot{}, ""},
		"the same run":           {runs("order 1"), runs("order 1"), ""},
		"no run":                 {runs("order 1"), snapshot{}, jobMissed},
		"a run without data":     {runs("order 1"), runs("no data"), jobDiffers},
		"two runs":               {runs("order 1"), runs("order 1", "order 1"), jobDiffers},
		"more copies":            {snapshot{copies: []string{"1"}}, snapshot{copies: []string{"2", "1"}}, ""},
		"as many, but newer":     {snapshot{copies: []string{"1", "2"}}, snapshot{copies: []string{"2", "2"}}, copyMissing},
		"fewer flushes":          {snapshot{flushes: 5}, snapshot{flushes: 4}, ""},
		"more flushes":           {snapshot{flushes: 5}, snapshot{flushes: 6}, moreFlushes},
	} {
		var got []string
		for _, d := range compare(c.twin, c.pair) {
			got = append(got, string(d.kind))
		}
		if strings.Join(got, " ") != string(c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestAcceptedDifferences(t *testing.T) {
	edit := step{work: addSite}
	for _, c := range []struct {
		difference
		during step
		want   bool
	}{
		{difference{kind: requestCut}, step{event: patchDay}, true},
		{difference{kind: requestCut}, step{event: activeDies}, true},
		{difference{kind: requestCut}, step{event: standbyDies}, false},
		{difference{kind: requestCut}, edit, false},
		{difference{kind: pageFails}, step{event: patchDay}, false},
		{difference{kind: backendInput, subject: "GET /"}, edit, true},
		{difference{kind: backendInput, subject: `"GET / HTTP/1.1" at port 3306`}, edit, false},
		{difference{kind: moreFlushes, twin: 0, pair: 100}, edit, true},
		{difference{kind: moreFlushes, twin: 0, pair: 101}, edit, false},
		{difference{kind: moreFlushes, twin: 20, pair: 200}, edit, true},
		{difference{kind: moreFlushes, twin: 20, pair: 201}, edit, false},
	} {
		if got := isAccepted(c.difference, c.during); got != c.want {
			t.Errorf("%s, %v, during %v: accepted is %v, want %v", c.kind, c.difference, c.during, got, c.want)
		}
	}
}

func TestDifferenceMustLast(t *testing.T) {
	served := reply{status: 200}
	silent := []difference{{pageFails, "/", served, reply{}}}
	failing := []difference{{pageFails, "/", served, reply{status: 502}}}
	seen := firstSeen{}
	for _, c := range []struct {
		second    int
		found     []difference
		confirmed int
		isOpen    bool
	}{
		{0, silent, 0, true},
		{59, silent, 0, true},
		{60, silent, 1, false},
		{61, failing, 0, true}, // another answer begins again
		{65, nil, 0, false},
		{70, failing, 0, true}, // and so does one that was gone in between
		{78, failing, 1, false},
	} {
		confirmed, isOpen := seen.update(c.found, time.Duration(c.second)*time.Second)
		if len(confirmed) != c.confirmed || isOpen != c.isOpen {
			t.Errorf("second %d: got %v and %v, want %d differences and %v", c.second, confirmed, isOpen, c.confirmed, c.isOpen)
		}
	}
}

func TestDayEarlier(t *testing.T) {
	for name, want := range map[string]string{
		"site-20270301-033000.tar.gz": "site-20270228-033000.tar.gz",
		"www-20270101.tar.gz":         "www-20261231.tar.gz",
		"part-99999999":               "part-99999999",
	} {
		if got := dayEarlier(name); got != want {
			t.Errorf("%s: got %s, want %s", name, got, want)
		}
	}
}

func TestSummaryCountsSeeds(t *testing.T) {
	got := summarize(7, []string{"[job-missed] [job-missed] " + yearEnded, yearEnded, "[job-missed]"})
	for _, want := range []string{"job-missed 2 [7 9]", "page-fails 0 []", "unfinished 1 [9]"} {
		if !strings.Contains(strings.Join(strings.Fields(got), " "), want) {
			t.Errorf("%q is missing in:\n%s", want, got)
		}
	}
}
