package drillrunner

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"systole/crm/api"
	"systole/crm/control/drill"
)

func plansEverything[Request any](context.Context, Request) (drill.Plan, error) {
	return drill.Plan{Rounds: []drill.Round{{Node: "a"}}}, nil
}

func TestOlderDaemonDoesNotDrillEverythingInstead(t *testing.T) {
	type released struct {
		Fence  bool
		Agreed struct {
			Rounds []drill.Round
			Notes  []string
		}
	}
	for name, handler := range map[string]http.Handler{
		"rejects the name": api.Endpoint(api.MaxBody, plansEverything[released]),
		"ignores the name": api.Endpoint(api.MaxBody, plansEverything[Request]),
	} {
		daemon := httptest.NewServer(handler)
		t.Cleanup(daemon.Close)
		client := api.NewClientDialer(name, func(context.Context) (net.Conn, error) {
			return net.Dial("tcp", daemon.Listener.Addr().String())
		})
		_, err := Plan(t.Context(), client, Request{Service: "mail"})
		if err == nil || !strings.Contains(err.Error(), "too old") {
			t.Errorf("%s: got %v, want a refusal", name, err)
		}
		if _, err := Plan(t.Context(), client, Request{}); err != nil {
			t.Errorf("%s: without a name: %v", name, err)
		}
	}
}
