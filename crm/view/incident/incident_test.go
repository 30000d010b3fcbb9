package incident

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"systole/crm/api/problem"
	"systole/crm/view/lists"
)

var start = time.Date(2026, 3, 1, 3, 0, 0, 0, time.Local)

func critical(kind problem.Kind, subject, summary string, resources ...string) problem.Problem {
	p := problem.Problem{Kind: kind, Subject: subject, Severity: problem.Critical, Handling: problem.NeedsPerson, Summary: summary, Resources: resources}
	for _, id := range resources {
		service, _, _ := strings.Cut(id, "-")
		p.Services = append(p.Services, service)
	}
	return p
}

func warning(kind problem.Kind, subject, summary string, resources ...string) problem.Problem {
	return edited(critical(kind, subject, summary, resources...), func(p *problem.Problem) { p.Severity = problem.Warning })
}

func edited(p problem.Problem, edit func(*problem.Problem)) problem.Problem {
	edit(&p)
	return p
}

func on(p problem.Problem, nodes ...string) problem.Problem {
	return edited(p, func(p *problem.Problem) { p.Nodes = nodes })
}

func after(d time.Duration, p problem.Problem) problem.Problem {
	return edited(p, func(p *problem.Problem) { p.Since = start.Add(d) })
}

var (
	silent = edited(critical(problem.PairWaits, "a", "db may be down: a is not responding", "db-disk", "db-unit"), func(p *problem.Problem) {
		p.SeenBy, p.Nodes, p.Command = "b", []string{"b", "a"}, "stonith_admin --confirm a"
		p.Cause = `b has lost contact. Make sure that a is off and run "stonith_admin --confirm a", or else run "crm cluster status".`
	})
	takenOver = edited(silent, func(p *problem.Problem) {
		p.Severity, p.Summary, p.Resources, p.Services = problem.Warning, "a is not responding", nil, nil
	})
	starting = edited(critical(problem.Down, "db-disk", "db is being started", "db-disk"), func(p *problem.Problem) { p.Handling = problem.Recovering })
	broken   = edited(critical(problem.Down, "db-unit", "db is down", "db-unit"), func(p *problem.Problem) {
		p.Nodes, p.ActOn, p.Command = []string{"b"}, "b", "crm resource cleanup db-unit"
		p.Cause, p.Remedy = "Its start failed.", `Fix it. "crm resource cleanup db-unit" retries.`
	})
	unfenced = on(critical(problem.Unfenced, "a", "Node a cannot be fenced; db and www wait to fail over", "db-unit", "www-unit"), "a")
	wwwDown  = on(critical(problem.Down, "www-unit", "www is down", "www-unit"), "b")
	offline  = on(warning(problem.NodeOffline, "a", "Node a is offline"), "a")
	address  = on(warning(problem.Machine, "address", "Node b has lost its address"), "b")
	failed   = warning(problem.Failed, "db-unit", "db has failed on a", "db-unit")
	unready  = warning(problem.NotReady, "db-disk", "a is not ready", "db-disk")
	stuck    = warning(problem.NoFailover, "standby", "nothing would fail over", "db-unit", "www-unit")
)

func TestGroup(t *testing.T) {
	for name, c := range map[string]struct {
		problems []problem.Problem
		want     []string
	}{
		"the parts of a service": {[]problem.Problem{unready, starting, broken}, []string{"db is down: down:db-unit down:db-disk not-ready:db-disk"}},
		"one cause of two services": {[]problem.Problem{wwwDown, broken, unfenced},
			[]string{"db, www may be down: Node a cannot be fenced: unfenced:a down:db-unit down:www-unit"}},
		"a shared warning joins no outages": {[]problem.Problem{wwwDown, broken, stuck},
			[]string{"db is down: down:db-unit no-failover:standby", "www is down: down:www-unit"}},
		"the root cause is first": {[]problem.Problem{after(3*time.Second, silent), after(0, address)},
			[]string{"db may be down: a is not responding: machine:address pair-waits:a@b"}},
		"an old fault is not the root": {[]problem.Problem{after(time.Hour, silent), after(0, address)},
			[]string{"db may be down: a is not responding: pair-waits:a@b machine:address"}},
		"a lost node is a cause": {[]problem.Problem{after(0, starting), after(0, offline)}, []string{"db is being started: down:db-disk offline:a"}},
		"unless it came later": {[]problem.Problem{after(0, starting), after(time.Hour, offline)},
			[]string{"db is being started: down:db-disk", "Node a is offline: offline:a"}},
	} {
		var got []string
		for _, in := range Group(c.problems) {
			line := in.Summary + ":"
			for _, p := range in.Causes {
				line += " " + p.ID()
			}
			got = append(got, line)
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestOldWarningDoesNotAgeAnIncident(t *testing.T) {
	degraded := after(-time.Second, warning(problem.Degraded, "db-disk", "db is degraded", "db-disk"))
	outdated := after(-time.Hour, warning(problem.Outdated, "db", "db needs an update", "db-unit"))
	all := Group([]problem.Problem{after(0, offline), degraded, outdated})
	if len(all) != 1 || all[0].Kind != problem.NodeOffline || !all[0].Since.Equal(degraded.Since) {
		t.Errorf("want one incident since %v, got %+v", degraded.Since, all)
	}
}

func TestText(t *testing.T) {
	in := Group([]problem.Problem{silent, broken, failed})[0]
	want := `CRITICAL: db may be down: a is not
responding
  b has lost contact. Make sure that a is
  off and run the command below, or else run
  "crm cluster status".
  On b:
      stonith_admin --confirm a
  Also: db is down.
    Its start failed.
    Fix it. The command below retries.
    On b:
        crm resource cleanup db-unit
  Also: db has failed on a.
`
	if diff := cmp.Diff(want, Layout{Width: 44, Brief: true}.Text(in)); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	for width := range 80 {
		if got := (Layout{Width: width}).Text(in); !strings.Contains(got, "\n      stonith_admin --confirm a\n") {
			t.Errorf("at width %d the command is broken:\n%s", width, got)
		}
	}
}

func TestLesserCausesHaveNoFiller(t *testing.T) {
	rejoining := edited(offline, func(p *problem.Problem) { p.Nodes, p.Handling = []string{"b"}, problem.Recovering })
	text := Layout{}.Text(Group([]problem.Problem{broken, starting, rejoining})[0])
	if strings.Contains(text, starting.Summary) || !strings.HasSuffix(text, "  Also: Node a is offline.\n") {
		t.Errorf("got:\n%s", text)
	}
}

func TestFit(t *testing.T) {
	for text, want := range map[string]string{
		"  * ip\tStarted\n\n":                            "  * ip\tStarted\n\n",
		"  * ip\t(IPaddr2):\t Started a\n":               "  * ip (IPaddr2): Started a\n",
		"  * the start of ip has failed on a\n":          "  * the start of ip has\n    failed on a\n",
		"db    a  manual, after \"crm do it now\" too\n": "db    a\n  manual, after\n  \"crm do it now\" too\n",
	} {
		if got := (Layout{Width: 30}).Fit(text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := (Layout{}).Fit(text); got != text {
			t.Errorf("a pipe gets %q, want %q", got, text)
		}
	}
}

func FuzzWrap(f *testing.F) {
	f.Add(`run "crm cluster status" or "a b`, uint8(12))
	f.Fuzz(func(t *testing.T, text string, width uint8) {
		whole, wrapped := Layout{}.Wrap("", text), Layout{Width: int(width)}.Wrap("  ", text)
		if !slices.Equal(strings.Fields(whole), strings.Fields(wrapped)) {
			t.Errorf("%q became %q", whole, wrapped)
		}
	})
}

// phase is what is found for some seconds. A new DC may begin with it.
type phase struct {
	seconds int
	found   []problem.Problem
	newDC   bool
}

func during(seconds int, found ...problem.Problem) phase { return phase{seconds, found, false} }

// mails runs a book, and returns the subjects with the phases in which they are sent.
func mails(phases ...phase) (subjects []string) {
	var book problem.Book
	var history []problem.Problem
	now := start
	for i, ph := range append(phases, during(60)) {
		if ph.newDC {
			book = problem.Book{}
			book.Adopt(history)
		}
		for range 2 * ph.seconds {
			now = now.Add(time.Second / 2)
			changed := book.Step(ph.found, now)
			notices, _ := Update{now, history, changed, book.Open()}.Notices()
			for _, in := range notices {
				subject := in.Summary
				if in.Over() {
					subject = "Resolved: " + subject
				}
				subjects = append(subjects, fmt.Sprintf("%d %s", i, subject))
			}
			history = slices.Concat(lists.Filter(history, func(p problem.Problem) bool { return !has(changed, p) }),
				lists.Filter(changed, func(p problem.Problem) bool { return !p.Over() }))
		}
	}
	return subjects
}

func TestKnownCauseReplacesTheGuess(t *testing.T) {
	closed := edited(critical(problem.Unanswered, "db-ip", "db does not answer", "db-ip"), func(p *problem.Problem) {
		p.Cause, p.Remedy, p.Command = "Port 80 is silent.", `Run "ufw allow 80/tcp".`, "ufw allow 80/tcp"
	})
	for _, row := range []struct {
		other    problem.Problem
		explains bool
	}{
		{broken, true},
		{starting, true},
		{warning(problem.Duplicate, "db-ip", "Another machine answers", "db-ip"), true},
		{critical(problem.Certificate, "db-ip", "Clients reject the certificate", "db-ip"), false},
		{failed, false},
	} {
		in := Group([]problem.Problem{closed, row.other})[0]
		text := Layout{}.Text(in)
		isFirst, guesses := in.Causes[0].ID() == row.other.ID(), strings.Contains(text+in.Command, "ufw")
		if isFirst != row.explains || guesses == row.explains {
			t.Errorf("beside %s:\n%s", row.other.ID(), text)
		}
	}
}

func TestMails(t *testing.T) {
	for name, c := range map[string]struct {
		phases []phase
		want   []string
	}{
		"a confirmation and a slow start": {[]phase{during(90, silent), during(1), during(100, starting, offline), during(60, offline)},
			[]string{"0 " + silent.Summary, "3 Resolved: " + silent.Summary, "4 Resolved: Node a is offline"}},
		"a new DC in between": {[]phase{during(90, broken), {100, []problem.Problem{starting}, true}},
			[]string{"0 db is down", "2 Resolved: db is down"}},
		"another action is needed": {[]phase{during(90, silent), during(5, starting), during(90, broken), during(5, starting)},
			[]string{"0 " + silent.Summary, "2 db is down", "4 Resolved: " + silent.Summary}},
		"the cluster gives up": {[]phase{during(10, edited(broken, func(p *problem.Problem) { p.Handling = problem.Retrying })), during(10, broken)},
			[]string{"0 db is down", "1 db is down", "2 Resolved: db is down"}},
		"a quick failover": {[]phase{during(10, starting, offline), during(60, offline)},
			[]string{"1 Node a is offline", "2 Resolved: Node a is offline"}},
		"a takeover while the peer stays silent": {[]phase{during(10, silent), during(60, takenOver)},
			[]string{"0 " + silent.Summary, "1 Resolved: " + silent.Summary, "2 Resolved: a is not responding"}},
		"a warning ends during the outage": {[]phase{during(10, unready), during(10, broken, unready), during(10, broken)},
			[]string{"0 a is not ready", "1 db is down", "3 Resolved: db is down"}},
		"two warnings of one fault": {[]phase{during(10, failed), during(10, failed, unready), during(10, unready)},
			[]string{"0 db has failed on a", "3 Resolved: a is not ready"}},
		"one warning follows another": {[]phase{during(10, failed), during(10, unready)},
			[]string{"0 db has failed on a", "2 Resolved: a is not ready"}},
		"another node's warning comes and goes": {[]phase{during(10, failed), during(10, failed, edited(unready, func(p *problem.Problem) { p.SeenBy = "a" })), during(10, failed)},
			[]string{"0 db has failed on a", "3 Resolved: db has failed on a"}},
		"an end does not repeat where the services ran": {[]phase{during(10, edited(offline, func(p *problem.Problem) { p.Summary += "; all services run on b" }))},
			[]string{"0 Node a is offline; all services run on b", "1 Resolved: Node a is offline"}},
		"two services": {[]phase{during(10, broken), during(10, broken, wwwDown), during(10, wwwDown)},
			[]string{"0 db is down", "1 www is down", "2 Resolved: db is down", "3 Resolved: www is down"}},
	} {
		if diff := cmp.Diff(c.want, mails(c.phases...)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
