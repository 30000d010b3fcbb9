package console

import (
	"context"
	"testing"
	"time"

	"systole/integration/namespaces/console/chromium"
)

func TestPageSaysThatItsSessionHasExpired(t *testing.T) {
	if _, err := chromium.Path(); err != nil || testing.Short() {
		t.Skip("needs Chromium, and takes seconds")
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	p := open(t)
	browser, err := chromium.Open(t.Context(), t.TempDir())
	must(err)
	defer browser.Close()
	must(browser.Go(p.url))
	must(browser.Await(ctx, `document.activeElement?.name === "name"`))
	must(browser.Type("alice"))
	must(browser.Press("Tab"))
	must(browser.Type(alicesPassword))
	must(browser.Press("Enter"))
	must(browser.Await(ctx, `document.querySelector(".board")`))
	p.server.sessions.mu.Lock()
	for _, s := range p.server.sessions.all {
		s.since = s.since.Add(-sessionLife)
	}
	p.server.sessions.mu.Unlock()
	must(browser.Await(ctx, `document.querySelector("#sign-in-error").textContent.includes("expired") && !document.querySelector(".board")`))
}
