package pages

import (
	"slices"
	"strings"
	"testing"
	"time"

	"systole/crm/readiness"
	"systole/resources/visit"
)

func TestOnlyAnAccidentMovesTheAddress(t *testing.T) {
	fromApplication := status(503)
	fromApplication.FromApplication = true
	for name, row := range map[string]struct {
		program        string
		answer         visit.Result
		differs        bool
		holder, health string
	}{
		"500":                             {"nginx", status(500), true, "b", "passed"},
		"502":                             {"nginx", status(502), true, "b", "passed"},
		"504":                             {"nginx", status(504), true, "b", "passed"},
		"no answer":                       {"nginx", hangs, true, "b", "passed"},
		"a password":                      {"nginx", status(401), true, "a", "changed"},
		"deny all":                        {"nginx", status(403), true, "a", "changed"},
		"a lost document root":            {"nginx", status(404), false, "a", "changed"},
		"retired":                         {"apache2", status(410), false, "a", "changed"},
		"maintenance":                     {"apache2", maintenance, false, "a", "changed"},
		"nginx's 503":                     {"nginx", status(503), false, "a", "critical"},
		"the same, on a slow machine":     {"nginx", visit.Result{Status: 503, Busy: true}, false, "a", "critical"},
		"HAProxy's queue overflows":       {"haproxy", visit.Result{Status: 503, Busy: true}, false, "a", "passed"},
		"a dead PHP-FPM":                  {"apache2", status(503), false, "b", "passed"},
		"HAProxy without backends":        {"haproxy", status(503), false, "b", "passed"},
		"the same, with many visitors":    {"haproxy", rush, false, "b", "passed"},
		"a 503 that was configured":       {"apache2", status(503), true, "a", "critical"},
		"an application's 503":            {"apache2", fromApplication, false, "a", "critical"},
		"return 444":                      {"nginx", hangsUp, true, "a", "critical"},
		"a worker crashes on the request": {"nginx", hangsUp, false, "b", "passed"},
	} {
		w := newWorld(row.program, manySites(2)...)
		w.run(time.Minute)
		w.differs = row.differs
		w.set("a", "s0", row.answer)
		if w.run(5 * time.Minute); w.holder != row.holder || w.health() != row.health || len(w.moves) > 1 {
			t.Errorf("%s: %s on %s after %d moves: %s", name, w.health(), w.holder, len(w.moves), w.findings[readiness.Reachable].Detail)
		}
		if isExposed := strings.Contains(w.findings[readiness.Reachable].Detail, "b would still serve"); isExposed != (row.health == "changed") {
			t.Errorf("%s: %s", name, w.findings[readiness.Reachable].Detail)
		}
	}
}

func TestMachinesAreComparedPageByPage(t *testing.T) {
	type answers map[[2]string]visit.Result
	for name, row := range map[string]struct {
		before answers // then s0 dies on a
		holder string
	}{
		"another site is broken on both":    {answers{{"a", "s1"}: status(502), {"b", "s1"}: status(502)}, "b"},
		"another site hangs on both":        {answers{{"a", "s1"}: hangs, {"b", "s1"}: hangs}, "b"},
		"another site is retired on both":   {answers{{"a", "s1"}: status(410), {"b", "s1"}: status(410)}, "b"},
		"the standby would lose a site":     {answers{{"b", "s1"}: status(502)}, "a"},
		"the standby would open a site":     {answers{{"a", "s1"}: status(403)}, "a"},
		"the standby would end maintenance": {answers{{"a", "s1"}: status(503)}, "a"},
		"the standby fails it too":          {answers{{"b", "s0"}: status(502)}, "a"},
	} {
		w := newWorld("nginx", manySites(3)...)
		w.run(time.Minute)
		w.answers = row.before
		w.run(time.Minute)
		w.set("a", "s0", status(502))
		if w.run(15 * time.Minute); w.holder != row.holder || len(w.moves) > 1 {
			t.Errorf("%s: the address is on %s after %d moves", name, w.holder, len(w.moves))
		}
	}
}

func TestSharedFaultMovesNothing(t *testing.T) {
	for lasts := time.Second; lasts < 40*time.Second; lasts += 777 * time.Millisecond {
		w := newWorld("nginx", manySites(2)...)
		w.run(time.Minute)
		w.set("a", "*", status(500))
		w.set("b", "*", status(500))
		w.run(lasts)
		clear(w.answers)
		if w.run(time.Minute); w.moves != nil || w.health() != "passed" || w.marks["b"] {
			t.Fatalf("after a database was down for %v: %s, %d moves, marks %v", lasts, w.health(), len(w.moves), w.marks)
		}
	}
}

func TestSixtySitesTakeNoLongerThanTwo(t *testing.T) {
	for _, sites := range []int{2, 60} {
		for _, row := range []struct {
			site             string
			fault            visit.Result
			failover, refuse time.Duration
		}{
			{"*", status(502), 21 * time.Second, 3 * time.Second}, {"s1", status(502), 21 * time.Second, 3 * time.Second},
			{"*", hangs, 44 * time.Second, 16 * time.Second}, {"s1", hangs, 41 * time.Second, 16 * time.Second},
		} {
			w := newWorld("nginx", manySites(sites)...)
			w.run(12 * time.Second)
			w.set("a", row.site, row.fault)
			if took := w.runUntil(5*time.Minute, func() bool { return w.holder == "b" }); took > row.failover {
				t.Errorf("%d sites, %s of %s: the failover takes %v", sites, row.fault.Fault, row.site, took)
			}

			w = newWorld("nginx", manySites(sites)...)
			w.run(time.Second)
			w.set("b", row.site, row.fault)
			took := w.demand()
			lost, _ := readiness.ComparePages(w.findings[readiness.Reachable].Pages, w.findings[readiness.Ports].Pages)
			if lost == nil || took > row.refuse || w.findings[readiness.Ports].Verdict != readiness.Faulty || !w.marks["b"] {
				t.Errorf("%d sites, %s of %s: after %v, the standby would lose %q", sites, row.fault.Fault, row.site, took, lost)
			}
		}
	}
}

func TestLimitOfMovesAlwaysHolds(t *testing.T) {
	w := newWorld("nginx", manySites(2)...)
	for range 60 { // the fault needs half a minute of load, and ends with it
		holder := w.holder
		w.run(30 * time.Second)
		w.set(holder, "*", status(502))
		w.runUntil(30*time.Second, func() bool { return w.holder != holder })
		clear(w.answers)
	}
	for i := maxMoves; i < len(w.moves); i++ {
		if w.moves[i].Sub(w.moves[i-maxMoves]) < calmPeriod {
			t.Fatalf("moves at %v", w.moves)
		}
	}
	if len(w.moves) <= maxMoves {
		t.Errorf("only %d moves in an hour", len(w.moves))
	}
}

func TestRushIsNoOutage(t *testing.T) {
	for answer, want := range map[visit.Result]string{rush: "passed", status(503): "critical", {Status: 429, Busy: true}: "passed"} {
		w := newWorld("nginx", manySites(12)...)
		w.offers["a"].LimitsRate = true
		w.run(time.Minute)
		w.set("a", "*", answer)
		w.run(time.Minute)
		clear(w.requests)
		if w.run(time.Minute); w.health() != want || w.moves != nil || w.requests["a"] > 41 {
			t.Errorf("%+v: %s, %d moves, %d requests in a minute", answer, w.health(), len(w.moves), w.requests["a"])
		}
	}
}

func TestReturningStandbyOpensNoClosedSite(t *testing.T) {
	w := newWorld("nginx", manySites(1)...)
	w.run(time.Minute)
	w.set("b", "*", status(502))
	w.demand()
	w.absentNode = "a" // b takes over with its mark, is repaired, and then the owner closes the site
	w.set("b", "*", status(403))
	w.arrive("b", w.watch.History())
	w.run(time.Minute)
	w.absentNode = ""
	w.step(w.address())
	if w.run(5 * time.Minute); w.holder != "b" || w.health() != "changed" {
		t.Errorf("%s on %s", w.health(), w.holder)
	}
}

func TestStandbyThatShowsAnotherSiteIsNotChecked(t *testing.T) {
	bound := Site{Name: "s0", Listens: []Listen{{Addr: vip, Port: 80}}}
	w := newWorld("apache2", siteAt("", 80), bound)
	w.run(time.Minute)
	if f := w.findings[readiness.Ports]; !f.HasUncheckedPages || f.Verdict != readiness.NotChecked || w.requests["b"] > 0 {
		t.Errorf("with a site that is bound to the address: %+v, after %d requests", f, w.requests["b"])
	}
	w.set("a", "s0", status(503))
	w.set("b", "s0", status(503))
	if w.run(30 * time.Minute); len(w.moves) != 1 {
		t.Errorf("%d moves to a machine that cannot be asked; want one try", len(w.moves))
	}

	w = newWorld("nginx", manySites(2)...)
	w.offers["b"] = &Offer{Sites: manySites(1)}
	w.run(time.Minute)
	w.set("a", "s1", status(502))
	if w.run(time.Minute); !w.findings[readiness.Ports].HasUncheckedPages || w.moves != nil {
		t.Errorf("with a site that the standby lacks: %+v, %d moves", w.findings[readiness.Ports], len(w.moves))
	}
}

func TestWhatProvesService(t *testing.T) {
	pattern, certified := Site{IsPattern: true, Listens: []Listen{{Port: 80}}}, siteAt("s1", 80)
	certified.FromCertificate = true
	aliased := siteAt("s0", 80)
	aliased.Aliases = []string{"s1"}
	redirect := visit.Result{Status: 301, RedirectsTo: "s1"}
	for name, row := range map[string]struct {
		sites   []Site
		answers map[string]visit.Result
		want    readiness.Verdict
		says    string
	}{
		"only a default site":         {nil, nil, readiness.Passed, ""},
		"it has never worked":         {nil, map[string]visit.Result{"": status(503)}, readiness.NotChecked, readiness.ClientPage},
		"only the default site works": {[]Site{siteAt("", 80), siteAt("s0", 80)}, map[string]visit.Result{"s0": status(502)}, readiness.NotChecked, "s0"},
		"only the named site works":   {[]Site{siteAt("", 80), siteAt("s0", 80)}, map[string]visit.Result{"": status(404)}, readiness.Passed, ""},
		"one of two never works":      {manySites(2), map[string]visit.Result{"s1": status(502)}, readiness.Noted, "s1"},
		"a wildcard":                  {[]Site{siteAt("", 80), pattern}, nil, readiness.NotChecked, "1 site"},
		"a wildcard and a name":       {[]Site{pattern, siteAt("s0", 80)}, nil, readiness.Noted, "1 site"},
		"a wildcard's certificate":    {[]Site{pattern, certified}, nil, readiness.Noted, ""},
		"a certificate's other name":  {[]Site{siteAt("s0", 80), certified}, map[string]visit.Result{"s0": status(502)}, readiness.NotChecked, "s0"},
		"a redirect to a dead alias":  {[]Site{aliased}, map[string]visit.Result{"s0": redirect, "s1": status(502)}, readiness.NotChecked, "s1"},
		"a redirect to another host":  {manySites(1), map[string]visit.Result{"s0": redirect}, readiness.Passed, ""},
		"too many sites":              {manySites(maxSites + 4), nil, readiness.Noted, "4 sites"},
	} {
		w := newWorld("nginx")
		for site, r := range row.answers {
			w.set("a", site, r)
			w.set("b", site, r)
		}
		w.offers["a"].Sites, w.offers["b"].Sites = row.sites, row.sites
		w.arrive("a", History{Address: vip})
		w.run(5 * time.Second)
		if f := w.findings[readiness.Reachable]; f.Verdict != row.want || !strings.Contains(f.Detail, row.says) {
			t.Errorf("%s: got %s (%s), want %s", name, f.Verdict, f.Detail, row.want)
		}
	}
}

func TestSitesComeAndGo(t *testing.T) {
	w := newWorld("nginx", manySites(1)...)
	w.run(time.Minute)
	w.offers["a"] = &Offer{Sites: manySites(2)}
	w.run(15 * time.Second)
	if !slices.Contains(w.watch.History().Worked, "http://s1/") {
		t.Fatal("a new site is not found")
	}
	w.arrive("b", w.watch.History())
	w.set("b", "s1", status(404))
	if w.run(time.Minute); w.health() != "changed" {
		t.Errorf("after a failover to a node without the site: %s", w.health())
	}
	w.offers["a"] = w.offers["b"]
	if w.run(time.Minute); w.health() != "passed" || slices.Contains(w.watch.History().Worked, "http://s1/") {
		t.Errorf("after its removal: %s, with %q", w.health(), w.watch.History().Worked)
	}
}

func TestRetiringASiteMovesNothing(t *testing.T) {
	w := newWorld("nginx", manySites(2)...)
	w.run(time.Minute)
	w.set("a", "s1", status(502))
	w.offers["a"] = &Offer{Sites: manySites(1)}
	if w.run(time.Minute); w.health() != "passed" || w.moves != nil {
		t.Errorf("%s, %d moves", w.health(), len(w.moves))
	}
}

func TestServerGetsOneWarmUp(t *testing.T) {
	w := newWorld("nginx", manySites(2)...)
	w.run(time.Minute)
	w.set("a", "*", status(502))
	w.set("b", "*", status(502))
	w.arrive("b", w.watch.History())
	if w.run(5 * time.Second); w.health() != "unanswered" || w.findings[readiness.Reachable].Pages["http://s0/"] != "" {
		t.Errorf("while it may be starting: %+v", w.findings[readiness.Reachable])
	}
	if w.run(warmUp); w.health() != "critical" || w.findings[readiness.Reachable].Pages["http://s0/"] != readiness.PageFailed {
		t.Errorf("after the warm-up: %+v", w.findings[readiness.Reachable])
	}
	w.arrive("a", w.watch.History())
	if w.run(3 * time.Second); w.health() != "critical" {
		t.Errorf("after a move or a reload: %s", w.health())
	}
}

func TestLostRouteMovesTheAddress(t *testing.T) {
	w := newWorld("nginx", manySites(2)...)
	w.run(time.Minute)
	w.unrouted = true
	if w.run(5 * time.Second); w.moves != nil {
		t.Error("it has moved at once")
	}
	if w.run(40 * time.Second); w.holder != "b" || len(w.moves) != 1 {
		t.Errorf("the address is on %s after %d moves", w.holder, len(w.moves))
	}
}

func TestBadCertificateMovesTheAddress(t *testing.T) {
	good := visit.Certificate{Names: []string{"s0"}, NotAfter: time.Unix(2e9, 0)}
	expired, foreign := good, good
	expired.NotAfter, foreign.Names = time.Unix(9e8, 0), []string{"example.net"}
	for _, row := range []struct {
		before, after *visit.Certificate
		holder        string
	}{{&good, &expired, "b"}, {&good, &foreign, "b"}, {&foreign, &foreign, "a"}} {
		w := newWorld("nginx", manySites(1)...)
		w.set("a", "s0", visit.Result{Status: 200, Certificate: row.before})
		w.set("b", "s0", visit.Result{Status: 200, Certificate: row.before})
		w.run(time.Minute)
		w.set("a", "s0", visit.Result{Status: 200, Certificate: row.after})
		if w.run(time.Minute); w.holder != row.holder || !w.findings[readiness.Certificate].IsSound() {
			t.Errorf("%+v: on %s, %+v", *row.after, w.holder, w.findings[readiness.Certificate])
		}
	}
}

func TestIdlePairAsksLittle(t *testing.T) {
	w := newWorld("nginx", manySites(3)...)
	w.set("a", "s2", status(502))
	w.set("b", "s2", status(502))
	w.arrive("a", History{Address: vip})
	w.run(5 * time.Minute)
	clear(w.requests)
	if w.run(30 * time.Minute); w.requests["a"] > 2*180+11 || w.requests["a"] < 2*179 || w.requests["b"] > 3*11 {
		t.Errorf("requests in half an hour: %v", w.requests)
	}
}

func TestForgottenRequestsCountAsOpen(t *testing.T) {
	for name, interrupt := range map[string]func(*world){
		"a survey of the standby fails": func(w *world) { w.step(StandbySurvey{Node: "b", Error: "no answer"}) },
		"a server restarts": func(w *world) {
			paused := w.address()
			paused.Partial = true
			w.step(paused)
			w.step(w.address())
		},
	} {
		w := newWorld("nginx", manySites(2*maxOpen)...)
		w.run(time.Second)
		w.set("b", "*", hangs)
		before := w.requests["b"]
		w.step(Demand{})
		interrupt(w)
		w.survey()
		if w.run(5 * time.Second); w.requests["b"]-before != maxOpen {
			t.Errorf("%s: %d requests are open", name, w.requests["b"]-before)
		}
		if w.run(15 * time.Second); w.requests["b"]-before == maxOpen {
			t.Errorf("%s: no request follows them", name)
		}
	}
}

func TestMoveOpensNoSiteThatWasJustClosed(t *testing.T) {
	for ago := time.Duration(0); ago < pollInterval; ago += time.Second {
		w := newWorld("nginx", manySites(3)...)
		w.run(time.Minute)
		w.set("a", "s0", status(502))
		w.set("b", "s0", status(502))
		w.run(time.Minute + ago)
		w.set("a", "s1", status(503))
		w.set("b", "s0", ok)
		if w.run(time.Minute); w.moves != nil {
			t.Fatalf("the address has moved %v into the interval", ago)
		}
	}
}

func TestMoveOpensNoRetiredSite(t *testing.T) {
	w := newWorld("nginx", manySites(2)...)
	w.run(time.Minute)
	w.offers["a"] = &Offer{Sites: manySites(1)}
	w.run(time.Minute)
	w.set("a", "s0", status(502))
	if w.run(time.Minute); w.moves != nil {
		t.Fatal("the address has moved to a machine that still has the site")
	}
	w.offers["b"] = w.offers["a"]
	if w.run(time.Minute); w.holder != "b" {
		t.Error("the address stays, although both machines have retired the site")
	}
}

func TestReloadEndsNoOutage(t *testing.T) {
	w := newWorld("nginx", manySites(1)...)
	w.run(time.Minute)
	expired := visit.Result{Status: 200, Certificate: &visit.Certificate{Names: []string{"s0"}, NotAfter: time.Unix(9e8, 0)}}
	w.set("a", "s0", expired)
	w.set("b", "s0", expired)
	w.offers["a"].Certificates = []readiness.Validity{{Subject: "in cert.pem", Till: expired.Certificate.NotAfter}}
	w.arrive("a", w.watch.History())
	w.runUntil(time.Minute, func() bool { return w.findings[readiness.Certificate].Verdict != "" })
	if f := w.findings[readiness.Certificate]; f.Verdict != readiness.Faulty {
		t.Errorf("the first finding is %+v", f)
	}
}

// A request that gets no result on a starved machine must not turn a server that was asked into one that is "not checked".
func TestLostRequestIsNoResult(t *testing.T) {
	w := newWorld("nginx", siteAt("shop", 80))
	w.run(time.Minute)
	w.set("a", "*", hangs)
	w.runUntil(time.Minute, func() bool { return len(w.last.Questions) > 0 && w.last.Questions[0].Node == "a" })
	lost := w.last.Questions[0]
	w.inFlight = nil
	w.step(Answer{Question: lost, Error: "context deadline exceeded"})
	w.survey()
	if got := w.findings[readiness.Reachable]; got.Verdict != readiness.Unanswered {
		t.Errorf("while the page has no result, the finding is %s: %s", got.Verdict, got.Detail)
	}
	if w.runUntil(time.Minute, func() bool { return w.health() == "critical" || w.moves != nil }) >= time.Minute {
		t.Errorf("the hanging page is not noticed: %s", w.health())
	}
}
