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

	"systole/crm/api"
	"systole/crm/cli"
	"systole/crm/cli/cmdtree"
	"systole/crm/service/apiserver"
)

// eventDaemon is a cluster to which something happened.
type eventDaemon struct {
	apiserver.Backend
	asked api.EventQuery
}

var three = time.Date(2026, 3, 9, 3, 0, 0, 0, time.Local)

func (c *eventDaemon) Events(_ context.Context, q api.EventQuery) ([]api.HistoryEvent, error) {
	c.asked = q
	if q.Node != "" || q.Resource != "" && q.Resource != "vip" && (q.Resource != "deleted" || !q.Since.IsZero()) {
		return nil, nil
	}
	return []api.HistoryEvent{{ID: "4.0", Time: three.Add(time.Second), Text: "vip started on b"}, {ID: "5.0", Time: three, Text: "Node a is lost", Warning: true}}, nil
}

func (c *eventDaemon) CIB(context.Context, bool) (api.CIBReply, error) {
	return api.CIBReply{Version: "0.1.0", XML: `<cib epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/><nodes><node id="1" uname="quiet"/></nodes>
<resources><primitive id="idle" class="lsb" type="idle"/></resources><constraints/></configuration><status/></cib>`}, nil
}

func (c *eventDaemon) History(context.Context) ([]api.Change, error) {
	return []api.Change{{Version: "0.7.0", User: "root", Origin: "crm on a"}}, nil
}

func TestHistoryEvents(t *testing.T) {
	cluster := &eventDaemon{}
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: apiserver.Handler{Backend: cluster, Access: apiserver.Access{UID: os.Getuid()}}.Routes(), ConnContext: apiserver.ConnContext}
	defer server.Close()
	go server.Serve(l)
	crm := func(args ...string) (string, int) {
		var out bytes.Buffer
		io := cli.IO{In: bytes.NewReader(nil), Out: &out, Err: &out, Name: "crm", Env: func(name string) string { return map[string]string{"SYSTOLE_SOCKET": socket}[name] }}
		code := cmdtree.Run(t.Context(), &io, args)
		return out.String(), code
	}
	for _, tt := range []struct {
		args string
		code int
		says string
	}{
		{"history", 0, "0.7.0"},
		{"history events", 0, " ! Node a is lost\n2026-03-09 03:00:01.000"},
		{"history events --around 3:00 --resource vip", 0, "vip started on b"},
		{"history events --node quiet --since -1h", 0, "INFO: nothing happened since "},
		{"history events --node quite", 105, `there is no node "quite"; did you mean quiet?`},
		{"history events --resource idle", 0, "nothing happened"},
		{"history events --resource idel -o json", 105, `there is no resource "idel"; did you mean idle?`},
		{"history events --resource deleted --since -1h", 0, "nothing happened"},
		{"history events -o json", 0, `"id": "4.0"`},
		{"history events --around 3:00 --since 2:00", 64, "cannot be combined with --since"},
		{"history events --since 2026-03-02 --until 2026-03-01", 64, "--until is before --since"},
		{"history events --since three", 64, `--since: "three" is not a valid time: use a form such as 3:00`},
		{"history event", 64, "unexpected argument"},
		{"help history events", 0, "--around"},
		{"complete history e", 0, "events"},
		{"hist", 0, "0.7.0"},
	} {
		out, code := crm(strings.Fields(tt.args)...)
		if (code == 0) != (tt.code == 0) || tt.code == 64 && code != 64 || !strings.Contains(out, tt.says) {
			t.Errorf("crm %s: status %d, want %d and %q\n%s", tt.args, code, tt.code, tt.says, out)
		}
	}
	crm("history", "events", "--around", "3:00")
	if q := cluster.asked; q.Until.Sub(q.Since) != 10*time.Minute || q.Since.Format("15:04") != "02:55" || q.Last != 0 {
		t.Errorf("around three asks for %+v", q)
	}
}
