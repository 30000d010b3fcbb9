package node

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/cli"
	"systole/crm/cli/cmdtree"
	"systole/crm/cli/tools"
	"systole/crm/service/apiserver"
)

// execute runs a command line of the real programs as root on the node, in virtual time. It returns the exit status and the output.
func (n *testNode) execute(line string) (status int, output string) {
	t := n.c.t
	words := strings.Fields(strings.ReplaceAll(line, "'", ""))
	program := map[string]cli.Program{"crm": cmdtree.Run, "stonith_admin": tools.StonithAdmin}[words[0]]
	if program == nil {
		return 127, "command not found"
	}
	routes := apiserver.Handler{Backend: n.backend(), Log: slog.New(slog.DiscardHandler), Cluster: http.NotFoundHandler()}.Routes()
	server := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		routes.ServeHTTP(w, r.WithContext(api.WithPeer(r.Context(), api.Peer{User: "root"})))
	}))
	defer server.Close()
	inMemory := server.Client().Transport.(*http.Transport)
	dial := func(ctx context.Context) (net.Conn, error) { return inMemory.DialContext(ctx, "tcp", "example.com:80") }
	ctx, cancel := context.WithTimeout(api.WithDialer(t.Context(), dial), time.Minute)
	defer cancel()

	// The path of the socket keeps a request that has lost its dialer away from a real daemon.
	home := t.TempDir()
	env := map[string]string{api.SocketEnv: "/dev/null/api.sock", "HOME": home, "CIB_shadow_dir": home}
	var text strings.Builder
	stdio := &cli.IO{In: strings.NewReader(""), Out: &text, Err: &text, Name: words[0], Env: func(name string) string { return env[name] }}
	return program(ctx, stdio, words[1:]), text.String()
}
