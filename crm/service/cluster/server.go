package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/transport"
)

// ServerOptions are the arguments of [NewServer].
type ServerOptions struct {
	Dir  *Dir
	Host Host
	// Network has the links; nil only in tests that do not ask for them.
	Network Network
	// Reload is called with new credentials, in order: give them to the fabric
	// (Secure.Reload) and the keys to membership (SetKeys).
	Reload func(transport.Credentials) error
	// Peers is an HTTP client whose URL host is a node name, over ProtoRPC
	// (transport.RoundTripper); it must find the nodes of Dir.Members too.
	Peers *http.Client
	// Secrets exports the secrets for a backup, and returns their number. It may be nil.
	Secrets func() (plain Secret, count int, err error)
	// SyncSecrets exchanges secrets with all other nodes, and fails if none has taken this node's; may be nil.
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
	removing  sync.Map                                        // the node that is being taken out, and must not enter before it is revoked
	reloading sync.Mutex                                      // keeps Reload calls in the order of what they hand over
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

// JoinHandler answers on ProtoJoin; peers there have no certificate.
func (s *Server) JoinHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+joinPath, api.Endpoint(maxJoinRequest, s.handleJoin))
	mux.Handle("POST "+callBackPath, api.Endpoint(maxJoinRequest, s.callBack))
	return mux
}

// PeerPrefix is where PeerHandler is mounted.
const PeerPrefix = "/rpc/cluster/"

// maxPeerBody bounds what nodes send each other here: a trust of many CAs and removals.
const maxPeerBody = 1 << 20

// PeerHandler answers below PeerPrefix on ProtoRPC, to other nodes; serve it
// with transport.ConnContext.
func (s *Server) PeerHandler() http.Handler {
	mux := http.NewServeMux()
	answer := func(verb string, h http.Handler) { mux.Handle("POST "+PeerPrefix+verb, h) }
	answer(verbHello, api.Endpoint(maxPeerBody, s.hello))
	answer(verbTrust, api.Endpoint(maxPeerBody, s.handleTrustPull))
	answer(verbAdopt, api.Endpoint(maxPeerBody, s.handleTrustPush))
	answer(verbRenew, api.Endpoint(maxPeerBody, s.renewFor))
	answer(verbCAKey, api.Endpoint(maxPeerBody, s.giveCAKey))
	answer(verbEnter, api.Endpoint(maxPeerBody, s.admit))
	answer(verbDepart, api.Endpoint(maxPeerBody, s.depart))
	// The remaining requests come from users, and are forwarded by a member.
	answer(verbToken, s.MembersOnly(api.Endpoint(maxPeerBody, s.token)))
	answer(verbRemove, s.MembersOnly(api.Endpoint(maxPeerBody, s.remove)))
	answer(verbRotate, s.MembersOnly(api.Endpoint(maxPeerBody, s.rotate)))
	answer(verbWelcome, s.MembersOnly(api.Endpoint(maxPeerBody, s.handleJoinAsIssuer)))
	answer(verbCallBack, s.MembersOnly(api.Endpoint(maxPeerBody, s.callBackHere)))
	answer(verbLinks, s.MembersOnly(api.Endpoint(maxPeerBody, s.ownLinks)))
	answer(verbUseLinks, s.MembersOnly(api.Endpoint(maxPeerBody, s.useLinks)))
	return withPeer(mux)
}

// AdminHandler serves the requests of [Admin], as api.Handler.Cluster.
func (s *Server) AdminHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+pathStatus, api.Endpoint(maxPeerBody, s.status))
	mux.Handle("POST "+pathLinks, api.Endpoint(maxPeerBody, s.links))
	for path, h := range map[string]http.Handler{
		pathToken:  api.Endpoint(maxPeerBody, s.token),
		pathLeave:  api.Endpoint(maxPeerBody, s.leave),
		pathRemove: api.Endpoint(maxPeerBody, s.remove),
		pathRotate: api.Endpoint(maxPeerBody, s.rotate),
		pathLink:   api.Endpoint(maxPeerBody, s.changeLinks),
		pathBackup: api.Endpoint(maxPeerBody, s.backup),
	} {
		mux.Handle("POST "+path, api.RootOnly("change the cluster", h))
	}
	return mux
}

// The verbs of PeerHandler.
const (
	verbHello    = "hello"
	verbTrust    = "trust"
	verbAdopt    = "adopt"
	verbRenew    = "renew"
	verbCAKey    = "ca-key"
	verbEnter    = "enter"
	verbDepart   = "depart"
	verbToken    = "token"
	verbRemove   = "remove"
	verbRotate   = "rotate-keys"
	verbLinks    = "links"
	verbUseLinks = "use-links"
	verbWelcome  = "welcome"
	verbCallBack = "call-back"
)

type peerName struct{}

// withPeer puts the name the certificate vouches for into the context.
func withPeer(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), peerName{}, transport.RequestPeer(r))))
	})
}

// requestingNode returns the node that has sent the current request to PeerHandler, or "" for any other request.
func requestingNode(ctx context.Context) string {
	name, _ := ctx.Value(peerName{}).(string)
	return name
}

// callPeer asks another node.
func (s *Server) callPeer(ctx context.Context, node, verb string, in, out any) error {
	err := api.AskNode(ctx, s.o.Peers, node, PeerPrefix+verb, maxPeerBody, in, out)
	if errors.Is(err, transport.ErrOldCA) {
		s.oldCA.Store(new(time.Now()))
	}
	return err
}

// An election takes well under dcWaitTimeout; whoever asks during one waits, and is
// not sent away to try again.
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

// onDC calls here if this node is the DC, and otherwise forwards the request to the DC, but never a second time.
func onDC[In, Out any](ctx context.Context, s *Server, verb string, in In, here func(context.Context, In) (Out, error)) (Out, error) {
	var out Out
	dc, self := s.awaitDC(ctx)
	switch {
	case self:
		return here(ctx, in)
	case dc == "" || dc == s.o.Dir.Identity().Node || requestingNode(ctx) != "": // if it was passed on already, the DC has changed meanwhile
		return out, cmp.Or(s.o.Host.Waiting(), refuse(api.CodeNoDC, "there is no DC at the moment: try again in a few seconds; if this persists, see \"crm cluster status\""))
	}
	return out, s.callPeer(ctx, dc, verb, in, &out)
}

// reload passes the current credentials to ServerOptions.Reload.
func (s *Server) reload() error {
	s.reloading.Lock()
	defer s.reloading.Unlock()
	return s.o.Reload(s.credentials())
}

// auditRequest appends an administrative action to the audit log, with the user or node from ctx.
func (s *Server) auditRequest(ctx context.Context, action, format string, args ...any) error {
	user := api.PeerFrom(ctx).User
	if a := requestingNode(ctx); a != "" {
		user = "someone on " + a
	}
	return s.o.Dir.audit(Audit{s.o.Now().UTC(), user, action, fmt.Sprintf(format, args...)})
}
