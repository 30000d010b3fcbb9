// Package rpc is how a service of the daemon asks the same service on another node. Each request is declared once, as a
// [Route], which both ends use. Only members of the cluster are answered, unless the route says otherwise: a certificate
// alone must never grant secrets or administration.
//
// The requests of crm/node itself, such as the DC's orders to run operations, have another wire format; see crm/node/rpc.go.
package rpc

import (
	"cmp"
	"context"
	"net/http"

	"systole/crm/api"
	"systole/crm/consensus/transport"
)

// Prefix begins the path of every route.
const Prefix = "/rpc/cluster/"

// Route is one kind of request between nodes: a POST of In as JSON, which is answered with Out or an [api.Error]. Other
// releases use the same paths and JSON keys, and unknown keys are ignored. If a node does not know the path, the error has the
// code api.CodeProtocol.
type Route[In, Out any] struct {
	Path  string
	Limit int64 // the largest request or answer in bytes; 0 means api.MaxBody
	// AllowNonMembers also admits a node that has a certificate but is not a member, such as one that is joining.
	AllowNonMembers bool

	self  string // see Local
	local func(context.Context, In) (Out, error)
}

// Mount makes m answer the route with f.
func (r Route[In, Out]) Mount(m *Mux, f func(context.Context, In) (Out, error)) {
	h := Endpoint(cmp.Or(r.Limit, api.MaxBody), f)
	if !r.AllowNonMembers {
		h = m.membersOnly(h)
	}
	m.routes.Handle("POST "+r.Path, h)
}

// Local returns a copy of the route that calls f directly when the node self is asked.
func (r Route[In, Out]) Local(self string, f func(context.Context, In) (Out, error)) Route[In, Out] {
	r.self, r.local = self, f
	return r
}

// Ask sends the request to one node. peers is a client that takes node names as hosts.
func (r Route[In, Out]) Ask(ctx context.Context, peers *http.Client, node string, in In) (out Out, err error) {
	if r.local != nil && node == r.self {
		return r.local(ctx, in)
	}
	err = AskNode(ctx, peers, node, r.Path, cmp.Or(r.Limit, api.MaxBody), in, &out)
	return out, err
}

// Reply is one node's answer to [Route.AskAll], or its error.
type Reply[Out any] struct {
	Node   string
	Answer Out
	Err    error
}

// AskAll asks the nodes concurrently, and returns their replies in the same order. ctx must have a deadline.
func (r Route[In, Out]) AskAll(ctx context.Context, peers *http.Client, nodes []string, in In) []Reply[Out] {
	return FromAll(nodes, func(node string) Reply[Out] {
		out, err := r.Ask(ctx, peers, node, in)
		return Reply[Out]{node, out, err}
	})
}

// Mux answers the routes that are mounted on it. Serve it with transport.ConnContext, which identifies the sender.
type Mux struct {
	routes   http.ServeMux
	isMember func(ctx context.Context, node string) bool
}

// NewMux returns a Mux without routes. isMember is called for each request that is for members only.
func NewMux(isMember func(ctx context.Context, node string) bool) *Mux {
	return &Mux{isMember: isMember}
}

// Handle mounts a handler that does not fit a [Route], such as a stream. It is always for members only.
func (m *Mux) Handle(path string, h http.Handler) { m.routes.Handle("POST "+path, m.membersOnly(h)) }

func (m *Mux) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	m.routes.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), senderKey{}, transport.RequestPeer(r))))
}

func (m *Mux) membersOnly(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !m.isMember(r.Context(), Sender(r.Context())) {
			refuseNonMember.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}

var refuseNonMember = Endpoint(1<<20, func(ctx context.Context, _ any) (any, error) {
	return nil, &api.Error{Code: api.CodePrivilege, Message: "node " + Sender(ctx) + " is not in the cluster yet: start systoled there"}
})

type senderKey struct{}

// Sender returns the node whose request a [Mux] is answering, as its certificate names it, or "" in any other context.
func Sender(ctx context.Context) string {
	name, _ := ctx.Value(senderKey{}).(string)
	return name
}
