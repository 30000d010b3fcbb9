package node

import (
	"cmp"
	"context"
	"errors"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"systole/crm/api"
	"systole/crm/command"
	"systole/crm/controller"
	"systole/crm/fencing"
	"systole/crm/store"
	"systole/crm/transport"
)

// This file has the HTTP servers of a node: for other nodes, for the API, and for nodes that want to join.

// server is one HTTP server with its listener.
type server struct {
	name    string
	listen  net.Listener
	handler http.Handler
	peer    func(context.Context, net.Conn) context.Context
	log     *slog.Logger
	// idle is how long a connection may stay open without a request. 0 means for ever, as between nodes; noNext
	// closes it after the first request.
	idle time.Duration
}

// Limits for connections. The API's client closes idle connections after 30 s. That must be earlier than
// the server does, so that no request uses a closed one.
const (
	noNext      = time.Duration(-1)
	idleTime    = 2 * time.Minute
	headerTime  = 10 * time.Second
	bodyTime    = time.Minute      // the largest CIB over a slow line
	joiningTime = 10 * time.Second // a join request has a few hundred bytes
)

// servers returns all servers of this node.
func (n *Node) servers() []server {
	access := n.cfg.Access
	access.CIB, access.Node = n.CIB, n.cfg.Name
	a := api.Handler{Backend: n.api, Access: access, Cluster: n.admin.Admin, Metrics: n.cfg.Metrics, Log: n.log}.Routes()
	out := []server{
		{"rpc", n.cfg.Fabric.Listener(transport.ProtoRPC), n.membersOnly(n.rpcRoutes()), transport.ConnContext, n.log, 0},
		{"api", n.cfg.Fabric.Listener(transport.ProtoAPI), n.membersOnly(a), api.ConnContext, n.log, idleTime},
	}
	if n.cfg.Local != nil {
		out = append(out, server{"local api", n.cfg.Local, a, api.ConnContext, n.log, idleTime})
	}
	if n.admin.Joining != nil {
		out = append(out, server{"join", n.cfg.Fabric.Listener(transport.ProtoJoin), n.admin.Joining, transport.ConnContext, n.log, noNext})
	}
	return out
}

// run answers requests until ctx is done.
func (s server) run(ctx context.Context) error {
	body := bodyTime
	if s.idle == noNext {
		body = joiningTime
	}
	srv := &http.Server{
		Handler:           limitBodyTime(s.handler, body),
		ConnContext:       s.peer,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ReadHeaderTimeout: headerTime,
		IdleTimeout:       max(s.idle, 0),
		ErrorLog:          log.New(lines{s.log}, "", 0),
	}
	srv.SetKeepAlivesEnabled(s.idle != noNext)
	ended := context.AfterFunc(ctx, func() { srv.Close() })
	defer ended()
	err := srv.Serve(s.listen)
	srv.Close()
	if errors.Is(err, http.ErrServerClosed) || errors.Is(err, net.ErrClosed) || ctx.Err() != nil {
		return nil
	}
	return err
}

// limitBodyTime limits how long a client may take to send the body of a request. http.Server.ReadTimeout cannot be
// used, because it would also end requests whose answer takes long.
func limitBodyTime(next http.Handler, within time.Duration) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c := http.NewResponseController(w); r.Body != http.NoBody && c.SetReadDeadline(time.Now().Add(within)) == nil {
			r.Body = limitedBody{r.Body, c}
		}
		next.ServeHTTP(w, r)
	})
}

type limitedBody struct {
	io.ReadCloser
	conn *http.ResponseController
}

// Read removes the limit at the end of the body. After an error the limit stays, because the server goes on reading.
func (b limitedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF {
		_ = b.conn.SetReadDeadline(time.Time{}) // no error: setting it has worked before
	}
	return n, err
}

// membersOnly refuses requests of nodes that have a certificate but are not in the cluster yet. They may only ask
// crm/cluster to take them in. Orders always pass: accept checks them, and a new node may get its first order before it knows
// who is in the cluster.
func (n *Node) membersOnly(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		peer := cmp.Or(transport.RequestPeer(r), api.PeerFrom(r.Context()).Node)
		servers := n.store.Servers()
		known := len(servers) == 0 || slices.ContainsFunc(servers, func(s store.Server) bool { return s.Node == peer })
		if !known && r.URL.Path != pathOrder && r.URL.Path != pathOrders && (n.admin.Prefix == "" || !strings.HasPrefix(r.URL.Path, n.admin.Prefix)) {
			respond(w, http.StatusForbidden, &api.Error{Code: api.CodePrivilege, Message: "node " + peer + " is not in the cluster yet"})
			return
		}
		next.ServeHTTP(w, r)
	})
}

// Older releases know only the first.
const (
	pathOrder  = "/rpc/order"
	pathOrders = "/rpc/orders"
)

// lines writes net/http's log lines to the daemon's log.
type lines struct{ log *slog.Logger }

func (l lines) Write(b []byte) (int, error) {
	l.log.Debug("http", "text", string(b))
	return len(b), nil
}

// rpcRoutes has the requests that nodes send each other (see section 4 of the project's DESIGN.md).
func (n *Node) rpcRoutes() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+pathOrder, handle(n.intake.takeOrder))
	mux.Handle("POST "+pathOrders, handle(n.intake.takeOrders))
	mux.Handle("POST "+pathArrival, handle(n.intake.takeArrival))
	mux.Handle("POST "+pathCheck, handle(n.heart.checker.takeCheck))
	mux.Handle("POST /rpc/propose", handle(func(r *http.Request, e command.Entry) (int, any) {
		return http.StatusOK, n.gateway.proposeHere(r.Context(), e)
	}))
	mux.Handle("POST /rpc/index", handle(func(r *http.Request, _ struct{}) (int, any) {
		index, err := n.store.ReadIndex(r.Context())
		if err != nil {
			return http.StatusPreconditionFailed, &refusal{Reason: err.Error(), Later: true}
		}
		return http.StatusOK, index
	}))
	mux.Handle("POST /rpc/done", handle(func(_ *http.Request, done controller.Done) (int, any) {
		n.driver.events.Post(done)
		return http.StatusOK, struct{}{}
	}))
	mux.Handle("POST /rpc/fence", handle(func(r *http.Request, call fencing.Call) (int, any) {
		return http.StatusOK, n.api.fences.here(r.Context(), call)
	}))
	if n.admin.Peers != nil {
		mux.Handle(n.admin.Prefix, n.admin.Peers)
	}
	return mux
}
