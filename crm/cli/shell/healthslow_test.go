package shell_test

import (
	"bytes"
	"context"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"systole/crm/cli"
	"systole/crm/cli/cmdtree"
	"systole/crm/control/forecast"
	"systole/crm/service/apiserver"
)

// slowForecast is a daemon that never finishes its forecast, and so has no verdict.
type slowForecast struct{ apiserver.Backend }

func (slowForecast) Failover(ctx context.Context, _ bool) (forecast.Forecast, error) {
	<-ctx.Done()
	return forecast.Forecast{}, ctx.Err()
}

func TestHealthWithoutVerdictIsCritical(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: apiserver.Handler{Backend: slowForecast{}, Access: apiserver.Access{UID: os.Getuid()}}.Routes(), ConnContext: apiserver.ConnContext}
	defer server.Close()
	go server.Serve(l)
	var out bytes.Buffer
	io := cli.IO{In: bytes.NewReader(nil), Out: &out, Err: &out, Name: "crm", Env: func(name string) string { return map[string]string{"SYSTOLE_SOCKET": socket}[name] }}
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	code := cmdtree.Run(ctx, &io, []string{"health"})
	if got := out.String(); code != 2 || !strings.HasPrefix(got, "CRITICAL: systoled does not answer in time") {
		t.Errorf("exit status %d:\n%s", code, got)
	}
}
