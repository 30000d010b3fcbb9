package visitor

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/agents/internal/silence"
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
		if got := fmt.Sprintf("%s %v %v", page.Body, err, s.Flaw(page, time.Now())); !strings.Contains(got, want) {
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
		{"example.com", 90, 70, "<nil>"}, {"example.com", 90, 80, "expires on 2026-04-01"}, {"example.com", 90, 91, "expired on"},
		{"example.com", 6, 3, "<nil>"}, {"example.org", 90, 1, "not valid for example.com"},
	} {
		page := Page{Certificate: &x509.Certificate{DNSNames: []string{c.name}, NotBefore: issued, NotAfter: issued.AddDate(0, 0, c.days)}}
		if got := site(t, "https://example.com", "").Flaw(page, issued.AddDate(0, 0, c.age)); !strings.Contains(fmt.Sprint(got), c.want) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestOnlyAQuickFailureIsTriedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for takes, want := range map[time.Duration]int{time.Millisecond: 2, 12 * time.Second: 1} {
			requests := 0
			err := Check(t.Context(), silence.Server{}, func(context.Context) error {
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
