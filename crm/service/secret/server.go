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
	"systole/crm/command"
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

// others returns the names of all other nodes. A witness keeps the secrets too: it may be the survivor.
func (s *Server) others() (names []string) {
	for _, m := range s.o.Members() {
		if m.Name != s.o.Node {
			names = append(names, m.Name)
		}
	}
	return names
}

// pull asks all others for newer entries. One that does not answer is asked again later.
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

// push sends entries to all others and names those that did not take them.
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
	mux.Handle("POST "+AdminPrefix+"set", api.Endpoint(api.MaxBody, s.set))
	mux.Handle("POST "+AdminPrefix+"get", api.Endpoint(api.MaxBody, s.get))
	mux.Handle("POST "+AdminPrefix+"here", api.Endpoint(api.MaxBody, s.here))
	mux.Handle("POST "+AdminPrefix+"list", api.Endpoint(api.MaxBody, s.list))
	mux.Handle("POST "+AdminPrefix+"sync", api.Endpoint(api.MaxBody, s.sync))
	return api.RootOnly("see or change secrets", mux)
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
	s.pull(ctx) // so that the version is above all that can be known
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

// event returns the history event for the change. known is true if the secret existed before.
func (c Change) event(by api.Peer, known bool) command.Told {
	t := command.Told{Kind: string(api.EventChange), Time: time.Now(), User: by.User}
	did, what := "set", fmt.Sprintf("secret %q of %s", c.Parameter, c.Resource)
	switch {
	case c.Resource != Accounts:
		t.Resources = []string{c.Resource}
	case known:
		did, what = "changed the password of", "console account "+c.Parameter
	default:
		did, what = "created", "console account "+c.Parameter
	}
	if c.Delete {
		did = "deleted"
	}
	t.Text = fmt.Sprintf("%s %s %s", by.Called(), did, what)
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

// Sync exchanges secrets with all other nodes. It fails if this node has some, and no other has taken them.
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

// Admin changes secrets through a running daemon; it is a thin client of
// [Server.AdminHandler].
type Admin struct{ API *api.Client }

// Set sets or deletes a secret on all nodes.
func (a Admin) Set(ctx context.Context, c Change) (Spread, error) {
	var out Spread
	err := a.API.Do(ctx, http.MethodPost, AdminPrefix+"set", c, &out)
	return out, err
}

// Get returns a secret's value.
func (a Admin) Get(ctx context.Context, k Key) (Value, error) {
	var out Value
	err := a.API.Do(ctx, http.MethodPost, AdminPrefix+"get", k, &out)
	return out, err
}

// Here returns a secret from the local vault only. It asks no other node, so a missing secret takes no longer than a known one.
func (a Admin) Here(ctx context.Context, k Key) (Value, error) {
	var out Value
	err := a.API.Do(ctx, http.MethodPost, AdminPrefix+"here", k, &out)
	return out, err
}

// List returns the secrets of a resource, in the order of their names.
func (a Admin) List(ctx context.Context, resource string) (all []Listed, _ error) {
	err := a.API.Do(ctx, http.MethodPost, AdminPrefix+"list", resource, &all)
	return all, err
}

// Sync sends everything to all nodes.
func (a Admin) Sync(ctx context.Context) (Spread, error) {
	var out Spread
	err := a.API.Do(ctx, http.MethodPost, AdminPrefix+"sync", struct{}{}, &out)
	return out, err
}

// String names the nodes that are late, or returns "" if there are none.
func (s Spread) String() string {
	if len(s.Late) == 0 {
		return ""
	}
	return fmt.Sprintf("no response from %s; each of these nodes will fetch the secret when it comes back online", strings.Join(s.Late, ", "))
}
