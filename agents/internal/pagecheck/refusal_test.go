package pagecheck

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"testing"

	"systole/agents/internal/ocferr"
	"systole/agents/support/footprint"
	"systole/resources"
)

func TestRushOnARateLimitIsNoOutage(t *testing.T) {
	t.Cleanup(func() { isCrowded = footprint.IsCrowded })
	const ofNginx = "<hr><center>nginx/1.22.1</center>"
	for _, row := range []struct {
		body    string
		crowded bool
		want    resources.Impact
	}{
		{ofNginx, true, resources.ImpactAdvisory}, {ofNginx, false, resources.ImpactOutage}, {"no backend", true, resources.ImpactOutage},
	} {
		isCrowded = func(context.Context, netip.AddrPort) (bool, error) { return row.crowded, nil }
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, row.body, http.StatusServiceUnavailable)
		}))
		u, _ := ParseURL(server.URL)
		if _, err := (Site{URL: u, Address: u.Host}).Front(t.Context()); ocferr.Impact(err) != row.want {
			t.Errorf("%+v: got %v", row, err)
		}
		server.Close()
	}
}
