package apiserver

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"systole/crm/api"
	"systole/crm/config/cib"
)

// A person who signs in to the console has the rights that the access lists give to the name. Without
// access lists they may only read, and see no passwords, even if the name is root.
func TestAccountsOfTheConsole(t *testing.T) {
	const operator = `<acl_permission id="p1" kind="read" xpath="/cib"/><acl_permission id="p2" kind="write" xpath="//constraints"/>`
	move := api.Proposal{Operations: []api.CIBOperation{{Op: api.OpDelete, XPath: "//rsc_location"}}}
	for _, tt := range []struct {
		name              string
		enforced          bool
		reads, moves, all bool
	}{
		{name: "alice", enforced: true, reads: true, moves: true, all: true},
		{name: "bob", enforced: true},
		{name: "root", enforced: true},
		{name: "alice", reads: true},
		{name: "root", reads: true},
	} {
		text := strings.Replace(listed(t, operator).String(), `name="key-bbb"`, `name="DB_Password"`, 1)
		if !tt.enforced {
			text = strings.Replace(text, `name="enable-acl" value="true"`, `name="enable-acl" value="false"`, 1)
		}
		c, err := cib.ParseCIB([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		g := &gossip{cib: c}
		h := handlerFor(t, g, c)
		ask := func(method, path string, body any) *httptest.ResponseRecorder {
			return request(t.Context(), h, api.Peer{User: tt.name, UID: -1, GID: -1, Account: true}, method, path, body)
		}
		w := ask(http.MethodGet, api.PathCIB, nil)
		if (w.Code == http.StatusOK) != tt.reads || strings.Contains(w.Body.String(), "val-bbb") != tt.all {
			t.Errorf("%+v reads: status %d, %.300s", tt, w.Code, w.Body)
		}
		w = ask(http.MethodGet, api.PathStatus, nil)
		if tt.reads && strings.Contains(w.Body.String(), `"read_only":true`) == tt.moves {
			t.Errorf("%+v: status says %.300s", tt, w.Body)
		}
		if w = ask(http.MethodPost, api.PathCIB, move); (g.got.Operations != nil) != tt.moves {
			t.Errorf("%+v moves: status %d, %.300s", tt, w.Code, w.Body)
		}
	}
}

// Only the daemon's own user may say for which account it asks.
func TestWhoSpeaksForAccounts(t *testing.T) {
	c := listed(t, `<acl_permission id="p" kind="read" xpath="/cib"/>`)
	server := httptest.NewUnstartedServer(handlerFor(t, &gossip{cib: c}, c))
	var peer atomic.Pointer[api.Peer]
	server.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context { return api.WithPeer(ctx, *peer.Load()) }
	server.Start()
	defer server.Close()
	as := api.WithPeer(t.Context(), api.Peer{User: "alice", Account: true})
	for _, tt := range []struct {
		peer api.Peer
		ok   bool
	}{{api.Peer{User: "root"}, true}, {alice, false}, {api.Peer{User: "hacluster", UID: 12345}, false}} {
		peer.Store(&tt.peer)
		client := api.NewClientDialer("test", func(ctx context.Context) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "tcp", server.Listener.Addr().String())
		})
		_, err := client.CIB(as, true)
		client.Close()
		if (err == nil) != tt.ok {
			t.Errorf("%+v for an account: %v", tt.peer, err)
		}
	}
}
