package systemd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"systole/agents/internal/hangcheck"
	"systole/agents/internal/ocferr"
)

// examined puts the question of a monitor to a server for one round.
func examined(t *testing.T, check string, at net.Addr) error {
	t.Helper()
	params := map[string]string{"check": check, "check_address": at.String(), "check_timeout": "3s"}
	c, err := parseCheck(params)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	return hangcheck.Server{}.Page(ctx, c.within, c.ask)
}

func TestChecksOverTLS(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	if err := examined(t, "https:/readyz", server.Listener.Addr()); err != nil {
		t.Errorf("https:/readyz: %v", err)
	}
	if err := examined(t, "/readyz", server.Listener.Addr()); !strings.Contains(fmt.Sprint(err), "status 400") {
		t.Errorf("a bare page is asked with plain HTTP, but got %v", err)
	}
}

// The timeout of a check is shorter than the round, but only the round counts.
func TestSlowPagePasses(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		time.Sleep(200 * time.Millisecond)
	}))
	defer server.Close()
	if err := examined(t, "/slow timeout=50ms", server.Listener.Addr()); err != nil {
		t.Error(err)
	}
}

func TestWrongAnswerOnAnOpenConnectionIsNoSilence(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler()) // it keeps connections alive
	defer server.Close()
	err := examined(t, `tcp send="GET / HTTP/1.1\r\nHost: a\r\n\r\n" expect=" 200 "`, server.Listener.Addr())
	if !strings.Contains(fmt.Sprint(err), "404 Not Found") {
		t.Errorf("got %v, want the server's answer", err)
	}
}

func TestLostDatagramIsRepeated(t *testing.T) {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	go func() { // answers only the second query
		packet := make([]byte, 512)
		conn.ReadFrom(packet)
		n, client, err := conn.ReadFrom(packet)
		if query := new(dns.Msg); err == nil && query.Unpack(packet[:n]) == nil {
			reply, _ := new(dns.Msg).SetReply(query).Pack()
			conn.WriteTo(reply, client)
		}
	}()
	if err := examined(t, "dns empty", conn.LocalAddr()); err != nil {
		t.Errorf("after a lost query: %v", err)
	}
	if err := examined(t, "dns empty", conn.LocalAddr()); !errors.Is(err, hangcheck.ErrHung) {
		t.Errorf("a silent server gives %v, want it hung", err)
	}
}

func TestFullDatabaseIsBusy(t *testing.T) {
	for check, refusal := range map[string]string{
		"mysql": "\x07\x00\x00\x00\xff\x10\x04full",
		"pgsql": "E\x00\x00\x00\x12C53300\x00Mfull\x00\x00",
	} {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer listener.Close()
		go func() {
			if conn, err := listener.Accept(); err == nil {
				conn.Write([]byte(refusal))
				conn.Read(make([]byte, 512))
				conn.Close()
			}
		}()
		if err := examined(t, check, listener.Addr()); ocferr.Busy(err) == "" {
			t.Errorf("%s: got %v, want a busy server", check, err)
		}
	}
}
