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
	"systole/crm/cli/tools"
	"systole/crm/service/apiserver"
)

// statusDaemon is a daemon that only has a status.
type statusDaemon struct {
	apiserver.Backend
	status api.Status
}

func (d statusDaemon) Status(context.Context) (api.Status, error) { return d.status, nil }

func TestQuorumtoolOnTheLastMachine(t *testing.T) {
	for _, c := range []struct {
		state, args, says string
		code              int
	}{
		{"waiting", "-e 1", `"stonith_admin --confirm b"`, 1},
		{"alone", "-e1", "already running without its peer", 1},
		{"", "-e 1", `"crm cluster status"`, 1},
		{"alone", "-s", "Expected votes:   2\nHighest expected: 2\nTotal votes:      1\nQuorum:           1\nFlags:            2Node Quorate WaitForAll\n", 0},
	} {
		st := api.Status{Node: "a", Quorum: true, Nodes: []api.NodeStatus{{Name: "a", Voter: true, Online: true}, {Name: "b"}}}
		if c.state != "" {
			st.Pair = &api.PairStatus{Peer: "b", State: c.state}
		}
		if code, out := askDaemon(t, st, tools.CorosyncQuorumtool, c.args); code != c.code || !strings.Contains(out, c.says) {
			t.Errorf("%+v: status %d\n%s", c, code, out)
		}
	}
}

// askDaemon runs a tool against a daemon with this status.
func askDaemon(t *testing.T, st api.Status, tool cli.Program, args string) (code int, output string) {
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	h := apiserver.Handler{Backend: statusDaemon{status: st}, Access: apiserver.Access{UID: os.Getuid()}}
	server := &http.Server{Handler: h.Routes(), ConnContext: apiserver.ConnContext}
	go server.Serve(l)
	defer server.Close()
	var out strings.Builder
	stdio := &cli.IO{Out: &out, Err: &out, Env: func(name string) string { return map[string]string{"SYSTOLE_SOCKET": socket}[name] }}
	code = tool(t.Context(), stdio, strings.Fields(args))
	return code, out.String()
}

func TestCmapKeysOutlastOtherNodes(t *testing.T) {
	const want = "nodelist.node.2.name (str) = m\nnodelist.node.2.nodeid (u32) = 3\ntotem.cluster_name (str) = shop\n"
	m := api.NodeStatus{Name: "m", ID: "3"}
	for _, nodes := range [][]api.NodeStatus{{m}, {{Name: "a", ID: "4"}, m, {Name: "y", ID: "1"}}, {{Name: "a", ID: "1"}, m, {Name: "planned", ID: "planned"}}} {
		if code, out := askDaemon(t, api.Status{Cluster: "shop", Nodes: nodes}, tools.CorosyncCmapctl, "nodelist.node.2. totem.cluster_name"); code != 0 || out != want {
			t.Errorf("%+v: status %d\n%swant\n%s", nodes, code, out, want)
		}
	}
}

func TestDCVersionSaysThatTheClusterIsUp(t *testing.T) {
	const query = "--type crm_config --query --name dc-version --quiet"
	if code, out := askDaemon(t, api.Status{DC: "a"}, tools.CrmAttribute, query); code != 0 || out != "2.1.5\n" {
		t.Errorf("with a DC: status %d\n%s", code, out)
	}
	if code, out := askDaemon(t, api.Status{}, tools.CrmAttribute, query); code != 105 {
		t.Errorf("without a DC: status %d\n%s", code, out)
	}
}

func TestQuorumtoolRepeatsTheAdviceOfTheDaemon(t *testing.T) {
	st := api.Status{Node: "a", Pair: &api.PairStatus{Peer: "b", State: "waiting", Sentence: "b is still running.", Trouble: true}}
	_, out := askDaemon(t, st, tools.CorosyncQuorumtool, "-e 1")
	if !strings.Contains(out, "b is still running") || strings.Contains(out, "--confirm") {
		t.Error(out)
	}
}
