package pagecheck

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"systole/agents/internal/hangcheck"
	"systole/agents/internal/ocferr"
	"systole/resources"
)

func site(t *testing.T, url, address string) Site {
	u, err := ParseURL(url)
	if err != nil {
		t.Fatal(err)
	}
	return Site{URL: u, Address: address}
}

func TestRedirects(t *testing.T) {
	trust(t, issue(t, "root", nil))
	secure := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "secure") }))
	defer secure.Close()
	for to, want := range map[string]string{
		strings.Replace(secure.URL, "127.0.0.1", "example.com", 1): "secure <nil> clients may reject",
		"http://other.invalid/": "redirects to other.invalid",
		"/":                     "too many times",
	} {
		plain := httptest.NewServer(http.RedirectHandler(to, http.StatusMovedPermanently))
		t.Cleanup(plain.Close)
		s := site(t, "http://example.com", plain.Listener.Addr().String())
		page, err := s.Front(t.Context())
		if got := fmt.Sprintf("%s %v %v", page.Body, err, s.Warning(page, time.Now())); !strings.Contains(got, want) {
			t.Errorf("a redirect to %s: got %q, want %q", to, got, want)
		}
	}
}

func TestSourceIsNoPage(t *testing.T) {
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "<?php require 'wp-load.php';") }))
	defer web.Close()
	if _, err := site(t, "http://example.com", web.Listener.Addr().String()).Front(t.Context()); !strings.Contains(fmt.Sprint(err), "source text") {
		t.Errorf("got %v", err)
	}
}

func TestHTTPSIsNotSentToPort80(t *testing.T) {
	for address, want := range map[string]string{"[::1]:80": "[::1]:443", "127.0.0.1:8443": "127.0.0.1:8443"} {
		s := site(t, "https://example.com", address)
		if got := s.addressFor(s.URL); got != want {
			t.Errorf("%s: got %s, want %s", address, got, want)
		}
	}
}

func TestCertificate(t *testing.T) {
	t.Setenv("SSL_CERT_FILE", "/dev/null")
	issued := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		name      string
		days, age int
		want      string
	}{
		{"example.com", 90, 70, "<nil>"}, {"example.com", 90, 91, "<nil>"}, {"example.org", 90, 1, "not valid for example.com"},
	} {
		page := Page{Certificate: &x509.Certificate{DNSNames: []string{c.name}, NotBefore: issued, NotAfter: issued.AddDate(0, 0, c.days)}}
		if got := site(t, "https://example.com", "").Warning(page, issued.AddDate(0, 0, c.age)); !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestOnlyAQuickFailureIsTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for takes, want := range map[time.Duration]int{time.Millisecond: 2, 12 * time.Second: 1} {
			requests := 0
			err := Check(t.Context(), hangcheck.Server{}, func(context.Context) error {
				requests++
				time.Sleep(takes)
				return errors.New("wrong page")
			})
			if err == nil || requests != want {
				t.Errorf("a page that takes %v: %d requests (%v), want %d", takes, requests, err, want)
			}
		}
	})
}

func FuzzBreaksOff(f *testing.F) {
	const head = "<!DOCTYPE html>\n<html lang=en><head><meta charset=utf-8><title>Blog</title><style>a>b{}</style>"
	type verdicts struct{ wordpress, other bool }
	for rest, want := range map[string]verdicts{
		"":                                  {true, true},
		"<p>a<br />\n<b>Fatal error</b>: b": {true, true},
		"<script>draw('<p>')</script>":      {true, false},
		"</head><body><div><div>a</div>":    {true, false},
		"Hello":                             {},
		"<img src=a>":                       {},
		"<div>a</div><!-- <div> --><script>'<div>'</script>": {},
		"<div>a</BODY><!-- cached -->":                       {},
		"<meta http-equiv=refresh content='0;url=/a'>":       {},
		"<div>" + strings.Repeat("a", maxPage):               {},
	} {
		page := Page{Status: http.StatusOK, Body: []byte(head + rest)}
		if got := (verdicts{page.isTruncated(true), Site{}.checkFront(page) != nil}); got != want {
			f.Errorf("%.60q: got %+v, want %+v", rest, got, want)
		}
	}
	f.Add(head)
	f.Fuzz(func(t *testing.T, text string) {
		page := Page{Status: http.StatusOK, Body: []byte(text)}
		if page.isTruncated(true) && strings.Contains(text, "</html>") {
			t.Error("a whole page breaks off")
		}
	})
}

func TestOnlyAccidentsAreOutages(t *testing.T) {
	const outage, warning = resources.ImpactOutage, resources.ImpactAdvisory
	update := func(age time.Duration) string {
		return fmt.Sprintf("<?php $upgrading = %d; ?>", time.Now().Add(-age).Unix())
	}
	for _, c := range []struct {
		status      int
		retryAfter  string
		neverServed bool
		maintenance string // the text of WordPress's file
		want        resources.Impact
		words       string
	}{
		{status: 500, want: outage},
		{status: 502, retryAfter: "60", want: outage},
		{status: 503, want: outage},
		{status: 504, want: outage},
		{status: 403, want: warning, words: "now has status 403"},
		{status: 404, want: warning, words: "now has status 404"},
		{status: 410, want: warning, words: "now has status 410"},
		{status: 429, want: warning, words: "now has status 429"},
		{status: 503, retryAfter: "60", want: warning, words: "now has status 503"},
		{status: 503, retryAfter: "60", neverServed: true, want: warning, words: "page has status 503"},
		{status: 404, neverServed: true, want: outage},
		{status: 503, retryAfter: "600", maintenance: update(time.Minute), words: "<nil>"},
		{status: 503, retryAfter: "600", maintenance: update(6 * time.Minute), want: warning, words: ".maintenance"},
		{status: 503, retryAfter: "600", maintenance: "<?php $upgrading = time();", want: warning, words: ".maintenance"},
	} {
		web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Retry-After", c.retryAfter)
			http.Error(w, "text", c.status)
		}))
		t.Cleanup(web.Close)
		s := site(t, "http://example.com", web.Listener.Addr().String()).WithHistory(hangcheck.Server{Dir: t.TempDir()})
		s.Docroot = t.TempDir()
		for name, text := range map[string]string{"index.php": "<?php", "wp-load.php": "<?php", ".maintenance": c.maintenance} {
			if text == "" {
				continue
			}
			if err := os.WriteFile(s.Docroot+"/"+name, []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if !c.neverServed {
			s.noteServed()
		}
		page, err := s.Front(t.Context())
		if err == nil {
			err = s.Warning(page, time.Now())
		}
		if ocferr.Impact(err) != c.want || !strings.Contains(fmt.Sprint(err), c.words) {
			t.Errorf("%+v: got %v, with the impact %q", c, err, ocferr.Impact(err))
		}
	}
}

func TestRefusals(t *testing.T) {
	var status atomic.Int32
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "text", int(status.Load())) }))
	defer web.Close()
	server := hangcheck.Server{Dir: t.TempDir()}
	s := site(t, "http://example.com", web.Listener.Addr().String()).WithHistory(server)
	expect := func(answer int32, want resources.Impact, files ...string) {
		t.Helper()
		status.Store(answer)
		s.Docroot = t.TempDir()
		for _, name := range files {
			if err := os.WriteFile(s.Docroot+"/"+name, nil, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		page, err := s.Front(t.Context())
		err = ocferr.Warnings(err, s.Warning(page, time.Now()))
		if ocferr.Impact(err) != want || (err == nil) != (want == "") {
			t.Errorf("got %v, want the impact %q", err, want)
		}
		_ = s.ConfirmOutage(server, err) // it must not forget that the page was served
	}
	expect(403, "")
	expect(403, "", "wp-load.php", "index.php")
	expect(403, resources.ImpactOutage, "wp-load.php")
	expect(200, "", "index.php")
	expect(401, "", "index.php")
	expect(403, resources.ImpactAdvisory, "index.php")
	expect(403, resources.ImpactOutage)
	expect(404, resources.ImpactOutage)
	Forget(server)
	expect(403, "", "index.php")
}
