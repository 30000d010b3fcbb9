package tools_test

import (
	"context"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"systole/crm/api"
	"systole/crm/cli"
	"systole/crm/tools"
)

// telling is a daemon that only has a status.
type telling struct {
	api.Backend
	status api.Status
}

func (d telling) Status(context.Context) (api.Status, error) { return d.status, nil }

func TestQuorumtoolOnTheLastMachine(t *testing.T) {
	for _, c := range []struct {
		state, args, says string
		code              int
	}{
		{"waiting", "-e 1", `"stonith_admin --confirm b"`, 1},
		{"alone", "-e1", "alone already", 1},
		{"", "-e 1", `"crm cluster status"`, 1},
		{"alone", "-s", "Expected votes:   2\nHighest expected: 2\nTotal votes:      1\nQuorum:           1\nFlags:            2Node Quorate WaitForAll\n", 0},
	} {
		st := api.Status{Node: "a", Quorum: true, Nodes: []api.NodeStatus{{Name: "a", Voter: true, Online: true}, {Name: "b"}}}
		if c.state != "" {
			st.Pair = &api.PairStatus{Peer: "b", State: c.state}
		}
		socket := filepath.Join(t.TempDir(), "s")
		l, err := net.Listen("unix", socket)
		if err != nil {
			t.Fatal(err)
		}
		h := api.Handler{Backend: telling{status: st}, Access: api.Access{UID: os.Getuid()}}
		server := &http.Server{Handler: h.Routes(), ConnContext: api.ConnContext}
		go server.Serve(l)
		var out strings.Builder
		stdio := &cli.IO{Out: &out, Err: &out, Env: func(name string) string { return map[string]string{"SYSTOLE_SOCKET": socket}[name] }}
		if code := tools.CorosyncQuorumtool(t.Context(), stdio, strings.Fields(c.args)); code != c.code || !strings.Contains(out.String(), c.says) {
			t.Errorf("%+v: status %d\n%s", c, code, &out)
		}
		server.Close()
	}
}
