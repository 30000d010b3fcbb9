package report

import (
	"context"
	"io"
	"net/http"
	"time"

	"systole/crm/api"
	"systole/crm/service/rpc"
)

// ServerOptions are the arguments of [NewServer].
type ServerOptions struct {
	Local
	// Peers is an HTTP client whose URL host is a node name, over ProtoRPC.
	Peers *http.Client
}

// Server serves this node's archive, and relays those of other nodes. It has no state, and holds one file in memory at a time.
type Server struct{ o ServerOptions }

// NewServer makes a Server; mount its handlers.
func NewServer(o ServerOptions) *Server { return &Server{o} }

// AdminPrefix is where [Server.AdminHandler] is mounted.
const AdminPrefix = api.PathCluster + "report/"

const (
	peerPath    = rpc.Prefix + "report/pack"
	maxQuestion = 1 << 10
	// packTimeout is how long a node may take to pack and to send.
	packTimeout = time.Minute
)

// Question asks for one node's part of the report, as a tar archive. An empty Node means the node that receives the request.
type Question struct {
	Span
	Node string `json:"node,omitempty"`
}

// Mount adds the stream that other nodes ask for.
func (s *Server) Mount(mux *rpc.Mux) {
	mux.Handle(peerPath, rpc.Stream(maxQuestion, func(ctx context.Context, q Question, w io.Writer) error {
		return s.o.Pack(ctx, q.Span, w)
	}))
}

// AdminHandler answers [Ask] below AdminPrefix. It is for root only, because logs may contain secrets that no redaction knows.
func (s *Server) AdminHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+AdminPrefix+"pack", rpc.RootOnly("create a report", rpc.Stream(maxQuestion, func(ctx context.Context, q Question, w io.Writer) error {
		ctx, cancel := context.WithTimeout(ctx, packTimeout)
		defer cancel()
		if q.Node == "" || q.Node == s.o.Node {
			return s.o.Pack(ctx, q.Span, w)
		}
		part, err := rpc.OpenNode(ctx, s.o.Peers, q.Node, peerPath, q)
		if err != nil {
			return err
		}
		defer part.Close()
		_, err = io.Copy(w, part)
		return err
	})))
	return mux
}

// Ask asks a running daemon for the part of a node.
func Ask(ctx context.Context, c *api.Client, q Question) (io.ReadCloser, error) {
	return c.Open(ctx, http.MethodPost, AdminPrefix+"pack", q)
}
