package client

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"systole/resources/visit"
)

func askAt(t *testing.T, l net.Listener, withHTTP bool) Answer {
	at := netip.MustParseAddrPort(l.Addr().String())
	return Ask(t.Context(), at.Addr(), Question{Port: at.Port(), HTTP: withHTTP})
}

func TestAskWebServers(t *testing.T) {
	plain, secure := httptest.NewServer(http.NotFoundHandler()), httptest.NewTLSServer(http.RedirectHandler("/new", http.StatusFound))
	defer secure.Close()
	if a := askAt(t, plain.Listener, true); a.Status != http.StatusNotFound || a.Certificate != nil {
		t.Errorf("HTTP: %+v", a)
	}
	if a := askAt(t, secure.Listener, true); a.Status != http.StatusFound || a.Certificate == nil || !a.Certificate.SelfSigned {
		t.Errorf("HTTPS: %+v", a)
	}
	plain.Close()
	if a := askAt(t, plain.Listener, true); a.Refusal != "connection refused" {
		t.Errorf("a closed port: %+v", a)
	}
}

func TestOtherServersAreSentNothing(t *testing.T) {
	for greeting, withHTTP := range map[string]bool{"": false, "+": true} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		answer := make(chan Answer)
		go func() { answer <- askAt(t, l, withHTTP) }()
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		io.WriteString(conn, greeting)
		sent, _ := io.ReadAll(conn)
		if a := <-answer; len(sent) > 0 || a.Refusal != "" {
			t.Errorf("after the greeting %q: sent %q, got %+v", greeting, sent, a)
		}
	}
}

func TestRegression(t *testing.T) {
	with := func(name string, c visit.Certificate) Answer {
		c.Names = []string{name}
		return Answer{Certificate: &c}
	}
	shop := with("www.shop.example", visit.Certificate{Trusted: true})
	for i, row := range []struct {
		before, after Answer
		want          string
	}{
		{Answer{}, Answer{Refusal: "no answer"}, "cannot be reached"},
		{Answer{Refusal: "no answer"}, Answer{Refusal: "no answer"}, ""},
		{Answer{Status: 200}, Answer{Status: 404}, "404 instead of 200"},
		{Answer{Status: 200}, Answer{}, "does not answer HTTP"},
		{Answer{Status: 401}, Answer{Status: 502}, "502 instead of 401"},
		{Answer{Status: 404}, Answer{Status: 200}, ""},
		{shop, Answer{}, "no longer offers TLS"},
		{shop, with("*.shop.example", visit.Certificate{Trusted: true, Key: "other"}), ""},
		{shop, with("www.shop.example", visit.Certificate{Expired: true}), "expired"},
		{shop, with("www.shop.example", visit.Certificate{}), "not trusted"},
		{shop, with("blog.example", visit.Certificate{Trusted: true}), "not for www.shop.example"},
		{with("shop", visit.Certificate{SelfSigned: true}), with("shop", visit.Certificate{SelfSigned: true, Key: "other"}), "self-signed"},
		{with("a.example", visit.Certificate{SelfSigned: true}), with("b.example", visit.Certificate{SelfSigned: true, Key: "other"}), ""},
	} {
		if got := row.after.Regression(row.before, "a"); !strings.Contains(got, row.want) || (got == "") != (row.want == "") {
			t.Errorf("row %d: got %q, want %q", i, got, row.want)
		}
	}
}
