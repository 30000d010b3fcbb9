package doctor

import (
	"context"
	"net/http"
	"time"

	"systole/crm/api"
	"systole/crm/service/cluster"
	"systole/crm/service/rpc"
)

// ServerOptions configures [NewServer].
type ServerOptions struct {
	Node string
	// Members lists the nodes of the cluster.
	Members func() []cluster.Member
	// Peers is an HTTP client whose URL host is a node name, over ProtoRPC.
	Peers *http.Client
}

// Server serves facts over HTTP: of this node for other daemons, and of all nodes for crm. It has no state.
type Server struct{ o ServerOptions }

// NewServer makes a Server; mount its handlers.
func NewServer(o ServerOptions) *Server { return &Server{o} }

const AdminPrefix = api.PathCluster + "lvs/"

var factsRoute = rpc.Route[Questions, Facts]{Path: rpc.Prefix + "lvs/facts", Limit: maxBody}

const (
	// maxBody bounds questions and facts: a table of a thousand servers has some 100 kB.
	maxBody = 16 << 20
	// peerTimeout bounds one node's survey.
	peerTimeout = 10 * time.Second
)

// Mount adds the route that other nodes ask.
func (s *Server) Mount(mux *rpc.Mux) { factsRoute.Mount(mux, s.collectLocal) }

func (s *Server) collectLocal(ctx context.Context, q Questions) (Facts, error) {
	return Collect(ctx, s.o.Node, q), nil
}

// AdminHandler answers [Cluster] below AdminPrefix. Only root may ask, because collecting facts sends packets.
func (s *Server) AdminHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+AdminPrefix+"facts", rpc.RootOnly("survey the nodes", rpc.Endpoint(maxBody, s.collectAll)))
	return mux
}

// collectAll collects the facts of all nodes except witnesses.
func (s *Server) collectAll(ctx context.Context, q Questions) ([]Facts, error) {
	var names []string
	for _, m := range s.o.Members() {
		if !m.Witness {
			names = append(names, m.Name)
		}
	}
	return Together(ctx, names, q, func(ctx context.Context, node string, q Questions) (Facts, error) {
		ctx, cancel := context.WithTimeout(ctx, peerTimeout)
		defer cancel()
		return factsRoute.Local(s.o.Node, s.collectLocal).Ask(ctx, s.o.Peers, node, q)
	}), nil
}

// Cluster asks all nodes through a running daemon.
func Cluster(c *api.Client) Ask {
	return func(ctx context.Context, q Questions) (all []Facts, err error) {
		err = c.Do(ctx, http.MethodPost, AdminPrefix+"facts", q, &all)
		return all, err
	}
}
