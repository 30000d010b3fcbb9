package web

import (
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"testing"

	"systole/agents/internal/nstest"
	"systole/agents/internal/ocferr"
	"systole/resources"
)

func TestUntrustedCertificateIsAWarning(t *testing.T) {
	if !nstest.Isolated(t) {
		return
	}
	nstest.NewWire(t)
	l, err := net.Listen("tcp", "192.0.2.1:443")
	if err != nil {
		t.Fatal(err)
	}
	s := &httptest.Server{Listener: l, Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, _, sent := r.BasicAuth(); sent {
			t.Error("an unverified server got the password")
		}
		if r.URL.Path != "/" {
			http.NotFound(w, r)
		}
	})}}
	s.StartTLS()
	defer s.Close()
	for page, want := range map[string]resources.Code{
		"https://192.0.2.1/": resources.Degraded, "https://me:secret@192.0.2.1/": resources.Degraded, "https://192.0.2.1/missing": resources.ErrGeneric,
	} {
		if res := ocferr.Result(t.Context(), Get(t.Context(), page, regexp.MustCompile(""))); res.Code != want {
			t.Errorf("%s: %+v, want %d", page, res, want)
		}
	}
}
