package problem

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

var (
	start    = time.Date(2026, 3, 1, 3, 0, 0, 0, time.UTC)
	down     = Problem{Kind: Down, Subject: "www", Severity: Critical, Handling: NeedsPerson, Summary: "www runs nowhere", Resources: []string{"www"}}
	starting = with(down, Recovering)
	failed   = Problem{Kind: Failed, Subject: "www", Severity: Warning, Handling: NeedsPerson, Summary: "www has failed"}
	moved    = Problem{Kind: Moved, Subject: "www", Severity: Warning, Handling: Deliberate, Summary: "www was moved"}
	unfenced = Problem{Kind: Unfenced, Subject: "a", Severity: Critical, Handling: Retrying, Summary: "a cannot be fenced"}
)

func with(p Problem, h Handling) Problem {
	p.Handling = h
	return p
}

func intermittent(p Problem) Problem {
	p.Intermittent = true
	return p
}

// phase is what is found for some time.
type phase struct {
	lasts time.Duration
	found []Problem
}

func during(d time.Duration, found ...Problem) phase { return phase{d, found} }

// announcements polls twice a second, and returns what the book announces with its time.
func announcements(b *Book, phases ...phase) (all []string) {
	now := start
	for _, ph := range append(phases, during(time.Minute)) {
		for end := now.Add(ph.lasts); now.Before(end); now = now.Add(time.Second / 2) {
			for _, p := range b.Step(ph.found, now) {
				all = append(all, fmt.Sprintf("%v %s: %s", now.Sub(start), p.Handling, p.Headline()))
			}
		}
	}
	return all
}

func TestAnnouncements(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		phases []phase
		want   []string
	}{
		"once when it opens, once with its length": {[]phase{during(62*s, down)},
			[]string{"1s needs-person: www runs nowhere", "1m5s needs-person: Resolved after 1 min 2 s: www runs nowhere"}},
		"a failover is no problem": {[]phase{during(s/2, down), during(20*s, starting), during(s/2, down)}, nil},
		"a recovery that takes long is one": {[]phase{during(40*s, starting)},
			[]string{"30s recovering: www runs nowhere", "43s recovering: Resolved after 40 s: www runs nowhere"}},
		"so is one that never comes to rest": {slices.Repeat([]phase{during(20*s, starting), during(s/2, down)}, 3),
			[]string{"1m0s recovering: www runs nowhere", "1m4.5s recovering: Resolved after 1 min 2 s: www runs nowhere"}},
		"a ban of 30 s may end late": {[]phase{during(35*s, intermittent(with(failed, Recovering)))}, nil},
		"a ban that keeps coming back is one problem": {
			append(slices.Repeat([]phase{during(30*s, intermittent(failed)), during(20 * s)}, 3), during(time.Minute)),
			[]string{"1s needs-person: www has failed", "3m10s needs-person: Resolved after 2 min 10 s: www has failed"}},
		"a cleanup that does not help is no news": {[]phase{during(5*s, down), during(s / 2), during(5*s, starting), during(5*s, down)},
			[]string{"1s needs-person: www runs nowhere", "18.5s needs-person: Resolved after 16 s: www runs nowhere"}},
		"giving up is news, the next round is not": {slices.Repeat([]phase{during(10*s, unfenced), during(10*s, with(unfenced, NeedsPerson))}, 2),
			[]string{"1s retrying: a cannot be fenced", "11s needs-person: a cannot be fenced", "41s needs-person: Resolved after 40 s: a cannot be fenced"}},
		"what has become worse is not resolved": {[]phase{during(5*s, failed), during(5*s, down)},
			[]string{"1s needs-person: www has failed", "6s needs-person: www runs nowhere",
				"10.5s needs-person: Resolved after 10 s: www has failed", "13s needs-person: Resolved after 5 s: www runs nowhere"}},
		"a retry that helps for a moment is no end": {[]phase{during(2*s, with(failed, Retrying)), during(4 * s), during(5*s, with(failed, Retrying))},
			[]string{"1s retrying: www has failed", "21s retrying: Resolved after 11 s: www has failed"}},
		"a retried failure does not outlast its outage": {[]phase{during(5*s, with(failed, Retrying)), during(5*s, down)},
			[]string{"1s retrying: www has failed", "6s needs-person: www runs nowhere",
				"10.5s retrying: Resolved after 10 s: www has failed", "13s needs-person: Resolved after 5 s: www runs nowhere"}},
		"what a maintenance hides is not resolved": {[]phase{during(5*s, down), during(5*s, Problem{Kind: Maintenance, Severity: Warning, Handling: Deliberate}), during(5*s, down)},
			[]string{"1s needs-person: www runs nowhere", "18s needs-person: Resolved after 15 s: www runs nowhere"}},
		"a move is forgotten after an hour": {[]phase{during(59*time.Minute, moved), during(s), during(61*time.Minute, moved)},
			[]string{"1h59m1s deliberate: www was moved", "2h0m2s deliberate: Resolved after 1 h 1 min: www was moved"}},
	} {
		if diff := cmp.Diff(c.want, announcements(&Book{}, c.phases...)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

// A new DC closes what the last one has opened, and the last one does not.
func TestHandOver(t *testing.T) {
	var last, next Book
	last.Step([]Problem{down}, start.Add(-time.Minute))
	next.Adopt(last.Step([]Problem{down}, start.Add(-time.Second)))
	last.Forget(func(Problem) bool { return true })
	if got := announcements(&last); got != nil {
		t.Errorf("the last DC announces %q", got)
	}
	want := []string{"13s needs-person: Resolved after 1 min 10 s: www runs nowhere"}
	if got := announcements(&next, during(10*time.Second, down)); !slices.Equal(got, want) {
		t.Errorf("the next DC announces %q, want %q", got, want)
	}
}

func TestMerge(t *testing.T) {
	since := func(p Problem) Problem { p.Since = start; return p }
	link := func(node string) Problem {
		return Problem{Kind: Link, SeenBy: node, Severity: Warning, Handling: NeedsPerson}
	}
	got := Merge([]Problem{starting, with(unfenced, Recovering)}, []Problem{since(down), since(unfenced), since(failed), link("b"), link("gone")},
		func(node string) bool { return node == "b" })
	givenUp := since(unfenced)
	givenUp.Fix = Fix{Action: Confirm, Target: "a"}
	if diff := cmp.Diff([]Problem{givenUp, since(starting), link("b")}, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestAdviceIsGivenOnce(t *testing.T) {
	waits := Problem{Severity: Critical, Handling: Recovering, Resources: []string{"www"}, Command: "stonith_admin --confirm a", Remedy: "Confirm."}
	other := `Run "stonith_admin --confirm ab".`
	if got := Unquoted([]Problem{waits}, []string{`Run "stonith_admin --confirm a".`, other}); !slices.Equal(got, []string{other}) {
		t.Errorf("the warnings are %q", got)
	}
	if got := waits.Explanation(); got != waits.Remedy {
		t.Errorf("the explanation is %q", got)
	}
}

// A peer that is back must not go on being reported as silent, only because the warning named a broken service for a moment.
func TestWarningThatWasNeverAnnouncedAsAnOutageEnds(t *testing.T) {
	silent := Problem{Kind: PairWaits, Subject: "a", SeenBy: "b", Severity: Warning, Handling: NeedsPerson}
	down := Problem{Kind: Down, Subject: "www", Severity: Critical, Handling: Retrying, Resources: []string{"www"}}
	critical := silent
	critical.Severity, critical.Resources = Critical, down.Resources
	var b Book
	now, ended := time.Unix(1e9, 0), false
	step := func(found ...Problem) {
		now = now.Add(500 * time.Millisecond)
		for _, p := range b.Step(found, now) {
			ended = ended || p.ID() == silent.ID() && p.Over()
		}
	}
	for range 10 {
		step(silent, down)
	}
	step(critical)
	for range 20 {
		step(down)
	}
	if !ended {
		t.Error("the warning is still open 10 s after the peer's return")
	}
}
