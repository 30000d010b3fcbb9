package client

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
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
