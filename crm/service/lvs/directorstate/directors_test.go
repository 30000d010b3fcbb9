package directorstate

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

	"systole/agents/ipvs/control"
	"systole/crm/service/cluster"
	"systole/crm/service/rpc/rpctest"
)

// pretend listens where a director's process would, and answers as it.
func pretend(t *testing.T, dir, resource string, answer func(control.Request) control.Answer) {
	t.Helper()
	l, err := net.Listen("unix", control.Socket(dir, resource))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go control.Serve(l, answer)
}

// status answers the only question there may be.
func status(t *testing.T, role control.Role) func(control.Request) control.Answer {
	return func(r control.Request) control.Answer {
		if r.Do != control.Show {
			t.Errorf("the director was asked to %s", r.Do)
		}
		return control.Answer{Status: &control.Status{Resource: "lvs", Role: role}}
	}
}

// wire hands requests to a node's handler, as the fabric does.
type wire map[string]http.Handler

// dark is a machine without power: it refuses nothing.
var dark http.Handler

func (w wire) RoundTrip(r *http.Request) (*http.Response, error) {
	h, ok := w[r.URL.Host]
	if !ok {
		return nil, errors.New("connection refused")
	}
	if h == dark {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	rec := httptest.NewRecorder()
	h.ServeHTTP(rec, r)
	return rec.Result(), nil
}

// Any node has the answer of all, and names who gives none.
func TestAllNodesAreAsked(t *testing.T) {
	nodes := wire{"old": http.NotFoundHandler()}
	server := func(node, dir string) *Server {
		return NewServer(ServerOptions{Node: node, Dir: dir, Peers: &http.Client{Transport: nodes}, Members: func() []cluster.Member {
			return []cluster.Member{{Name: "old"}, {Name: "web"}, {Name: "gone"}, {Name: "b"}, {Name: "a"}, {Name: "w", Witness: true}}
		}})
	}
	a, b := t.TempDir(), t.TempDir()
	pretend(t, a, "lvs", status(t, control.Active))
	pretend(t, b, "lvs", status(t, control.Standby))
	pretend(t, b, "odd", func(control.Request) control.Answer { return control.Answer{Error: "it is confused"} })
	nodes["a"], nodes["b"] = rpctest.Handler(server("a", a).Mount), rpctest.Handler(server("b", b).Mount)

	all, err := server("web", t.TempDir()).Everywhere(t.Context())
	if err != nil || len(all) != 5 {
		t.Fatalf("%+v, %v", all, err)
	}
	for i, want := range []struct {
		node, err string
		role      control.Role
	}{{"web", "", ""}, {"a", "", control.Active}, {"b", "", control.Standby}, {"gone", "does not answer", ""}, {"old", "a different release", ""}} {
		n := all[i]
		var role control.Role
		if len(n.Directors) > 0 {
			role = n.Directors[0].Role
		}
		if n.Node != want.node || !strings.Contains(n.Error, want.err) || (n.Error == "") != (want.err == "") || role != want.role || n.Directors == nil {
			t.Errorf("%d: %+v, want %+v", i, n, want)
		}
	}
	if s := all[2].Silent; len(s) != 1 || s[0] != (SilentDirector{Resource: "odd", Why: "it is confused"}) {
		t.Errorf("a director that refuses: %+v", s)
	}
}

// A node without power holds up an answer for a bounded time. A caller that finds too many others waiting is notified
// so, and the places are free again after.
func TestWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewServer(ServerOptions{Node: "a", Dir: t.TempDir(), Peers: &http.Client{Transport: wire{"gone": dark}}, Members: func() []cluster.Member { return []cluster.Member{{Name: "gone"}} }})
		refusals := make(chan error, 5*maxConcurrent)
		for range cap(refusals) {
			go func() {
				_, err := s.Everywhere(t.Context())
				refusals <- err
			}()
		}
		refused := 0
		for range cap(refusals) {
			if err := <-refusals; err != nil {
				refused++
				if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "too many") {
					t.Error(err)
				}
			}
		}
		if refused == 0 || refused == cap(refusals) {
			t.Errorf("%d of %d were refused", refused, cap(refusals))
		}
		start := time.Now()
		all, err := s.Everywhere(t.Context())
		if err != nil || len(all) != 2 || !strings.Contains(all[1].Error, "timed out after") || time.Since(start) != nodeTimeout {
			t.Errorf("afterwards, in %v: %+v, %v", time.Since(start), all, err)
		}
	})
}
