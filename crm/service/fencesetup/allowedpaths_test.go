package fencesetup

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"systole/conf"
	"systole/crm/config/cib"
	"systole/crm/service/rpc"
	"systole/crm/service/rpc/rpctest"
)

func TestPeersReachOnlyTheSetupsFiles(t *testing.T) {
	s := &Server{CIB: cib.Empty, Log: slog.New(slog.DiscardHandler)}
	peers := rpctest.Handler(func(mux *rpc.Mux) { s.Mount(mux) })
	private := filepath.Join(t.TempDir(), "private.res")
	if err := os.WriteFile(private, []byte("canary"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{private, "/etc/drbd.d/../.." + private, "/etc/modules-load.d/../.." + private + ".conf", ""} {
		for verb, request := range map[string]any{"read": path, "write": rawEdit{Path: path, Before: []byte("canary")}} {
			body, _ := json.Marshal(request)
			answer := httptest.NewRecorder()
			peers.ServeHTTP(answer, httptest.NewRequest(http.MethodPost, rpc.Prefix+"fencing/"+verb, bytes.NewReader(body)))
			if !strings.Contains(answer.Body.String(), "not a file of the fencing setup") {
				t.Errorf("%s %q: got %s, want a refusal", verb, path, answer.Body)
			}
		}
	}
	for _, path := range []string{conf.Path, "/etc/modules-load.d/iTCO_wdt.conf", "/etc/drbd.d/systole-site.res"} {
		if err := s.checkPath(t.Context(), path); err != nil {
			t.Error(err)
		}
	}
}
