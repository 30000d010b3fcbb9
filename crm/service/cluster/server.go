package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/transport"
	"systole/crm/service/rpc"
)

// ServerOptions are the arguments of [NewServer].
type ServerOptions struct {
	Dir  *Dir
	Host Host
	// Network gives access to the links to other nodes. It is nil only in tests that do not use links.
	Network Network
	// Reload passes new certificates and keys to the transport and to the gossip protocol. Calls never overlap.
	Reload func(transport.Credentials) error
	// Peers is an HTTP client whose URL host is a node name. It must also be able to reach the nodes in Dir.Members.
	Peers *http.Client
	// Secrets exports the secrets for a backup, and returns their number. It may be nil.
	Secrets func() (plain Secret, count int, err error)
	// SyncSecrets exchanges secrets with all other nodes, and fails if no node has accepted this node's secrets. It may be nil.
	SyncSecrets func(context.Context) error
	// Events are the history for a backup; may be nil.
	Events func(context.Context, api.EventQuery) ([]api.HistoryEvent, error)
	// Now is the wall clock; nil means time.Now.
	Now func() time.Time
	Log *slog.Logger
}

// Server is the daemon's side of this package. It serves the requests of the crm shell, of peers and of joining machines,
// and its Run loop keeps the keys and the certificate up to date. Its persistent state is in the [Dir].
type Server struct {
	o         ServerOptions
	changing  sync.Mutex                                      // held during a key rotation or removal; a concurrent one is refused
	left      atomic.Bool                                     // this node has left by "crm cluster leave"
	removed   atomic.Bool                                     // the other nodes refuse this one
	disowned  atomic.Bool                                     // a node has recovered the cluster without this one; see disowned.go
	broken    atomic.Pointer[map[linkKey]transport.LinkState] // the links that WatchLinks has reported
	waiting   atomic.Pointer[string]                          // why this node is not admitted yet; see waiting.go
	oldCA     atomic.Pointer[time.Time]                       // when a node with a newer CA last refused this one
	removing  sync.Map                                        // the node that is being removed, which must not be admitted
	reloading sync.Mutex                                      // serializes Reload, so that older credentials never replace newer ones
}

// NewServer makes a Server; mount its handlers and call Run.
func NewServer(o ServerOptions) *Server {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.SyncSecrets == nil {
		o.SyncSecrets = func(context.Context) error { return nil }
	}
	return &Server{o: o}
}

// JoinHandler serves the requests of joining machines (transport.ProtoJoin), which have no certificate yet.
func (s *Server) JoinHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+joinPath, rpc.Endpoint(maxJoinRequest, s.handleJoin))
	mux.Handle("POST "+callBackPath, rpc.Endpoint(maxJoinRequest, s.callBack))
	return mux
}

// maxPeerBody bounds the requests and replies below. It is enough for a [Trust] with many CAs and revocations.
const maxPeerBody = 1 << 20

// The requests between nodes. A node needs the first group before it is a member; giveCAKey and admit check the sender
// themselves. The second group comes from users or joining machines, and is forwarded by a member.
var (
	helloRoute  = rpc.Route[struct{}, helloReply]{Path: rpc.Prefix + "hello", Limit: maxPeerBody, AllowNonMembers: true}
	trustRoute  = rpc.Route[trustRequest, trustReply]{Path: rpc.Prefix + "trust", Limit: maxPeerBody, AllowNonMembers: true}
	adoptRoute  = rpc.Route[json.RawMessage, struct{}]{Path: rpc.Prefix + "adopt", Limit: maxPeerBody, AllowNonMembers: true}
	renewRoute  = rpc.Route[renewRequest, renewReply]{Path: rpc.Prefix + "renew", Limit: maxPeerBody, AllowNonMembers: true}
	caKeyRoute  = rpc.Route[struct{}, caKeyReply]{Path: rpc.Prefix + "ca-key", Limit: maxPeerBody, AllowNonMembers: true}
	enterRoute  = rpc.Route[Entrant, enterReply]{Path: rpc.Prefix + "enter", Limit: maxPeerBody, AllowNonMembers: true}
	departRoute = rpc.Route[struct{}, Report]{Path: rpc.Prefix + "depart", Limit: maxPeerBody, AllowNonMembers: true}

	tokenRoute    = rpc.Route[TokenRequest, TokenReply]{Path: rpc.Prefix + "token", Limit: maxPeerBody}
	removeRoute   = rpc.Route[RemoveRequest, Report]{Path: rpc.Prefix + "remove", Limit: maxPeerBody}
	rotateRoute   = rpc.Route[RotateRequest, Report]{Path: rpc.Prefix + "rotate-keys", Limit: maxPeerBody}
	welcomeRoute  = rpc.Route[joinRequest, joinReply]{Path: rpc.Prefix + "welcome", Limit: maxPeerBody}
	callBackRoute = rpc.Route[joinRequest, callBackReply]{Path: rpc.Prefix + "call-back", Limit: maxPeerBody}
	linksRoute    = rpc.Route[struct{}, []LinkStatus]{Path: rpc.Prefix + "links", Limit: maxPeerBody}
	useLinksRoute = rpc.Route[[]string, struct{}]{Path: rpc.Prefix + "use-links", Limit: maxPeerBody}
)

// PeerMux returns a Mux that answers these requests. The other services mount their routes on it.
func (s *Server) PeerMux() *rpc.Mux {
	mux := rpc.NewMux(s.isMember)
	helloRoute.Mount(mux, s.hello)
	trustRoute.Mount(mux, s.handleTrustPull)
	adoptRoute.Mount(mux, s.handleTrustPush)
	renewRoute.Mount(mux, s.renewFor)
	caKeyRoute.Mount(mux, s.giveCAKey)
	enterRoute.Mount(mux, s.admit)
	departRoute.Mount(mux, s.depart)
	tokenRoute.Mount(mux, s.token)
	removeRoute.Mount(mux, s.remove)
	rotateRoute.Mount(mux, s.rotate)
	welcomeRoute.Mount(mux, s.handleJoinAsIssuer)
	callBackRoute.Mount(mux, s.callBackHere)
	linksRoute.Mount(mux, s.ownLinks)
	useLinksRoute.Mount(mux, s.useLinks)
	return mux
}

// AdminHandler serves the requests of [Admin], as apiserver.Handler.Cluster.
func (s *Server) AdminHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+pathStatus, rpc.Endpoint(maxPeerBody, s.status))
	mux.Handle("POST "+pathLinks, rpc.Endpoint(maxPeerBody, s.links))
	for path, h := range map[string]http.Handler{
		pathToken:  rpc.Endpoint(maxPeerBody, s.token),
		pathLeave:  rpc.Endpoint(maxPeerBody, s.leave),
		pathRemove: rpc.Endpoint(maxPeerBody, s.remove),
		pathRotate: rpc.Endpoint(maxPeerBody, s.rotate),
		pathLink:   rpc.Endpoint(maxPeerBody, s.changeLinks),
		pathBackup: rpc.Endpoint(maxPeerBody, s.backup),
	} {
		mux.Handle("POST "+path, rpc.RootOnly("change the cluster", h))
	}
	return mux
}

// askPeer is [rpc.Route.Ask], but also records when a node refuses this one for its old CA.
func askPeer[In, Out any](ctx context.Context, s *Server, node string, route rpc.Route[In, Out], in In) (Out, error) {
	out, err := route.Ask(ctx, s.o.Peers, node, in)
	if errors.Is(err, transport.ErrOldCA) {
		s.oldCA.Store(new(time.Now()))
	}
	return out, err
}

const (
	// A request that arrives during an election waits for the new DC. An election takes well under dcWaitTimeout.
	dcWaitTimeout  = 5 * time.Second
	dcPollInterval = 20 * time.Millisecond
)

// awaitDC returns the DC's name, and whether that is this node. The name is "" if no DC appears within dcWaitTimeout.
func (s *Server) awaitDC(ctx context.Context) (name string, self bool) {
	ctx, cancel := context.WithTimeout(ctx, dcWaitTimeout)
	defer cancel()
	poll := time.NewTicker(dcPollInterval)
	defer poll.Stop()
	for {
		if name, self = s.o.Host.DC(); name != "" {
			return name, self
		}
		select {
		case <-ctx.Done():
			return "", false
		case <-poll.C:
		}
	}
}

// onDC calls handle if this node is the DC, and otherwise forwards the request to the DC. A request is forwarded only once.
func onDC[In, Out any](ctx context.Context, s *Server, route rpc.Route[In, Out], in In, handle func(context.Context, In) (Out, error)) (Out, error) {
	var out Out
	dc, self := s.awaitDC(ctx)
	switch {
	case self:
		return handle(ctx, in)
	case dc == "" || dc == s.o.Dir.Identity().Node || rpc.Sender(ctx) != "": // a sender means that the request was forwarded already
		return out, cmp.Or(s.o.Host.Waiting(), refuse(api.CodeNoDC, "there is no DC at the moment: try again in a few seconds; if this persists, see \"crm cluster status\""))
	}
	return askPeer(ctx, s, dc, route, in)
}

func (s *Server) reload() error {
	s.reloading.Lock()
	defer s.reloading.Unlock()
	return s.o.Reload(s.credentials())
}

// auditRequest appends an administrative action to the audit log, with the user or node from ctx.
func (s *Server) auditRequest(ctx context.Context, action, format string, args ...any) error {
	user := api.PeerFrom(ctx).User
	if a := rpc.Sender(ctx); a != "" {
		user = "someone on " + a
	}
	return s.o.Dir.audit(Audit{s.o.Now().UTC(), user, action, fmt.Sprintf(format, args...)})
}
