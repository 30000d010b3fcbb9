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

	"systole/crm/cli"
	"systole/crm/cli/cmdtree"
	"systole/crm/control/forecast"
	"systole/crm/problem"
	"systole/crm/service/apiserver"
)

// slowForecast is a daemon that knows of a problem, and never finishes its forecast.
type slowForecast struct{ apiserver.Backend }

func (slowForecast) Problems(context.Context) ([]problem.Problem, error) {
	return []problem.Problem{{Kind: problem.Machine, Severity: problem.Warning, Summary: "Node b has lost its address"}}, nil
}

func (slowForecast) Failover(ctx context.Context, _ bool) (forecast.Forecast, error) {
	<-ctx.Done()
	return forecast.Forecast{}, ctx.Err()
}

func TestHealthWithoutForecast(t *testing.T) {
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
	code := cmdtree.Run(t.Context(), &io, []string{"health"})
	if got := out.String(); code != 1 || !strings.HasPrefix(got, "WARNING: Node b has lost its address\n") || !strings.Contains(got, "no forecast") {
		t.Errorf("exit status %d:\n%s", code, got)
	}
}
