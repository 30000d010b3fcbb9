package alerts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/mail"
	"net/textproto"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf16"

	"systole/crm/api/problem"
	"systole/crm/config/cib"
	"systole/crm/service/alerts/alerttest"
)

const chat = `<alerts><alert id="w" path="webhook">` + onlyProblems + `<recipient id="w1" value="http://chat"/></alert></alerts>`

// chatRig is a dispatcher with a chat whose answer the test chooses.
type chatRig struct {
	*Dispatcher
	listener
	answer   atomic.Pointer[func(Call) error]
	attempts atomic.Int32
}

func newChatRig(t *testing.T) *chatRig {
	r := &chatRig{}
	r.answerWith(nil)
	r.Dispatcher = r.begin(t, flag(true), &strings.Builder{})
	synctest.Wait()
	r.Deliver = func(ctx context.Context, c Call) error {
		r.attempts.Add(1)
		if err := (*r.answer.Load())(c); err != nil {
			return err
		}
		return r.listener.deliver(ctx, c)
	}
	r.Observe(state0(t, chat, state("a", `crmd="online"`, "")))
	synctest.Wait()
	return r
}

func (r *chatRig) answerWith(err error) { r.answer.Store(new(func(Call) error { return err })) }

// hold passes the same situation for a minute, as the problem monitor would.
func (r *chatRig) hold(s Situation) {
	for range 120 {
		s.At = time.Now()
		r.Announce(s)
		s.Changed = nil
		time.Sleep(time.Second / 2)
	}
}

func (r *chatRig) expect(t *testing.T, problems ...problem.Problem) {
	t.Helper()
	var want []string
	for _, p := range problems {
		want = append(want, "w1 "+OneLine(p.String()))
	}
	if got := r.all(); !slices.Equal(got, want) {
		t.Errorf("heard %q, want %q", got, want)
	}
}

func TestProblemThatEndsUndeliveredIsNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newChatRig(t)
		r.answerWith(errors.New("no route to host"))
		r.hold(situation([]problem.Problem{down, offline}, down, offline))
		r.hold(situation([]problem.Problem{offline}, over(down)))
		r.answerWith(nil)
		r.hold(situation([]problem.Problem{offline}))
		r.expect(t, offline)
	})
}

func TestRefusedProblemHoldsUpNoOther(t *testing.T) {
	for refusal, wantOnce := range map[error]bool{permanentError{errors.New("400")}: true, errors.New("500"): false} {
		synctest.Test(t, func(t *testing.T) {
			r := newChatRig(t)
			r.answer.Store(new(func(c Call) error { return map[string]error{down.ID(): refusal}[c.Problem.ID()] }))
			both := []problem.Problem{down, offline}
			r.hold(situation(both, both...))
			r.expect(t, offline)
			if once := r.attempts.Load() == 2; once != wantOnce {
				t.Errorf("%v: %d attempts", refusal, r.attempts.Load())
			}
			r.answerWith(nil)
			corrected := `<instance_attributes id="i"><nvpair id="n" name="template" value="{}"/></instance_attributes>`
			r.Observe(state0(t, strings.Replace(chat, onlyProblems, onlyProblems+corrected, 1), state("a", `crmd="online"`, "")))
			r.hold(situation(both))
			r.expect(t, offline, down)
		})
	}
}

func TestRefusedMailIsSplit(t *testing.T) {
	second := down
	second.Subject, second.Summary = "db", "db runs nowhere"
	for _, poison := range []problem.Problem{down, second, offline} {
		synctest.Test(t, func(t *testing.T) {
			r := newChatRig(t)
			r.Observe(state0(t, people, state("a", `crmd="online"`, "")))
			synctest.Wait()
			r.answer.Store(new(func(c Call) error {
				somebody := &mail.Address{Address: "a@b.c"}
				if strings.Contains(string(composeMail(c, somebody, somebody)), poison.Summary) {
					return permanentError{errors.New("554")}
				}
				return nil
			}))
			all := []problem.Problem{down, second, offline}
			r.hold(situation(all, all...))
			opened := strings.Join(r.all(), "\n")
			if got := r.attempts.Load(); got != 4 {
				t.Errorf("%d attempts, want one for all and one for each", got)
			}
			r.answerWith(nil)
			for len(all) > 0 {
				r.hold(situation(all[1:], over(all[0])))
				all = all[1:]
			}
			closed := strings.TrimPrefix(strings.Join(r.all(), "\n"), opened)
			for _, p := range []problem.Problem{down, second, offline} {
				want := p.ID() != poison.ID()
				if strings.Contains(opened, p.Summary) != want || strings.Contains(closed, p.Summary) != want {
					t.Errorf("%s is refused; wrong mails about %s: %q", poison.ID(), p.ID(), r.all())
				}
			}
		})
	}
}

func TestEndIsSentOnlyIfSomeVersionHasArrived(t *testing.T) {
	to := Target{ID: "w1", Path: "webhook", kinds: []Kind{Problem}}
	ended := wanted{ended: map[string]time.Time{down.ID(): now}}
	for before, wantEnds := range map[receiptState]int{pending: 0, uncertain: 0, received: 1} {
		for _, tested := range []bool{false, true} {
			l := Ledger{}
			l.setState(to.ledgerKey(), down, before, now)
			l.record(to, []problem.Problem{down}, refused, now)
			l.record(to, []problem.Problem{down}, refused, now)
			if tested {
				l.forgetRefusals(to, now)
			}
			l.reconcile(to, ended, now)
			if due := l.due(to, ended); len(due) != wantEnds || len(l.open()) != wantEnds {
				t.Errorf("%s, then refused (tested: %v): due are %v, and open %v", before, tested, due, l.open())
			}
		}
	}
}

// The recipient may have the opening of a problem whose receipt is lost, so it needs the end.
func TestEndOfAProblemWithoutAReceipt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newChatRig(t)
		adopted := situation([]problem.Problem{down})
		adopted.Found = nil
		r.hold(adopted)
		r.hold(situation(nil, over(down)))
		r.expect(t, over(down))
	})
}

func TestLedgerFile(t *testing.T) {
	file, to := LedgerFile(filepath.Join(t.TempDir(), "alerts")), Target{ID: "w1", Path: "webhook", Recipient: "https://chat/hush"}
	if text, err := file.Load(); text != nil || err != nil {
		t.Fatalf("a missing file gives %q, %v", text, err)
	}
	first, second := NewDispatcher(), NewDispatcher()
	first.Storage, second.Storage = file, file
	first.problems.ledger.record(to, []problem.Problem{down}, received, now)
	first.problems.ledgerChanged()
	finished := make(chan struct{})
	close(finished)
	first.saveLedger(finished)
	second.loadLedger()
	text, _ := file.Load()
	if known := second.problems.ledger.known(to); len(known) != 1 || known[0].String() != down.String() || strings.Contains(string(text), "hush") {
		t.Errorf("read %v from %s", known, text)
	}
}

func TestWhichRefusalsAreFinal(t *testing.T) {
	for status, want := range map[int]attemptOutcome{200: delivered, 400: rejected, 401: badPassword, 403: rejected, 404: rejected, 413: rejected,
		408: failed, 429: failed, 500: failed, 503: failed} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		to := Target{Path: "webhook", Recipient: server.URL, Params: map[string]string{"authorization": "Bearer x"}}
		if got := attemptOnce(t, realDispatcher(), to, true); got.Outcome != want {
			t.Errorf("status %d: %+v, want %s", status, got, want)
		}
		server.Close()
	}
	addr, _ := alerttest.Mails(t, "127.0.0.1:0")
	to := Target{Path: "mail", Recipient: "nobody@example.org", Params: map[string]string{"server": addr}}
	if got := attemptOnce(t, realDispatcher(), to, true); got.Outcome != rejected {
		t.Errorf("SMTP 550: %+v", got)
	}
}

func realDispatcher() *Dispatcher {
	d := NewDispatcher()
	d.Deliver = Deliverer{}.Deliver
	return d
}

func attemptOnce(t *testing.T, d *Dispatcher, to Target, stillDue bool) Attempt {
	a, _ := d.attempt(t.Context(), to, Message{Events: []Event{lost}, Timeout: DefaultTimeout}, func() bool { return stillDue })
	return a
}

func TestOutdatedMessageIsNotWritten(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the request has arrived") }))
	defer server.Close()
	addr, _ := alerttest.Mails(t, "127.0.0.1:0")
	for _, to := range []Target{{Path: "webhook", Recipient: server.URL}, {Path: "mail", Recipient: "a@b.c", Params: map[string]string{"server": addr}}} {
		if got := attemptOnce(t, realDispatcher(), to, false); got.Outcome != outdated {
			t.Errorf("%s: %+v", to.Path, got)
		}
	}
}

// refuseLogins runs a mail server that refuses every login, and counts them.
func refuseLogins(t *testing.T) (addr string, count *atomic.Int32) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	count = new(atomic.Int32)
	serve := func(c *textproto.Conn) {
		defer c.Close()
		for _, reply := range []string{"220 here", "250-here\r\n250 AUTH PLAIN", "535 wrong password"} {
			_ = c.PrintfLine("%s", reply)
			if line, _ := c.ReadLine(); strings.HasPrefix(line, "AUTH") {
				count.Add(1)
			}
		}
	}
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			go serve(textproto.NewConn(c))
		}
	}()
	return l.Addr().String(), count
}

func TestRefusedPasswordIsPaused(t *testing.T) {
	addr, count := refuseLogins(t)
	d := realDispatcher()
	with := func(password string) Target {
		return Target{Path: "mail", Recipient: "a@b.c", Params: map[string]string{"server": addr, "user": "u", "password": password}}
	}
	expect := func(step string, want int32) {
		t.Helper()
		if got := count.Load(); got != want {
			t.Fatalf("%s: %d logins, want %d", step, got, want)
		}
	}
	const recipients = 6
	results := make(chan Attempt)
	for range recipients {
		go func() { results <- attemptOnce(t, d, with("old"), true) }()
	}
	for range recipients {
		if got := <-results; got.Outcome != badPassword || !strings.Contains(got.Error, "535") {
			t.Errorf("got %+v", got)
		}
	}
	expect("several recipients", 1)
	attemptOnce(t, d, with("new"), true)
	expect("another password", 2)
	_ = d.Try(t.Context(), Call{Target: with("old"), Event: lost})
	expect("a test", 3)
	d.logins.account(accountOf(Call{Target: with("old")})).refusedAt = time.Now().Add(-loginPause)
	attemptOnce(t, d, with("old"), true)
	attemptOnce(t, d, with("old"), true)
	expect("after the pause", 4)
}

func TestReloadKeepsTheFailureAndThePause(t *testing.T) {
	addr, count := refuseLogins(t)
	file := LedgerFile(filepath.Join(t.TempDir(), "alerts"))
	with := func(password string) Target {
		return Target{Alert: "m", ID: "m1", Path: "mail", Recipient: "a@b.c", Params: map[string]string{"server": addr, "user": "u", "password": password}}
	}
	finished := make(chan struct{})
	close(finished)
	d := realDispatcher()
	d.Storage = file
	reload := func() {
		d.saveLedger(finished)
		d = realDispatcher()
		d.Storage = file
		d.Known = func() *cib.CIB { return state0(t, "", "") } // the log has not been replayed yet
		d.loadLedger()
	}
	_ = d.Try(t.Context(), Call{Target: with("hush"), Event: lost})
	for range 2 {
		reload()
		if got := d.Undelivered(); len(got) != 1 || !strings.Contains(got[0].Cause, "535") {
			t.Errorf("the problems after a reload are %v", got)
		}
		if got := attemptOnce(t, d, with("hush"), true); got.Outcome != badPassword || !strings.Contains(got.Error, "535") || count.Load() != 1 {
			t.Errorf("after a reload: %+v, and %d logins", got, count.Load())
		}
	}
	if text, _ := file.Load(); strings.Contains(string(text), "hush") {
		t.Errorf("the password is in %s", text)
	}
	attemptOnce(t, d, with("corrected"), true)
	_ = d.Try(t.Context(), Call{Target: with("hush"), Event: lost})
	if count.Load() != 3 {
		t.Errorf("%d logins after a correction and a test, want 3", count.Load())
	}
	d.recordAttempt(t.Context(), with("corrected"), nil)
	reload()
	if got := d.Undelivered(); got != nil {
		t.Errorf("the problems after a delivery and a reload are %v", got)
	}
}

func TestLongTextFitsAChat(t *testing.T) {
	for _, filler := range []string{"x", "ü", "😀"} {
		long := down
		long.Cause = strings.Repeat(filler, 5000)
		c := Call{Target: Target{Params: map[string]string{"template": `{"content": "[{cluster}] {text}"}`}}, Event: problemEvent("a", long, now), Cluster: "shop"}
		body, _ := webhookBody(c)
		var message struct{ Content string }
		err := json.Unmarshal(body, &message)
		text := message.Content
		if n := len(utf16.Encode([]rune(text))); err != nil || n > 2000 || !strings.HasPrefix(text, fmt.Sprint("[shop] ", down.Summary)) || !strings.HasSuffix(text, down.Remedy) {
			t.Errorf("%v: %d units: %s", err, n, text)
		}
	}
}

// Whatever a damaged file or another node holds, the comparison must not panic.
func FuzzLedger(f *testing.F) {
	to := Target{ID: "w1", Path: "webhook", kinds: []Kind{Problem}}
	valid := Ledger{}
	valid.record(to, []problem.Problem{down, over(offline)}, received, now)
	text, _ := json.Marshal(valid)
	f.Add(text)
	f.Add([]byte(`{"x": null, "y": {"z": {"order": 1}}}`))
	f.Fuzz(func(t *testing.T, text []byte) {
		var other Ledger
		if json.Unmarshal(text, &other) != nil {
			return
		}
		l, open := Ledger{}, setOf([]problem.Problem{down})
		l.merge(other)
		if l.merge(other) {
			t.Error("the same receipts were taken twice")
		}
		w := wanted{announced: open, sendable: open}
		l.reconcile(to, w, now)
		l.record(to, l.due(to, w), received, now)
		if due := l.due(to, w); due != nil {
			t.Errorf("still due after their delivery: %v", due)
		}
	})
}
