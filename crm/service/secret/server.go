package secret

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/command"
	"systole/crm/consensus/wake"
	"systole/crm/service/cluster"
	"systole/crm/service/rpc"
)

// ServerOptions are the arguments of [NewServer].
type ServerOptions struct {
	Vault *Vault
	// Node is this node's name.
	Node string
	// Members lists the nodes of the cluster.
	Members func() []cluster.Member
	// Peers is an HTTP client whose URL host is a node name, over ProtoRPC.
	Peers *http.Client
	Log   *slog.Logger
	// Remember writes an event into the cluster's history; it may be nil.
	Remember func(context.Context, command.Told)
}

// Server replicates the [Vault]: it pushes local changes to all nodes, and pulls what this node has missed.
type Server struct {
	o ServerOptions
}

// NewServer makes a Server; mount its handlers and call Run.
func NewServer(o ServerOptions) *Server { return &Server{o} }

// AdminPrefix is where [Server.AdminHandler] is mounted.
const AdminPrefix = api.PathCluster + "secret/"

var (
	pullRoute = rpc.Route[[]Entry, []Entry]{Path: rpc.Prefix + "secret/since"} // sends the known versions, and gets newer entries
	pushRoute = rpc.Route[[]Entry, struct{}]{Path: rpc.Prefix + "secret/take"}
)

// Run pulls missed changes from the other nodes until ctx is done, at intervals that double up to maxPullInterval.
func (s *Server) Run(ctx context.Context) error {
	for wait := firstInterval; ; wait = min(2*wait, maxPullInterval) {
		s.pull(ctx)
		if !wake.Sleep(ctx, wait) {
			return nil
		}
	}
}

const (
	firstInterval   = 500 * time.Millisecond
	maxPullInterval = 15 * time.Second
	// peerTimeout bounds one question to a node.
	peerTimeout = 5 * time.Second
)

// others returns the names of all other nodes. That includes witnesses (nodes that only vote), whose copy may be the last one.
func (s *Server) others() (names []string) {
	for _, m := range s.o.Members() {
		if m.Name != s.o.Node {
			names = append(names, m.Name)
		}
	}
	return names
}

// pull fetches newer entries from all other nodes. Errors are only logged, because Run pulls again later.
func (s *Server) pull(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	known := s.o.Vault.snapshot().versions()
	var wait sync.WaitGroup
	for _, node := range s.others() {
		wait.Go(func() { // not AskAll: a node that is down must not delay the entries of the others
			newer, err := pullRoute.Ask(ctx, s.o.Peers, node, known)
			if err == nil && len(newer) > 0 {
				_, err = s.o.Vault.take(newer)
			}
			if err != nil {
				s.o.Log.Debug("secrets could not be fetched", "peer", node, "err", err)
			}
		})
	}
	wait.Wait()
}

// push sends entries to all other nodes, and returns the names of the nodes that did not accept them.
func (s *Server) push(ctx context.Context, entries []Entry) (late []string) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	for _, reply := range pushRoute.AskAll(ctx, s.o.Peers, s.others(), entries) {
		if reply.Err != nil {
			late = append(late, reply.Node)
		}
	}
	slices.Sort(late)
	return late
}

// Mount adds the routes that other nodes ask.
func (s *Server) Mount(mux *rpc.Mux) {
	pullRoute.Mount(mux, func(_ context.Context, known []Entry) ([]Entry, error) {
		return s.o.Vault.snapshot().newerThan(known), nil
	})
	pushRoute.Mount(mux, func(_ context.Context, entries []Entry) (struct{}, error) {
		changed, err := s.o.Vault.take(entries)
		if changed {
			s.o.Log.Info("secrets changed", "count", len(entries))
		}
		return struct{}{}, err
	})
}

// AdminHandler answers [Admin] below AdminPrefix, to root only: the daemon's group must not read secrets.
func (s *Server) AdminHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+AdminPrefix+"set", rpc.Endpoint(api.MaxBody, s.set))
	mux.Handle("POST "+AdminPrefix+"get", rpc.Endpoint(api.MaxBody, s.get))
	mux.Handle("POST "+AdminPrefix+"here", rpc.Endpoint(api.MaxBody, s.here))
	mux.Handle("POST "+AdminPrefix+"list", rpc.Endpoint(api.MaxBody, s.list))
	mux.Handle("POST "+AdminPrefix+"sync", rpc.Endpoint(api.MaxBody, s.sync))
	return rpc.RootOnly("see or change secrets", mux)
}

// Change asks for a secret to be set or deleted.
type Change struct {
	Key
	Value  cluster.Secret `json:"value,omitempty"`
	Delete bool           `json:"delete,omitempty"`
}

// Spread is the result of a push. Late lists the nodes that did not receive it; they pull the change when they are back.
type Spread struct {
	Late []string `json:"late,omitempty"`
}

// Value is a secret's value.
type Value struct {
	Value cluster.Secret `json:"value"`
}

// set stores a user's change here, and pushes it to all other nodes.
func (s *Server) set(ctx context.Context, c Change) (Spread, error) {
	s.pull(ctx) // so that the new version is higher than that of any change on a reachable node
	_, known := s.o.Vault.Get(c.Key)
	if c.Delete && !known {
		return Spread{}, notSet(c.Key)
	}
	e, err := s.o.Vault.put(c.Key, c.Value, c.Delete, s.o.Node, time.Now())
	if err != nil {
		return Spread{}, &api.Error{Code: api.CodeUsage, Message: err.Error()}
	}
	s.o.Log.Info("secret changed", "rsc", c.Resource, "name", c.Parameter, "deleted", c.Delete, "user", api.PeerFrom(ctx).User)
	late := s.push(ctx, []Entry{e})
	if s.o.Remember != nil {
		s.o.Remember(ctx, c.event(api.PeerFrom(ctx), known))
	}
	return Spread{late}, nil
}

// event returns the history event for the change. existed is true if the secret was set before.
func (c Change) event(by api.Peer, existed bool) command.Told {
	t := command.Told{Kind: string(api.EventChange), Time: time.Now(), User: by.User}
	verb, object := "set", fmt.Sprintf("secret %q of %s", c.Parameter, c.Resource)
	switch {
	case c.Resource != Accounts:
		t.Resources = []string{c.Resource}
	case existed:
		verb, object = "changed the password of", "console account "+c.Parameter
	default:
		verb, object = "created", "console account "+c.Parameter
	}
	if c.Delete {
		verb = "deleted"
	}
	t.Text = fmt.Sprintf("%s %s %s", by.Called(), verb, object)
	return t
}

// Listed is a secret without its value.
type Listed struct {
	Parameter string    `json:"parameter"`
	Changed   time.Time `json:"changed"`
}

func (s *Server) list(ctx context.Context, resource string) (all []Listed, _ error) {
	s.pull(ctx)
	for _, e := range s.o.Vault.snapshot().list() {
		if e.Resource == resource && !e.Deleted {
			all = append(all, Listed{e.Parameter, time.UnixMicro(int64(e.Version))})
		}
	}
	return all, nil
}

// get returns a secret. If the local vault lacks it, get pulls from the other nodes and tries again.
func (s *Server) get(ctx context.Context, k Key) (Value, error) {
	v, err := s.here(ctx, k)
	if err != nil {
		s.pull(ctx)
		return s.here(ctx, k)
	}
	return v, nil
}

func (s *Server) here(_ context.Context, k Key) (Value, error) {
	v, ok := s.o.Vault.Get(k)
	if !ok {
		return Value{}, notSet(k)
	}
	return Value{v}, nil
}

func (s *Server) sync(ctx context.Context, _ struct{}) (Spread, error) {
	s.pull(ctx)
	return Spread{s.push(ctx, s.o.Vault.snapshot().list())}, nil
}

// Sync exchanges secrets with all other nodes. It fails if this node has secrets, and no other node has accepted them.
func (s *Server) Sync(ctx context.Context) error {
	spread, err := s.sync(ctx, struct{}{})
	if len(s.o.Vault.snapshot()) > 0 && len(spread.Late) == len(s.others()) {
		return errors.New("no other node has received the secrets; try again when another node is online")
	}
	return err
}

func notSet(k Key) error {
	return &api.Error{Code: api.CodeNoSuch, Message: fmt.Sprintf("resource %s has no secret %q: set it with \"crm resource secret set\"", k.Resource, k.Parameter)}
}

// Admin is the client of [Server.AdminHandler]. It reads and changes secrets through a running daemon.
type Admin struct{ API *api.Client }

// Set sets or deletes a secret on all nodes.
func (a Admin) Set(ctx context.Context, c Change) (Spread, error) {
	return post[Spread](ctx, a, "set", c)
}

// Get returns a secret's value.
func (a Admin) Get(ctx context.Context, k Key) (Value, error) {
	return post[Value](ctx, a, "get", k)
}

// Here returns a secret from the local vault only. It asks no other node, so a missing secret takes no longer than a known one.
func (a Admin) Here(ctx context.Context, k Key) (Value, error) {
	return post[Value](ctx, a, "here", k)
}

// List returns the secrets of a resource, in the order of their names.
func (a Admin) List(ctx context.Context, resource string) ([]Listed, error) {
	return post[[]Listed](ctx, a, "list", resource)
}

// Sync makes the daemon pull from all nodes, and then push all its secrets to them.
func (a Admin) Sync(ctx context.Context) (Spread, error) {
	return post[Spread](ctx, a, "sync", struct{}{})
}

func post[Out any](ctx context.Context, a Admin, verb string, in any) (out Out, err error) {
	err = a.API.Do(ctx, http.MethodPost, AdminPrefix+verb, in, &out)
	return out, err
}

// String names the nodes that are late, or returns "" if there are none.
func (s Spread) String() string {
	if len(s.Late) == 0 {
		return ""
	}
	return fmt.Sprintf("no response from %s; each of these nodes will fetch the secret when it comes back online", strings.Join(s.Late, ", "))
}
