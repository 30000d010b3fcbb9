package client

import (
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strconv"
	"strings"
	"testing"

	"systole/resources/visit"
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
			got := Try(t.Context(), visit.Request{Protocol: visit.HTTPS, Port: at.Port(), Name: "shop.example.org", Path: "/" + status}, at.Addr())
			if got.Works() != (want == "") || !strings.Contains(got.Fault, want) || got.Certificate == nil || strconv.Itoa(got.Status) != status {
				t.Errorf("got %+v", got)
			}
		})
	}
}

func TestAnswerShowsWhoHasTurnedTheClientAway(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/hang-up" {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set(r.URL.Path[1:], "60")
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	t.Cleanup(server.Close)
	at := netip.MustParseAddrPort(server.Listener.Addr().String())
	for path, want := range map[string]visit.Result{
		"/Retry-After": {Status: 503, RetryAfter: true}, "/Set-Cookie": {Status: 503, FromApplication: true}, "/hang-up": {HungUp: true},
	} {
		got := Try(t.Context(), visit.Request{Protocol: visit.HTTP, Port: at.Port(), Path: path}, at.Addr())
		if want.Fault = got.Fault; got != want || got.Fault == "" {
			t.Errorf("%s: got %+v", path, got)
		}
	}
}
