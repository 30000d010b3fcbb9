package client

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"strings"
	"testing"
)

func TestRequestAsksByName(t *testing.T) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TLS.ServerName != "shop.example.org" || !strings.HasPrefix(r.Host, "shop.example.org:") {
			w.WriteHeader(http.StatusMisdirectedRequest)
			return
		}
		status, _ := strconv.Atoi(r.URL.Path[1:])
		w.Header().Set("Location", "https://login.example.net/")
		w.WriteHeader(status)
		w.Write([]byte("<html>shop</html>"))
	}))
	t.Cleanup(server.Close)
	at := netip.MustParseAddrPort(server.Listener.Addr().String())
	for status, want := range map[string]string{"200": "", "401": "", "302": "", "403": "403", "502": "502"} {
		t.Run(status, func(t *testing.T) {
			t.Parallel()
			got := Request{HTTPS, at.Port(), "shop.example.org", "/" + status}.Try(t.Context(), at.Addr())
			if got.Works() != (want == "") || !strings.Contains(got.Fault, want) || got.Certificate == nil {
				t.Errorf("got %+v", got)
			}
		})
	}
}
