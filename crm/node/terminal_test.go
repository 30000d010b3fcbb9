package node

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/cli"
	"systole/crm/cli/cmdtree"
	"systole/crm/cli/tools"
	"systole/crm/service/apiserver"
)

// terminal runs the real programs against nodes in virtual time. A socket would stop that time, so the programs and
// the socket stay outside the bubble, and the test's goroutine answers their requests.
type terminal struct {
	lines    chan string
	requests chan apiRequest
	results  chan commandResult
}

type apiRequest struct {
	method, url string
	header      http.Header
	body        []byte
	answer      chan *httptest.ResponseRecorder
}

type commandResult struct {
	status int
	output string
}

// newTerminal must be called outside the bubble.
func newTerminal(t *testing.T) *terminal {
	dir, err := os.MkdirTemp("", "t") // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	env := map[string]string{"SYSTOLE_SOCKET": filepath.Join(dir, "s"), "HOME": dir, "CIB_shadow_dir": dir}
	listener, err := net.Listen("unix", env["SYSTOLE_SOCKET"])
	if err != nil {
		t.Fatal(err)
	}
	term := &terminal{make(chan string), make(chan apiRequest), make(chan commandResult)}
	server := &http.Server{Handler: term}
	go server.Serve(listener)
	go func() {
		for line := range term.lines {
			term.results <- execute(t.Context(), line, env)
		}
	}()
	t.Cleanup(func() {
		close(term.lines)
		server.Close()
		os.RemoveAll(dir)
	})
	return term
}

func execute(ctx context.Context, line string, env map[string]string) commandResult {
	words := strings.Fields(strings.ReplaceAll(line, "'", ""))
	program := map[string]cli.Program{"crm": cmdtree.Run, "stonith_admin": tools.StonithAdmin}[words[0]]
	if program == nil {
		return commandResult{127, "command not found"}
	}
	var output bytes.Buffer
	stdio := &cli.IO{In: strings.NewReader(""), Out: &output, Err: &output, Name: words[0], Env: func(name string) string { return env[name] }}
	status := program(ctx, stdio, words[1:])
	return commandResult{status, output.String()}
}

func (term *terminal) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	request := apiRequest{r.Method, r.URL.String(), r.Header, body, make(chan *httptest.ResponseRecorder, 1)}
	select {
	case term.requests <- request:
	case <-r.Context().Done():
		return
	}
	answer := <-request.answer
	maps.Copy(w.Header(), answer.Header())
	w.WriteHeader(answer.Code)
	_, _ = w.Write(answer.Body.Bytes())
}

// run runs a command line as root on a node, and returns its exit status and its output.
func (term *terminal) run(n *testNode, line string) (status int, output string) {
	routes := apiserver.Handler{Backend: n.Node.backend(), Log: slog.New(slog.DiscardHandler), Cluster: http.NotFoundHandler()}.Routes()
	term.lines <- line
	for {
		select {
		case result := <-term.results:
			return result.status, result.output
		case r := <-term.requests:
			ctx, cancel := context.WithTimeout(api.WithPeer(n.c.t.Context(), api.Peer{User: "root"}), 30*time.Second)
			request, answer := httptest.NewRequestWithContext(ctx, r.method, r.url, bytes.NewReader(r.body)), httptest.NewRecorder()
			request.Header = r.header
			routes.ServeHTTP(answer, request)
			cancel()
			r.answer <- answer
			time.Sleep(50 * time.Millisecond) // for a program that polls
			synctest.Wait()
		}
	}
}
