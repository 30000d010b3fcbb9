package website

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"systole/resources"
)

func TestABrokenPageIsOnlyAWarning(t *testing.T) {
	var status atomic.Int32
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(status.Load())) }))
	defer web.Close()
	agent := Agent{RunDir: t.TempDir()}
	params := map[string]string{"url": "http://example.com", "address": web.Listener.Addr().String(), "directory": t.TempDir()}
	for _, step := range []struct {
		action resources.Action
		status int32
		want   resources.Code
	}{
		{resources.ActionStop, 200, resources.OK},
		{resources.ActionStart, 500, resources.OK},
		{resources.ActionMonitor, 500, resources.Degraded},
		{resources.ActionMonitor, 401, resources.OK},
		{resources.ActionMonitor, 200, resources.OK},
		{resources.ActionStop, 200, resources.OK},
		{resources.ActionMonitor, 200, resources.NotRunning},
	} {
		status.Store(step.status)
		if got := agent.Execute(t.Context(), resources.Op{Resource: "app", Action: step.action, Interval: time.Second, Params: params}); got.Code != step.want {
			t.Errorf("%+v: got %+v", step, got)
		}
	}
}
