package console

import (
	"bufio"
	"errors"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"systole/crm/api/problem"
	"systole/crm/planning/simulate"
	"systole/crm/service/cluster"
)

func TestSigningInAndOut(t *testing.T) {
	p := open(t)
	for _, who := range []map[string]string{{"name": "alice", "password": "guess"}, {"name": "bob", "password": alicesPassword}, {"name": "../x", "password": ""}, {}} {
		if status, text := p.ask(http.MethodPost, "/session", who, nil); status != http.StatusUnauthorized || !strings.Contains(text, "incorrect name or password") {
			t.Errorf("%v: %d %s", who, status, text)
		}
	}
	if status, _ := p.ask(http.MethodGet, "/picture", nil, nil); status != http.StatusUnauthorized {
		t.Errorf("a stranger sees the cluster: %d", status)
	}
	p.signIn()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, p.url+"/session", strings.NewReader(`{"name": "alice", "password": "`+alicesPassword+`"}`))
	if err != nil {
		t.Fatal(err)
	}
	answer, err := p.browser.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	answer.Body.Close()
	if c := answer.Cookies(); len(c) != 1 || !c[0].Secure || !c[0].HttpOnly || c[0].SameSite != http.SameSiteStrictMode || c[0].Path != "/" || !strings.HasPrefix(c[0].Name, "__Host-") {
		t.Errorf("cookies: %v", c)
	}
	var got Overview
	if status, text := p.ask(http.MethodGet, "/picture", nil, &got); status != http.StatusOK || got.Cluster != "shop" || !got.ReadOnly {
		t.Errorf("alice sees %d %.300s", status, text)
	}
	if status, _ := p.ask(http.MethodDelete, "/session", nil, nil); status != http.StatusOK {
		t.Errorf("sign out: %d", status)
	}
	if status, _ := p.ask(http.MethodGet, "/picture", nil, nil); status != http.StatusUnauthorized {
		t.Errorf("the session goes on after its end: %d", status)
	}
}

// Who sends many guesses at once has no more of them than who sends one after the other.
func TestGuessesAtOnce(t *testing.T) {
	p := open(t)
	answers := make(chan int)
	const guesses = 2 * maxPerAddress
	for range guesses {
		go func() {
			status, _ := p.ask(http.MethodPost, "/session", map[string]string{"name": "alice", "password": "guess"}, nil)
			answers <- status
		}()
	}
	checked := 0
	for range guesses {
		if <-answers == http.StatusUnauthorized {
			checked++
		}
	}
	if checked != maxPerAddress {
		t.Errorf("%d guesses were checked, want %d", checked, maxPerAddress)
	}
}

// A new password, and the end of an account, end what was begun with the old one.
func TestPasswordsEndSessions(t *testing.T) {
	p := open(t)
	p.signIn()
	p.daemon.setHash(cluster.Secret("another"))
	if status, _ := p.ask(http.MethodGet, "/picture", nil, nil); status != http.StatusUnauthorized {
		t.Errorf("the session goes on with a new password: %d", status)
	}
	p.daemon.setHash(alicesHash())
	p.signIn()
	p.daemon.setHash(nil)
	if status, _ := p.ask(http.MethodGet, "/session", nil, nil); status != http.StatusUnauthorized {
		t.Errorf("the session goes on without an account: %d", status)
	}
}

// No answer lets a browser run or load anything but the files of this package, and they have
// nothing that makes markup of texts.
func TestNothingButOurOwnScript(t *testing.T) {
	p := open(t)
	for _, path := range []string{"/", "/assets/app.js", "/nothing", "/picture"} {
		answer, err := p.browser.Get(p.url + path)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		csp := answer.Header.Get("Content-Security-Policy")
		if !strings.Contains(csp, "default-src 'none'") || strings.Contains(csp, "unsafe") || strings.Contains(csp, "*") || answer.Header.Get("X-Content-Type-Options") != "nosniff" {
			t.Errorf("%s: %v", path, answer.Header)
		}
	}
	files, err := assets.ReadDir("assets")
	if err != nil || len(files) < 3 {
		t.Fatal(files, err)
	}
	bad := regexp.MustCompile(`innerHTML|outerHTML|insertAdjacentHTML|document\.write|\beval\b|new Function|srcdoc|https?://(?:[^w]|w[^w])|<script>| style=| on[a-z]+="`)
	for _, f := range files {
		text, err := assets.ReadFile("assets/" + f.Name())
		if err != nil {
			t.Fatal(err)
		}
		if found := bad.Find(text); found != nil {
			t.Errorf("%s has %q", f.Name(), found)
		}
	}
}

// Another site cannot have a browser change anything, nor sign somebody in.
func TestRequestsOfOtherSites(t *testing.T) {
	p := open(t)
	p.signIn()
	for _, method := range []string{http.MethodPost, http.MethodDelete} {
		r, err := http.NewRequestWithContext(t.Context(), method, p.url+"/session", strings.NewReader("{}"))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Sec-Fetch-Site", "cross-site")
		answer, err := p.browser.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != http.StatusForbidden {
			t.Errorf("%s from elsewhere: %d", method, answer.StatusCode)
		}
	}
}

// What happens is seen without asking again.
func TestLive(t *testing.T) {
	p := open(t)
	if status, _ := p.ask(http.MethodGet, "/live", nil, nil); status != http.StatusUnauthorized {
		t.Errorf("a stranger looks on: %d", status)
	}
	p.signIn()
	await := p.listen()
	await("picture", `"headline":"No problems; all `)
	p.daemon.become(pretend(t, site(t), simulate.Change{Kind: simulate.NodeFail, Value: "web-2"}))
	await("picture", `"id":"unfenced:web-2"`)
	await("beat", `"index":1`) // although nothing changes
	p.daemon.change(func() { p.daemon.instead = []problem.Problem{{Kind: problem.Undelivered, Subject: "mail"}} })
	await("picture", `"id":"alert:mail"`) // although nothing was committed
	p.daemon.change(func() { p.daemon.failing = errors.New("it is stopping") })
	await("lost", "it is stopping")
}

// An account without a role gets that as the reason, and not that the daemon does not answer.
func TestAccountWithoutRole(t *testing.T) {
	p := open(t, operator[:2]...)
	p.signIn()
	p.listen()("refused", "alice")
}

// listen opens the live stream. Its result waits for an event that contains a text.
func (p *page) listen() func(name, text string) {
	p.Helper()
	browser := *p.browser
	browser.Timeout = time.Minute
	answer, err := browser.Get(p.url + "/live")
	if err != nil {
		p.Fatal(err)
	}
	p.Cleanup(func() { answer.Body.Close() })
	lines := bufio.NewScanner(answer.Body)
	lines.Buffer(nil, 1<<20)
	return func(name, text string) {
		p.Helper()
		for lines.Scan() {
			if lines.Text() == "event: "+name && lines.Scan() && strings.Contains(lines.Text(), text) {
				return
			}
		}
		p.Fatalf("no event %s with %s: %v", name, text, lines.Err())
	}
}

func TestAttemptsAreBounded(t *testing.T) {
	var a attempts
	now := at
	bob, nobody := "bob", "nobody"
	for a.bucket(bob) == a.bucket("alice") || a.bucket(nobody) == a.bucket("alice") { // some share a place
		bob, nobody = bob+"b", nobody+"y"
	}
	for i := range maxPerAddress {
		if w := a.wait("192.0.2.1", "alice", now); w != 0 {
			t.Fatalf("attempt %d waits %v", i, w)
		}
		a.failed("192.0.2.1", "alice", now)
		now = now.Add(time.Second)
	}
	if w := a.wait("192.0.2.1", bob, now); w != attemptWindow-maxPerAddress*time.Second {
		t.Errorf("after %d failures one waits %v", maxPerAddress, w)
	}
	if w := a.wait("192.0.2.2", "alice", now); w != 0 {
		t.Errorf("another address waits %v", w)
	}
	for range maxPerAccount {
		a.failed("192.0.2.3", "alice", now)
	}
	if a.wait("192.0.2.4", "alice", now) == 0 || a.wait("192.0.2.4", bob, now) != 0 {
		t.Error("one account is guessed at from everywhere, or another suffers")
	}
	for i := range 2 * maxAddresses {
		a.failed(strings.Repeat("x", i%200)+string(rune(i)), nobody, now)
	}
	if a.wait("192.0.2.4", nobody, now) == 0 {
		t.Error("one learns from the bound that an account does not exist")
	}
	if a.wait("192.0.2.4", "alice", now) == 0 || len(a.all) > maxAddresses+accountBuckets+1 {
		t.Errorf("a flood makes the account's bound forgotten, or keeps %d records", len(a.all))
	}
	if a.wait("192.0.2.1", "alice", now.Add(attemptWindow)) != 0 {
		t.Error("one waits for ever")
	}
	for remote, want := range map[string]string{"192.0.2.1:5": "192.0.2.1", "[::ffff:192.0.2.1]:5": "192.0.2.1", "[2001:db8::1]:5": "2001:db8::/64", "[2001:db8::2]:6": "2001:db8::/64"} {
		if got := origin(remote); got != want {
			t.Errorf("%s is counted as %s, want %s", remote, got, want)
		}
	}
}

func TestSessionsEnd(t *testing.T) {
	var s sessions
	first := s.begin("alice", nil, at)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.AddCookie(cookie(first.id, 1))
	if s.lookup(r, at.Add(sessionIdle)) != first || s.lookup(r, at.Add(2*sessionIdle)) != first {
		t.Error("a session that is used ends")
	}
	if s.lookup(r, at.Add(3*sessionIdle+time.Second)) != nil || s.lookup(r, at) != nil {
		t.Error("an idle session goes on")
	}
	old := s.begin("alice", nil, at)
	for range maxSessions {
		s.begin("bob", nil, at.Add(time.Minute))
	}
	if len(s.all) != maxSessions || s.all[old.id] != nil {
		t.Errorf("%d sessions, the oldest among them: %t", len(s.all), s.all[old.id] != nil)
	}
}
