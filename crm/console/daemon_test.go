package console

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"io"
	"iter"
	"log/slog"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/crm/admin/account"
	"systole/crm/api"
	"systole/crm/api/problem"
	"systole/crm/cli/cmdtree"
	"systole/crm/config/cib"
	"systole/crm/service/apiserver"
	"systole/crm/service/cluster"
	"systole/crm/service/lvs/directorstate"
	"systole/crm/service/rpc"
	"systole/crm/service/secret"
)

// daemon is a node that keeps a CIB and carries nothing out.
type daemon struct {
	apiserver.Backend
	mu      sync.Mutex
	cib     *cib.CIB
	earlier *cib.Element // the CIB to roll back to
	index   uint64
	commits chan struct{}
	changes []api.Change // newest first
	doing   api.TransitionStatus
	says    []string          // warnings
	instead []problem.Problem // if set, the problems in place of those that the CIB shows
	events  []api.HistoryEvent
	off     []string       // nodes that somebody has confirmed to be off
	failing error          // the answer to a request for the status
	hash    cluster.Secret // of alice's password, nil when there is no such account
}

func (d *daemon) setHash(hash cluster.Secret) { d.change(func() { d.hash = hash }) }

func (d *daemon) now() *cib.CIB {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.cib
}

func (d *daemon) Status(context.Context) (api.Status, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return api.Status{Cluster: "shop", Node: "web-1", DC: "director-a", Quorum: true, Index: d.index, Transition: d.doing, Warnings: d.says,
		Nodes: []api.NodeStatus{{Name: "web-1", Address: "192.0.2.1:7737"}, {Name: "web-2", Address: "[2001:db8::2]:7737"}}}, d.failing
}

func (d *daemon) Problems(context.Context) ([]problem.Problem, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.instead != nil {
		return d.instead, nil
	}
	return problemsOf(d.cib), nil
}

// Events selects only by time and number.
func (d *daemon) Events(_ context.Context, q api.EventQuery) ([]api.HistoryEvent, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return q.Newest(slices.DeleteFunc(slices.Clone(d.events), func(e api.HistoryEvent) bool {
		return e.Time.Before(q.Since) || !q.Until.IsZero() && e.Time.After(q.Until)
	})), nil
}

func (d *daemon) FenceHistory(_ context.Context, target string) ([]api.FenceEvent, error) {
	return []api.FenceEvent{{Target: target, Action: "reboot", State: "failed", Reason: "the BMC does not answer", Requested: at}}, nil
}

func (d *daemon) ConfirmFence(_ context.Context, target string) error {
	d.change(func() { d.off = append(d.off, target) })
	return nil
}

// change runs f while nobody else uses the daemon.
func (d *daemon) change(f func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f()
}

func (d *daemon) CIB(context.Context, bool) (api.CIBReply, error) {
	c := d.now()
	return api.CIBReply{XML: c.String(), Version: c.Version().String()}, nil
}

func (d *daemon) Watch(ctx context.Context, _ uint64) iter.Seq2[api.Event, error] {
	return func(yield func(api.Event, error) bool) {
		for {
			if !yield(api.Event{}, nil) {
				return
			}
			select {
			case <-d.commits:
			case <-ctx.Done():
				return
			}
		}
	}
}

func (d *daemon) Propose(ctx context.Context, p api.Proposal) (api.ProposeReply, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var ops []cib.Op
	for _, o := range p.Operations {
		op := cib.Op{Kind: cib.OpKind(o.Op), Section: o.Section, XPath: o.XPath, AllowCreate: o.AllowCreate}
		if o.XML != "" {
			var err error
			if op.Data, err = cib.Parse([]byte(o.XML)); err != nil {
				return api.ProposeReply{}, err
			}
		}
		ops = append(ops, op)
	}
	next, err := d.cib.Apply(ops, nil, cib.Stamp{})
	if err != nil {
		return api.ProposeReply{Code: 1, Message: err.Error()}, nil
	}
	if !p.DryRun {
		d.cib, d.index = next, d.index+1
		d.changes = append([]api.Change{{Version: next.Version().String(), User: api.PeerFrom(ctx).User, Origin: p.Origin}}, d.changes...)
		select {
		case d.commits <- struct{}{}:
		default:
		}
	}
	return api.ProposeReply{Version: next.Version().String()}, nil
}

func (d *daemon) History(context.Context) ([]api.Change, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.changes, nil
}

func (d *daemon) Directors(context.Context) ([]directorstate.Node, error) {
	return []directorstate.Node{{Node: "director-a", Directors: []control.Status{{Resource: "lvs", Role: control.Active, Services: []director.Virtual{{Service: "tcp 10.77.0.100:80",
		Servers: []director.Server{{Server: "10.77.0.13:80", State: director.StateDown, Reason: "answers <b>500</b>"}}}}}}}}, nil
}

// alicesPassword is that of the only account.
const alicesPassword = "four wild horses sing"

var alicesHash = sync.OnceValue(func() cluster.Secret {
	hash, err := account.Hash([]byte(alicesPassword))
	if err != nil {
		panic(err) // a slip in this file
	}
	return hash
})

// page is a console of a test, and a browser's connection to it.
type page struct {
	*testing.T
	daemon  *daemon
	server  *Server
	url     string
	browser *http.Client
	token   string
}

// open serves a console for a CIB, with the changes made to its text.
func open(t *testing.T, changes ...string) *page {
	t.Helper()
	d := &daemon{cib: site(t, changes...), commits: make(chan struct{}, 1), hash: alicesHash()}
	accounts := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		k, err := rpc.Decode[secret.Key](r.Body)
		d.mu.Lock()
		hash := d.hash
		d.mu.Unlock()
		if err != nil || k != account.Key("alice") || hash == nil {
			w.WriteHeader(http.StatusNotFound)
			_ = json.NewEncoder(w).Encode(api.Error{Code: api.CodeNoSuch, Message: "no such secret"})
			return
		}
		_ = json.NewEncoder(w).Encode(secret.Value{Value: hash})
	})
	socket := filepath.Join(t.TempDir(), "api.sock")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	quiet := slog.New(slog.DiscardHandler)
	srv := &http.Server{ConnContext: apiserver.ConnContext, Handler: apiserver.Handler{Backend: d, Cluster: accounts, Log: quiet,
		Access: apiserver.Access{UID: os.Getuid(), CIB: d.now, Node: "web-1"}}.Routes()}
	go srv.Serve(l)
	t.Cleanup(func() { srv.Close() })

	env := func(name string) string { return map[string]string{api.SocketEnv: socket}[name] }
	s := &Server{Daemon: api.NewClient(socket), Crm: cmdtree.Run, Env: env, Log: quiet}
	web := httptest.NewTLSServer(s.Handler())
	t.Cleanup(web.Close)
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	browser := &http.Client{Jar: jar, Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	t.Cleanup(browser.CloseIdleConnections)
	return &page{T: t, daemon: d, server: s, url: web.URL, browser: browser}
}

// ask sends a request as the page's script does; out may be nil.
func (p *page) ask(method, path string, in, out any) (status int, text string) {
	p.Helper()
	body, err := json.Marshal(in)
	if err != nil {
		p.Fatal(err)
	}
	r, err := http.NewRequestWithContext(p.Context(), method, p.url+path, strings.NewReader(string(body)))
	if err != nil {
		p.Fatal(err)
	}
	r.Header.Set(tokenHeader, p.token)
	answer, err := p.browser.Do(r)
	if err != nil {
		p.Fatal(err)
	}
	defer answer.Body.Close()
	got, err := io.ReadAll(answer.Body)
	if err != nil {
		p.Fatal(err)
	}
	if out != nil && answer.StatusCode == http.StatusOK {
		if err := json.Unmarshal(got, out); err != nil {
			p.Fatalf("%s %s: %v in %s", method, path, err, got)
		}
	}
	return answer.StatusCode, string(got)
}

// signIn begins a session of alice.
func (p *page) signIn() {
	p.Helper()
	var who identity
	if status, text := p.ask(http.MethodPost, "/session", map[string]string{"name": "alice", "password": alicesPassword}, &who); status != http.StatusOK {
		p.Fatalf("alice cannot sign in: %d %s", status, text)
	}
	p.token = who.Token
}

// become puts another CIB in the place of the present one.
func (d *daemon) become(c *cib.CIB) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cib, d.index = c, d.index+1
	select {
	case d.commits <- struct{}{}:
	default:
	}
}
