package shell_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"systole/crm/api"
	"systole/crm/cli"
	"systole/crm/cli/cmdtree"
	"systole/crm/config/cib"
	"systole/crm/service/alerts"
	"systole/crm/service/apiserver"
	"systole/crm/service/cluster"
	"systole/crm/service/secret"
)

// alerting is a cluster that keeps its configuration and secrets, and sends no alerts.
type alerting struct {
	apiserver.Backend
	now *cib.CIB

	notified []string // of servers
}

func (a *alerting) CIB(context.Context, bool) (api.CIBReply, error) {
	return api.CIBReply{XML: a.now.String(), Version: a.now.Version().String()}, nil
}

func (a *alerting) Propose(_ context.Context, p api.Proposal) (api.ProposeReply, error) {
	for _, o := range p.Operations {
		data, err := cib.Parse([]byte(o.XML))
		if err != nil {
			return api.ProposeReply{}, err
		}
		if a.now, err = a.now.Apply([]cib.Op{{Kind: cib.OpKind(o.Op), Section: o.Section, XPath: o.XPath, Data: data}}, nil, cib.Stamp{}); err != nil {
			return api.ProposeReply{}, err
		}
	}
	return api.ProposeReply{Version: a.now.Version().String()}, nil
}

func (a *alerting) deliver(_ context.Context, c alerts.Call) error {
	if c.Alert == "chat" {
		return errors.New("the server answers 404 Not Found")
	}
	return nil
}

// serve gives a function that runs crm with this cluster.
func (a *alerting) serve(t *testing.T) func(input string, args ...string) (status int, output string) {
	t.Helper()
	vault, _, err := secret.Open(t.TempDir(), [][]byte{make([]byte, 32)})
	if err != nil {
		t.Fatal(err)
	}
	secrets := secret.NewServer(secret.ServerOptions{Vault: vault, Node: "a", Log: slog.New(slog.DiscardHandler), Members: func() []cluster.Member { return nil }})
	mux := http.NewServeMux()
	mux.Handle(secret.AdminPrefix, secrets.AdminHandler())
	mux.Handle(alerts.AdminPrefix, alerts.Trial{Node: "a", Cluster: "c", CIB: func() *cib.CIB { return a.now }, Deliver: a.deliver}.Handler())
	mux.Handle(alerts.ServersPath, alerts.Servers{Node: "a", Notify: func(e alerts.Event) { a.notified = append(a.notified, e.Resource+": "+e.Text()) }}.Handler())
	socket := filepath.Join(t.TempDir(), "s")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: apiserver.Handler{Backend: a, Access: apiserver.Access{UID: os.Getuid()}, Cluster: mux}.Routes(), ConnContext: apiserver.ConnContext}
	go server.Serve(l)
	t.Cleanup(func() { server.Close() })
	home := t.TempDir()
	return func(input string, args ...string) (int, string) {
		var out bytes.Buffer
		io := cli.IO{In: strings.NewReader(input), Out: &out, Err: &out, Name: "crm", Env: func(name string) string {
			return map[string]string{"SYSTOLE_SOCKET": socket, "HOME": home, "PATH": os.Getenv("PATH")}[name]
		}}
		return cmdtree.Run(t.Context(), &io, args), out.String()
	}
}

func newAlerting(t *testing.T) *alerting {
	c, err := cib.ParseCIB([]byte(`<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/><nodes><node id="1" uname="a"/></nodes><resources/><constraints/></configuration><status/></cib>`))
	if err != nil {
		t.Fatal(err)
	}
	return &alerting{now: c}
}

func TestLvsTell(t *testing.T) {
	a := newAlerting(t)
	crm := a.serve(t)
	const down, up = `{"time":"2026-01-02T03:04:05Z","service":"tcp 192.0.2.10:80","server":"10.0.0.11:80","up":false,"reason":"connection refused"}`, `{"time":"2026-01-02T03:04:06Z","service":"tcp 192.0.2.10:80","up":true}`
	if status, out := crm(down+"\n"+up+"\n", "lvs", "tell", "director"); status != 0 || out != "" {
		t.Errorf("status %d: %s", status, out)
	}
	want := []string{"director: Real server 10.0.0.11:80 of tcp 192.0.2.10:80 has failed: connection refused", "director: Service tcp 192.0.2.10:80 has regained quorum"}
	if !slices.Equal(a.notified, want) {
		t.Errorf("told %q, want %q", a.notified, want)
	}
	for _, wrong := range []string{"web-1 is down", "{}", down + "{"} {
		if status, out := crm(wrong, "lvs", "tell", "director"); status != 65 || !strings.Contains(out, "crm help lvs tell") {
			t.Errorf("%q: status %d: %s", wrong, status, out)
		}
	}
}

func TestAlertTest(t *testing.T) {
	a := newAlerting(t)
	crm := a.serve(t)
	for _, s := range []struct {
		command string
		status  int
		output  string
	}{
		{"alert test", 105, "no alerts are configured"},
		{"configure alert people mail to root@example.org", 0, ""},
		{"alert test", 0, "people to people-recipient-1: delivered by a\n"},
		{"alert test nobody", 105, `there is no alert "nobody"`},
		{"configure alert chat webhook to https://chat.example.org/x", 0, ""},
		{"alert test", 1, "people to people-recipient-1: delivered by a\nchat to chat-recipient-1: not delivered by a: the server answers 404 Not Found\n"},
		{"alert test people", 0, "people to people-recipient-1: delivered by a\n"},
		{"configure alert gone /no/such/program", 78, "gone: /no/such/program does not exist on this node"},
		{"configure alert people2 mail to nobody", 78, `people2: "nobody" is not a valid mail address`},
	} {
		if status, out := crm("", strings.Fields(s.command)...); status != s.status || !strings.Contains(out, s.output) {
			t.Errorf("crm %s: status %d, want %d, and %q\n%s", s.command, status, s.status, s.output, out)
		}
	}
}
