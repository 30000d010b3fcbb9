package validate

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"systole/crm/api"
	"systole/crm/service/cluster"
	"systole/crm/service/rpc/rpctest"
	"systole/resources"
)

// script answers validate-all and a probe; "" for an agent that is not there, and
// a validate of -1 hangs.
type script struct{ validate, probe resources.Code }

func (script) MetaData(context.Context) ([]byte, error) { return nil, errors.New("none") }

func (s script) Execute(ctx context.Context, op resources.Op) resources.Result {
	switch {
	case op.Action != resources.ActionValidateAll:
		return resources.Result{Code: s.probe}
	case s.validate < 0:
		<-ctx.Done()
		return resources.Result{Code: resources.ErrGeneric, Status: resources.StatusTimeout}
	}
	return resources.Result{Code: s.validate, Reason: "because of " + op.Params["ip"]}
}

func id(provider, typ string) resources.AgentID {
	return resources.AgentID{Class: resources.ClassOCF, Provider: provider, Type: typ}
}

// local is a node with some agents.
func local(node string, agents map[string]script) Local {
	return Local{Node: node,
		Lookup: func(id resources.AgentID) (resources.Agent, error) {
			if a, ok := agents[id.Type]; ok {
				return a, nil
			}
			return nil, errors.New(id.String() + " is not installed")
		},
		Native: func(id resources.AgentID) bool { return id.Provider == "systole" },
	}
}

func question(a resources.AgentID) Question {
	return Question{Resource: "r", Agent: a, Params: map[string]string{"ip": "x"}}
}

func TestVerdicts(t *testing.T) {
	for _, c := range []struct {
		what     string
		provider string
		agent    script
		want     Verdict
	}{
		{"takes them", "systole", script{resources.OK, 0}, Fine},
		{"has no validate-all", "other", script{resources.ErrUnimplemented, 0}, Fine},
		{"misses a program or a file system", "systole", script{resources.ErrInstalled, 0}, Inconclusive},
		{"cannot be right", "systole", script{resources.ErrConfigured, resources.NotRunning}, Refused},
		{"a script whose probe fails too", "other", script{resources.ErrConfigured, resources.ErrConfigured}, Refused},
		{"a script that misses a mount", "other", script{resources.ErrConfigured, resources.NotRunning}, Inconclusive},
		{"a script and wrong arguments", "other", script{resources.ErrArgs, resources.ErrArgs}, Refused},
	} {
		got := local("a", map[string]script{"X": c.agent}).Ask(t.Context(), []Question{question(id(c.provider, "X"))})[0]
		if got.Verdict != c.want || got.Resource != "r" || got.Node != "a" || (got.Reason == "") != (c.want == Fine) {
			t.Errorf("%s: %+v, want verdict %d", c.what, got, c.want)
		}
	}
}

// wire hands requests to a node's handler, as the fabric does; a nil one hangs.
type wire map[string]http.Handler

func (w wire) RoundTrip(r *http.Request) (*http.Response, error) {
	h := w[r.URL.Host]
	if h == nil {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	rec := httptest.NewRecorder()
	h.ServeHTTP(rec, r)
	return rec.Result(), nil
}

// The other nodes are asked for what this one does not know, within the time a commit
// may take, also when some are away or of an older release.
func TestOtherNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := wire{"gone": nil, "old": http.NotFoundHandler()}
		server := func(node string, agents map[string]script) *Server {
			return NewServer(ServerOptions{Local: local(node, agents), Peers: &http.Client{Transport: w}, Members: func() []cluster.Member {
				return []cluster.Member{{Name: "a"}, {Name: "b"}, {Name: "gone"}, {Name: "old"}, {Name: "w", Witness: true}}
			}})
		}
		w["b"] = rpctest.Handler(server("b", map[string]script{"There": {}, "Wrong": {validate: resources.ErrConfigured}}).Mount)
		a := server("a", map[string]script{"Here": {}, "Hangs": {validate: -1}, "There": {validate: resources.ErrInstalled}})
		for typ, want := range map[string]struct {
			verdict Verdict
			node    string
			within  time.Duration
		}{
			"Here": {Fine, "a", 0}, "There": {Fine, "b", 0},
			"Wrong": {Refused, "b", peerTimeout}, "Missing": {Unasked, "a", peerTimeout}, "Hangs": {Unasked, "a", totalTimeout},
		} {
			began := time.Now()
			got, err := a.askCluster(t.Context(), []Question{question(id("systole", typ))})
			if err != nil || len(got) != 1 || got[0].Verdict != want.verdict || got[0].Node != want.node || time.Since(began) > want.within {
				t.Errorf("%s: %+v, %v after %v; want %+v", typ, got, err, time.Since(began), want)
			}
		}
	})
}

func TestAskingTheDaemon(t *testing.T) {
	now := httptest.NewServer(NewServer(ServerOptions{Local: local("a", map[string]script{"X": {validate: resources.ErrConfigured}}), Members: func() []cluster.Member { return nil }}).AdminHandler())
	defer now.Close()
	c := api.NewClientDialer("now", dial(now.Listener.Addr().String()))
	defer c.Close()
	got, err := Cluster(t.Context(), c, []Question{question(id("systole", "X"))})
	if err != nil || len(got) != 1 || got[0].Verdict != Refused || !strings.Contains(got[0].Reason, "because of x") {
		t.Errorf("%+v, %v", got, err)
	}
}

func dial(addr string) func(context.Context) (net.Conn, error) {
	return func(ctx context.Context) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "tcp", addr)
	}
}
