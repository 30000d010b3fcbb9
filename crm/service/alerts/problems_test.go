package alerts

import (
	"context"
	"errors"
	"io"
	"mime/quotedprintable"
	"net/mail"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api/problem"
	"systole/crm/view/incident"
)

var (
	down = problem.Problem{Kind: problem.Down, Subject: "www", Severity: problem.Critical, Handling: problem.NeedsPerson,
		Summary: "www runs nowhere", Cause: "Its start failed.", Remedy: "Fix it.", Since: time.Unix(1000, 0)}
	offline = problem.Problem{Kind: problem.NodeOffline, Subject: "b", Severity: problem.Warning, Handling: problem.NeedsPerson, Summary: "Node b is offline"}
)

func over(p problem.Problem) problem.Problem {
	p.Until = p.Since.Add(time.Minute)
	return p
}

// situation is that of a DC that finds and has announced the open problems, and announces changed just now.
func situation(open []problem.Problem, changed ...problem.Problem) Situation {
	all := func() []problem.Problem { return open }
	return Situation{At: time.Now(), Announced: open, Found: open, Changed: changed, DC: "a", Shown: all,
		Responsible: func(problem.Problem) bool { return true }}
}

func TestSubjectIsTheWorst(t *testing.T) {
	started, failed := Event{Kind: Resource, Task: "start", Resource: "cache", Node: "a", Desc: "ok"}, Event{Kind: Resource, Task: "start", Resource: "db", Node: "a", Desc: "error", RC: 1}
	of := func(p problem.Problem, open ...problem.Problem) Event {
		return Event{Kind: Problem, Incidents: incident.Group([]problem.Problem{p}), Unresolved: incident.Group(open)}
	}
	for _, c := range []struct {
		events        []Event
		subject, body string
	}{
		{[]Event{started, of(offline), of(down), failed}, "www runs nowhere (and 3 more)", "\n  Its start failed.\r\n  Fix it.\r\n"},
		{[]Event{started, of(over(down)), failed}, "start of db on a: error (and 2 more)", "Resolved after 1 min 0 s: www runs nowhere"},
		{[]Event{of(down), of(over(down), offline)}, "Resolved after 1 min 0 s: www runs nowhere. Still open: " + offline.Summary, "Also unresolved: Node b is offline"},
		{[]Event{started}, "start of cache on a: ok", "start of cache on a: ok"},
	} {
		somebody := &mail.Address{Address: "a@example.org"}
		m, err := mail.ReadMessage(strings.NewReader(string(composeMail(Call{Event: c.events[0], Later: c.events[1:], Cluster: "shop"}, somebody, somebody))))
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(quotedprintable.NewReader(m.Body))
		if got := m.Header.Get("Subject"); got != "[shop] "+c.subject || !strings.Contains(string(body), c.body) {
			t.Errorf("subject %q, want %q; body without %q:\n%s", got, c.subject, c.body, body)
		}
	}
}

const (
	onlyProblems = `<select><select_attributes><attribute id="x" name="#problems"/></select_attributes></select>`
	people       = `<alerts><alert id="m" path="mail">` + onlyProblems + `<recipient id="m1" value="a@b.c"/></alert></alerts>`
)

// Problems that open together are one mail, which any node sends at once, and those who chose problems get nothing else.
func TestOnlyProblems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, dc := &listener{}, flag(true)
		dispatcher := l.begin(t, dc, &strings.Builder{})
		dispatcher.Observe(state0(t, people, state("b", `crmd="online"`, "")))
		dispatcher.Observe(state0(t, people, state("b", `crmd="offline"`, "")))
		synctest.Wait()
		dc.Store(false)
		both := []problem.Problem{down, offline}
		dispatcher.Announce(situation(both, both...))
		time.Sleep(time.Second)
		dispatcher.Announce(situation(both[1:], over(down)))
		synctest.Wait()
		if want := []string{"m1 " + down.Summary, "m1 " + over(down).String()}; !slices.Equal(l.all(), want) {
			t.Errorf("heard %q, want %q", l.all(), want)
		}
	})
}

// Another node's problem covers this one only if its mail has arrived. Otherwise each node could leave the mail to the other.
func TestAnnouncementIsNoProofOfAMail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &listener{}
		dispatcher := l.begin(t, flag(true), &strings.Builder{})
		dispatcher.Observe(state0(t, people, state("a", `crmd="online"`, "")))
		synctest.Wait()
		mine, theirs := down, down
		mine.Services, theirs.Services, theirs.SeenBy = []string{"www"}, []string{"www"}, "b"
		s := situation([]problem.Problem{mine})
		s.Shown = func() []problem.Problem { return []problem.Problem{mine, theirs} }
		dispatcher.Announce(s)
		synctest.Wait()
		if want := []string{"m1 " + down.Summary}; !slices.Equal(l.all(), want) {
			t.Errorf("heard %q, want %q", l.all(), want)
		}
	})
}

// An alert that fails is a problem until it works, and a problem is sent to the server that the configuration names by then.
func TestUndelivered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &listener{}
		dispatcher := l.begin(t, flag(true), &strings.Builder{})
		dispatcher.Deliver = func(ctx context.Context, c Call) error {
			if c.Recipient == "a@b.c" {
				return errors.New("connection refused")
			}
			return l.deliver(ctx, c)
		}
		dispatcher.Observe(state0(t, people, state("a", `crmd="online"`, "")))
		synctest.Wait()
		dispatcher.Announce(situation([]problem.Problem{down}, down))
		time.Sleep(50 * time.Hour)
		if got := dispatcher.Undelivered(); len(got) != 1 || got[0].ID() != "alert:m1@a" || !strings.Contains(got[0].String(), "connection refused") {
			t.Errorf("while the server is down: %v", got)
		}
		dispatcher.Observe(state0(t, strings.Replace(people, "a@b.c", "a@d.e", 1), state("a", `crmd="online"`, "")))
		synctest.Wait()
		dispatcher.Announce(situation([]problem.Problem{down}))
		synctest.Wait()
		if got := dispatcher.Undelivered(); got != nil || len(l.all()) != 1 {
			t.Errorf("after the correction: %v, and heard %q", got, l.all())
		}
	})
}
