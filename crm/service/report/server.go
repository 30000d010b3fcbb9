package report

import (
	"context"
	"io"
	"net/http"
	"time"

	"systole/crm/api"
	"systole/crm/service/cluster"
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

// Where the handlers are mounted: inside what crm/service/cluster has.
const (
	PeerPrefix  = cluster.PeerPrefix + "report/"
	AdminPrefix = api.PathCluster + "report/"

	pathPack = "pack"
)

const (
	maxQuestion = 1 << 10
	// packTimeout is how long a node may take to pack and to send.
	packTimeout = time.Minute
)

// Question asks for the part of one node, as a tar archive. No name means the node that is asked.
type Question struct {
	Span
	Node string `json:"node,omitempty"`
}

// PeerHandler answers other nodes below PeerPrefix.
func (s *Server) PeerHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+PeerPrefix+pathPack, api.Stream(maxQuestion, func(ctx context.Context, q Question, w io.Writer) error {
		return s.o.Pack(ctx, q.Span, w)
	}))
	return mux
}

// AdminHandler answers [Ask] below AdminPrefix. It is for root only, because logs may contain secrets that no redaction knows.
func (s *Server) AdminHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+AdminPrefix+pathPack, api.RootOnly("create a report", api.Stream(maxQuestion, func(ctx context.Context, q Question, w io.Writer) error {
		ctx, cancel := context.WithTimeout(ctx, packTimeout)
		defer cancel()
		if q.Node == "" || q.Node == s.o.Node {
			return s.o.Pack(ctx, q.Span, w)
		}
		part, err := api.OpenNode(ctx, s.o.Peers, q.Node, PeerPrefix+pathPack, q)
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
	return c.Open(ctx, http.MethodPost, AdminPrefix+pathPack, q)
}
