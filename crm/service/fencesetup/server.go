package fencesetup

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/control/fencing"
	"systole/crm/service/rpc"
	"systole/resources"
)

// This file carries the requests of "crm cluster fencing setup" to the local daemon, which relays each to the node that it names.

// AdminPrefix is where the handler that [Server.Mount] returns is mounted.
const AdminPrefix = api.PathCluster + "fencing/"

// requestTimeout is longer than the slowest thing that a daemon does for a request, which is running a script.
const requestTimeout = scriptTimeout + 10*time.Second

// Server runs the operations of a fencing setup on this node, and relays those that are for other nodes.
type Server struct {
	Node string
	CIB  func() *cib.CIB
	// Fence runs a fence agent, and redacts secrets from its output.
	Fence func(context.Context, fencing.Call) resources.Result
	// Peers is an HTTP client whose URL host is a node name.
	Peers *http.Client
	Log   *slog.Logger

	// mirrorFiles is the set of DRBD resource files that drbdadm has ever named. It is kept because drbdadm no longer names a
	// file that an edit has broken, and undoing that edit must still be allowed.
	mirrorFiles sync.Map
}

// addressed is a request for a node.
type addressed[In any] struct {
	Node    string
	Request In
}

// Mount adds the routes that other nodes ask, and returns the handler that answers [Client], for root only.
func (s *Server) Mount(peers *rpc.Mux) http.Handler {
	admin := http.NewServeMux()
	admin.Handle("POST "+AdminPrefix+"ask", relay(s, peers, "ask", s.ask))
	admin.Handle("POST "+AdminPrefix+"read", relay(s, peers, "read", s.readAllowed))
	admin.Handle("POST "+AdminPrefix+"write", relay(s, peers, "write", s.writeAllowed))
	admin.Handle("POST "+AdminPrefix+"run", relay(s, peers, "run", run))
	// The command of release 1.5.0 takes a lock on each node, and gives up if it gets no answer. Operations have replaced that.
	grant := func(context.Context, struct {
		Holder  string
		Release bool
	}) (bool, error) {
		return true, nil
	}
	admin.Handle("POST "+AdminPrefix+"lock", relay(s, peers, "lock", grant))
	return rpc.RootOnly("set up fencing", admin)
}

// relay mounts handle as a route for other nodes. It returns the handler for crm, which runs handle on the node that is addressed.
func relay[In, Out any](s *Server, peers *rpc.Mux, verb string, handle func(context.Context, In) (Out, error)) http.Handler {
	route := rpc.Route[In, Out]{Path: rpc.Prefix + "fencing/" + verb}
	route.Mount(peers, handle)
	return rpc.Endpoint(api.MaxBody, func(ctx context.Context, r addressed[In]) (Out, error) {
		out, err := route.Local(s.Node, handle).Ask(ctx, s.Peers, r.Node, r.Request)
		if _, isAnswer := errors.AsType[*api.Error](err); err != nil && !isAnswer && r.Node != s.Node {
			err = &api.Error{Code: api.CodeTemporary, Message: err.Error()} // that daemon may be reloading, and each request can be repeated
		}
		return out, err
	})
}

// Client reaches all machines through one daemon.
type Client struct{ API *api.Client }

func request[Out, In any](ctx context.Context, c Client, node, verb string, in In) (out Out, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := c.API.Do(ctx, http.MethodPost, AdminPrefix+verb, addressed[In]{node, in}, &out); err != nil {
		return out, fmt.Errorf("%s: %w", node, err)
	}
	return out, nil
}

// Ask implements [Machines].
func (c Client) Ask(ctx context.Context, node string, q Question) (Answer, error) {
	return request[Answer](ctx, c, node, "ask", q)
}

// Read implements [Machines].
func (c Client) Read(ctx context.Context, node, path string) (string, error) {
	text, err := request[[]byte](ctx, c, node, "read", path)
	return string(text), err
}

// Write implements [Machines].
func (c Client) Write(ctx context.Context, node string, e Edit) error {
	_, err := request[struct{}](ctx, c, node, "write", rawEdit{e.Path, []byte(e.Before), []byte(e.After)})
	return err
}

// Run implements [Machines].
func (c Client) Run(ctx context.Context, node string, s Script) (string, error) {
	return request[string](ctx, c, node, "run", s)
}
