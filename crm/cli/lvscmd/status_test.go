package lvscmd

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/crm/cli"
	"systole/crm/cli/shell"
	"systole/crm/service/apiserver"
	"systole/crm/service/lvs/directorstate"
)

// balanced is a cluster with directors; this node's own are asked by their sockets.
type balanced struct {
	apiserver.Backend
	dir string
}

func (b balanced) Directors(ctx context.Context) ([]directorstate.Node, error) {
	here := directorstate.QueryLocal(ctx, b.dir)
	here.Node = "a"
	return []directorstate.Node{here,
		{Node: "b", Directors: []control.Status{{Resource: "lvs", Role: control.Standby}}},
		{Node: "gone", Error: "it does not answer"},
	}, nil
}

// listen serves HTTP, or a director's process, on a socket until the test ends.
func listen(t *testing.T, socket string) net.Listener {
	t.Helper()
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func TestLVSStatus(t *testing.T) {
	dir := t.TempDir()
	l := listen(t, control.Socket(dir, "lvs"))
	go control.Serve(l, func(control.Request) control.Answer {
		return control.Answer{Status: &control.Status{Resource: "lvs", Role: control.Active, Services: []director.Virtual{{Service: "tcp 192.0.2.10:80", Scheduler: "rr", Servers: []director.Server{
			{Server: "10.0.0.11:80", Forward: "dr", State: director.StateDown, Reason: "says \x1b[2J\nlvs: active"}}}}}}
	})
	new := filepath.Join(dir, "new")
	server := &http.Server{Handler: apiserver.Handler{Backend: balanced{dir: dir}, Access: apiserver.Access{UID: os.Getuid()}}.Routes(), ConnContext: apiserver.ConnContext}
	go server.Serve(listen(t, new))
	crm := func(env map[string]string, args ...string) (out, errs bytes.Buffer, code int) {
		io := cli.IO{In: bytes.NewReader(nil), Out: &out, Err: &errs, Name: "crm", Env: func(name string) string { return env[name] }}
		code = shell.Run(t.Context(), shell.Tree(shell.Levels{LVS: Commands()}), &io, args)
		return out, errs, code
	}
	const own = "lvs: active, process 0, started "
	for _, tt := range []struct {
		what, socket, args string
		out, errs          []string
		others             bool
	}{
		{"all", new, "", []string{own, "10.0.0.11:80 dr: down, weight 0 of 0, 0 connections, not in the table: says ?[2J?lvs: active\n", "\non b:\nlvs: standby, "}, []string{"cannot list the directors on gone: it does not answer"}, true},
		{"one", new, "lvs", []string{own}, nil, false},
		{"no daemon", filepath.Join(dir, "none"), "", []string{own}, []string{"only the directors on this node were queried: cannot reach systoled"}, false},
	} {
		env := map[string]string{"SYSTOLE_SOCKET": tt.socket, "HA_RSCTMP": dir}
		args := append([]string{"lvs", "status"}, strings.Fields(tt.args)...)
		out, errs, code := crm(env, args...)
		for _, want := range tt.out {
			if !strings.Contains(out.String(), want) {
				t.Errorf("%s: %q is not in\n%s", tt.what, want, out.String())
			}
		}
		for _, want := range tt.errs {
			if !strings.Contains(errs.String(), want) {
				t.Errorf("%s: %q is not in\n%s", tt.what, want, errs.String())
			}
		}
		if code != 0 || !strings.HasPrefix(out.String(), own) || tt.errs == nil && errs.Len() > 0 {
			t.Errorf("%s: status %d\n%s%s", tt.what, code, out.String(), errs.String())
		}
		out, _, _ = crm(env, append(args, "-o", "json")...)
		var all []struct{ Resource, Role, Node string }
		if err := json.Unmarshal(out.Bytes(), &all); err != nil || all[0].Resource != "lvs" || all[0].Role != "active" || (len(all) > 1) != tt.others {
			t.Errorf("%s: %v\n%s", tt.what, err, out.String())
		}
	}

	// A process that has died without a word is a failure on its own node.
	if err := os.WriteFile(control.Socket(dir, "dead"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	out, errs, code := crm(map[string]string{"SYSTOLE_SOCKET": new, "HA_RSCTMP": dir}, "lvs", "status")
	if code != 7 || !strings.Contains(out.String(), own) || !strings.Contains(errs.String(), "director dead on a is not responding: the director's process is not running") {
		t.Errorf("status %d\n%s%s", code, out.String(), errs.String())
	}
}
