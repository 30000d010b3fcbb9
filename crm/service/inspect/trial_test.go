package inspect

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
)

func TestTrials(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	gone := httptest.NewServer(nil)
	gone.Close()
	own := netip.MustParseAddrPort(server.Listener.Addr().String())
	virtual := netip.AddrPortFrom(netip.MustParseAddr("192.0.2.10"), own.Port()) // it is asked on loopback
	want := []TrialResult{
		{Trial{"https:/readyz", virtual, "api", ""}, Passed, ""},
		{Trial{"/readyz", virtual, "api", ""}, Failed, "HTTP status 400"},
		{Trial{"/readyz", virtual, "stopped", ""}, Idle, ""},
		{Trial{"https:/readyz", own, "", ""}, Passed, ""},
		{Trial{"tcp", netip.MustParseAddrPort(gone.Listener.Addr().String()), "", ""}, Closed, "connection refused"},
		{Trial{"tcp expect=hello timeout=50ms", own, "", ""}, Unanswered, "no complete answer within 50ms"},
		{Trial{"https verify ca-file=/nonexistent", virtual, "api", ""}, Failed, "ca-file"},
		{Trial{"later", own, "", ""}, Failed, "unknown kind"},
	}
	var trials []Trial
	for _, w := range want {
		trials = append(trials, w.Trial)
	}
	for i, got := range runTrials(t.Context(), trials, map[string]Unit{"api": {Active: true}, "stopped": {}}) {
		w := want[i]
		if got.Trial != w.Trial || got.Outcome != w.Outcome || !strings.Contains(got.Answer, w.Answer) {
			t.Errorf("got %+v, want %+v", got, w)
		}
	}
}
