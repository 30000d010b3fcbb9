package rpc

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"systole/crm/api"
)

// network delivers each request to the handler of the node that its URL names.
type network map[string]http.Handler

func (n network) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	n[r.URL.Host].ServeHTTP(w, r)
	return w.Result(), nil
}

func appending(suffix string) func(context.Context, string) (string, error) {
	return func(_ context.Context, in string) (string, error) { return in + suffix, nil }
}

func TestNonMembersAreRefusedByDefault(t *testing.T) {
	mux := NewMux(func(context.Context, string) bool { return false })
	Route[string, string]{Path: "/default"}.Mount(mux, appending("!"))
	Route[string, string]{Path: "/open", AllowNonMembers: true}.Mount(mux, appending("!"))
	mux.Handle("/handler", Endpoint(api.MaxBody, appending("!")))
	peers := &http.Client{Transport: network{"a": mux}}
	for path, want := range map[string]error{
		"/default": &api.Error{Code: api.CodePrivilege},
		"/handler": &api.Error{Code: api.CodePrivilege},
		"/unknown": &api.Error{Code: api.CodeProtocol},
		"/open":    nil,
	} {
		if _, err := (Route[string, string]{Path: path}).Ask(t.Context(), peers, "a", "x"); api.ExitCode(err) != api.ExitCode(want) {
			t.Errorf("%s: got %v, want code %d", path, err, api.ExitCode(want))
		}
	}
}

func TestAskAll(t *testing.T) {
	route := Route[string, string]{Path: Prefix + "echo", Limit: 200}
	serve := func(f func(context.Context, string) (string, error)) *Mux {
		mux := NewMux(func(context.Context, string) bool { return true })
		route.Mount(mux, f)
		return mux
	}
	peers := &http.Client{Transport: network{
		"good":    serve(appending(" there")),
		"failing": serve(func(context.Context, string) (string, error) { return "", errors.New("broken") }),
		"long":    serve(appending(strings.Repeat("x", 200))),
		"old":     http.NotFoundHandler(),
	}}
	nodes := []string{"self", "good", "failing", "long", "old"}
	want := []string{"hello here", "hello there", "broken", "cannot be parsed", "404"}
	for i, reply := range route.Local("self", appending(" here")).AskAll(t.Context(), peers, nodes, "hello") {
		got := reply.Answer
		if reply.Err != nil {
			got = reply.Err.Error()
		}
		if reply.Node != nodes[i] || !strings.Contains(got, want[i]) {
			t.Errorf("reply %d: got %q from %s, want %q from %s", i, got, reply.Node, want[i], nodes[i])
		}
	}
	if _, err := route.Ask(t.Context(), peers, "good", strings.Repeat("x", 200)); api.ExitCode(err) != api.CodeUsage {
		t.Errorf("a request above the limit: got %v", err)
	}
}
