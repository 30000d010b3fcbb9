package probe

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"systole/agents/internal/nstest"
	"systole/agents/support/check"
)

func TestSlowIsNotDead(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	nstest.NewWire(t)
	spec := check.Spec{Kind: check.HTTP}
	spec.Timeout = time.Second
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	if err := errors.Join(err, unix.Bind(fd, &unix.SockaddrInet4{Port: 80}), unix.Listen(fd, 0)); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, server string
		slow         bool
	}{
		{"no answer", "192.0.2.1:80", true},
		{"full backlog", "192.0.2.1:80", true},
		{"closed port", "192.0.2.1:81", false},
		{"dead machine", "192.0.2.3:80", false},
	} {
		ask, err := New(check.Check{Target: netip.MustParseAddrPort(c.server), Spec: spec})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		if got := ask(ctx); got.OK || got.Slow != c.slow || got.Silent != (c.name == "dead machine") {
			t.Errorf("%s: %+v", c.name, got)
		}
		cancel()
	}
}

func TestOverloadedIsNotDead(t *testing.T) {
	spec, _ := check.Parse("http")
	for status, slow := range map[int]bool{503: true, 502: true, 500: false, 404: false} {
		answer := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
		server := httptest.NewServer(http.HandlerFunc(answer))
		ask, err := New(check.Check{Target: netip.MustParseAddrPort(server.Listener.Addr().String()), Spec: spec})
		if err != nil {
			t.Fatal(err)
		}
		if got := ask(t.Context()); got.OK || got.Slow != slow {
			t.Errorf("status %d: %+v", status, got)
		}
		server.Close()
	}
}
