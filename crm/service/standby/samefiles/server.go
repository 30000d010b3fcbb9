package samefiles

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/readiness"
	"systole/crm/readiness/accounts"
	"systole/crm/service/cluster"
	"systole/crm/service/rpc"
	"systole/crm/service/standby/localaccounts"
	"systole/crm/view/lists"
)

// This file has the HTTP API: "diff" and "copy" for the crm command, and "scan", "read" and "apply" for the other daemons.

// ErrNoAnswer means that a node is unreachable.
var ErrNoAnswer = errors.New("no answer")

// Server answers for this node's files, and asks the other nodes on behalf of a tool. Fill it in, call [Server.Mount],
// and serve [Server.AdminHandler] to the tools. It never copies a file unasked, and is safe for concurrent use.
type Server struct {
	Node string
	// StateDir and RunDir are the daemon's own directories. Old versions are kept below StateDir.
	StateDir, RunDir string
	CIB              func() *cib.CIB
	Members          func() []cluster.Member
	// CatchUp waits until CIB has the change that the user may just have made.
	CatchUp func(context.Context)
	// Peers is an HTTP client whose URL host is a node name.
	Peers    *http.Client
	Services Services
	Accounts *localaccounts.Machine
	Log      *slog.Logger

	root       string // tests give each node a directory for "/"
	installing atomic.Bool
	documents  documentCache
}

// AdminPrefix is where [Server.AdminHandler] is mounted.
const AdminPrefix = api.PathCluster + "files/"

var (
	scanRoute  = rpc.Route[Scope, Listing]{Path: rpc.Prefix + "files/scan"}
	readRoute  = rpc.Route[readRequest, file]{Path: rpc.Prefix + "files/read"}
	applyRoute = rpc.Route[Comparison, Outcome]{Path: rpc.Prefix + "files/apply"}
	namedRoute = rpc.Route[[]string, []string]{Path: rpc.Prefix + "files/named"}
	rootsRoute = rpc.Route[[]string, []string]{Path: rpc.Prefix + "files/roots"}
)

const (
	compareWithin = 30 * time.Second
	copyWithin    = 10 * time.Minute // each file is synced, perhaps to a slow disk
)

// Mount adds the routes that other nodes ask.
func (s *Server) Mount(mux *rpc.Mux) {
	scanRoute.Mount(mux, s.scan)
	readRoute.Mount(mux, s.read)
	applyRoute.Mount(mux, s.install)
	namedRoute.Mount(mux, s.Services.Files)
	rootsRoute.Mount(mux, s.Services.DocumentRoots)
	s.mountAccounts(mux)
}

// AdminHandler answers [Diff] and [Copy], for root only.
func (s *Server) AdminHandler() http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST "+AdminPrefix+"diff", rpc.Endpoint(api.MaxBody, s.diff))
	mux.Handle("POST "+AdminPrefix+"apply", rpc.Endpoint(api.MaxBody, s.copy))
	return rpc.RootOnly("compare or copy files", mux)
}

// Diff compares files through a running daemon.
func Diff(ctx context.Context, c *api.Client, r Request) (all []Comparison, err error) {
	err = c.Do(ctx, http.MethodPost, AdminPrefix+"diff", r, &all)
	return all, err
}

// Copy makes the target's files equal to the source's, for the differences that [Diff] has found, unless that breaks a resource.
func Copy(ctx context.Context, c *api.Client, found Comparison) (outcome Outcome, err error) {
	err = c.Do(ctx, http.MethodPost, AdminPrefix+"apply", found, &outcome)
	return outcome, err
}

// ask sends a request to a node, or calls local if that is this node. An unreachable node gives [ErrNoAnswer].
func ask[In, Out any](ctx context.Context, s *Server, node string, route rpc.Route[In, Out], local func(context.Context, In) (Out, error), in In) (Out, error) {
	out, err := route.Local(s.Node, local).Ask(ctx, s.Peers, node, in)
	refusal, answered := errors.AsType[*api.Error](err)
	switch {
	case err == nil:
		return out, nil
	case ctx.Err() != nil:
		return out, fmt.Errorf("%w from %s in time", ErrNoAnswer, node)
	case node == s.Node, answered && refusal.Code == api.CodeError:
		return out, fmt.Errorf("on %s: %w", node, err)
	}
	return out, fmt.Errorf("%w: %w", ErrNoAnswer, err)
}

func (s *Server) tree(scope Scope) *tree {
	return newTree(s.root, append([]string{"/proc", "/sys", "/dev", s.StateDir, s.RunDir}, scope.MountPoints...), scope.Except)
}

// Scope is what is compared: all that the patterns match, except for what is at or below the mount points.
type Scope struct {
	Patterns, MountPoints []string
	Except                []string `json:",omitempty"`
	// DocumentRoots are compared as far as the limits allow.
	DocumentRoots []string `json:",omitempty"`
	// Units are the IDs of systemd resources and web servers. The files that they name are compared too.
	Units []string `json:"-"`
	// Accounts say whose accounts are compared.
	Accounts []accounts.Storage `json:"-"`

	isForCommand bool // a user waits, and gets a new search for the owners
}

// In returns the scope with the mount points and exceptions that a cluster leaves out of all comparisons.
func (s Scope) In(c *readiness.Cluster) Scope {
	s.MountPoints, s.Except = c.MountPoints(), c.Exceptions()
	return s
}

// fromUnits returns the paths that the units name on any of some nodes.
func (s *Server) fromUnits(ctx context.Context, route rpc.Route[[]string, []string], local func(context.Context, []string) ([]string, error),
	units []string, nodes ...string) (patterns []string, _ error) {
	if units == nil {
		return nil, nil
	}
	for _, node := range nodes {
		there, err := ask(ctx, s, node, route, local, units)
		if err != nil {
			return nil, err
		}
		patterns = append(patterns, there...)
	}
	return patterns, nil
}

func (s *Server) scan(ctx context.Context, scope Scope) (Listing, error) {
	t := s.tree(scope)
	found, err := t.scan(ctx, scope.Patterns)
	if err != nil {
		return nil, err
	}
	return found, t.addDocuments(ctx, found, scope.DocumentRoots, &s.documents)
}

// Compare finds the differences between two nodes.
func (s *Server) Compare(ctx context.Context, from, to string, scope Scope) (Comparison, error) {
	c := Comparison{From: from, To: to}
	keyFiles, err := s.addAccounts(ctx, &c, scope)
	if err != nil {
		return c, err
	}
	ctx, cancel := context.WithTimeout(ctx, compareWithin)
	defer cancel()
	named, err := s.fromUnits(ctx, namedRoute, s.Services.Files, scope.Units, from, to)
	if err != nil {
		return c, err
	}
	roots, err := s.fromUnits(ctx, rootsRoute, s.Services.DocumentRoots, scope.Units, from, to)
	if err != nil {
		return c, err
	}
	scope.Patterns, scope.DocumentRoots = slices.Concat(scope.Patterns, named, keyFiles), lists.SortedSet(roots)
	source, err := ask(ctx, s, from, scanRoute, s.scan, scope)
	if err != nil {
		return c, err
	}
	target, err := ask(ctx, s, to, scanRoute, s.scan, scope)
	if err != nil {
		return c, err
	}
	c.Differences, c.DocumentRoots = differences(source, target), scope.DocumentRoots
	return c, nil
}

type readRequest struct {
	Path string
	// Display asks for the file only if its lines may be shown. Otherwise the answer is an absent file.
	Display bool
}

func (s *Server) read(_ context.Context, r readRequest) (file, error) {
	t := s.tree(Scope{})
	if err := t.checkPath(r.Path); err != nil {
		return file{}, err
	}
	f, err := t.read(r.Path)
	if r.Display && !(t.worldReadable(r.Path) && printable(r.Path, f.Contents)) {
		return file{}, err
	}
	return f, err
}

func (s *Server) diff(ctx context.Context, r Request) (all []Comparison, err error) {
	r.From = cmp.Or(r.From, s.Node)
	s.CatchUp(ctx)
	config := readiness.Read(s.CIB().Root(), time.Now())
	if err := s.checkNodes(r.From, r.To); err != nil {
		return nil, err
	}
	for i, text := range r.Paths {
		r.Paths[i], err = readiness.ParsePattern(text)
		if err == nil {
			err = s.tree(Scope{}.In(config)).checkPath(r.Paths[i])
		}
		if err != nil {
			return nil, usageError("%v", err)
		}
	}
	fileLists, err := r.fileLists(config)
	if err != nil {
		return nil, err
	}
	scopes, err := r.pairings(fileLists, s.Workers())
	if err != nil {
		return nil, err
	}
	for _, pair := range slices.SortedFunc(maps.Keys(scopes), pairing.compare) {
		scope := scopes[pair].In(config)
		scope.isForCommand = true
		c, err := s.Compare(ctx, pair.from, pair.to, scope)
		if err != nil {
			c.Error = err.Error()
		}
		if r.Display {
			s.addLines(ctx, c)
		} else if r.isForAllFiles() && len(c.Differences) > 0 { // a copy follows: do not mix the files of two package versions
			if skew := s.Services.Upgrading(ctx, c.From, c.To); skew != "" {
				c.Error = skew + "; finish the upgrade first, or name the paths to copy"
			}
		}
		all = append(all, c)
	}
	return all, nil
}

// Workers returns the names of the members that are not witnesses, in order.
func (s *Server) Workers() (nodes []string) {
	for _, m := range s.Members() {
		if !m.Witness {
			nodes = append(nodes, m.Name)
		}
	}
	slices.Sort(nodes)
	return nodes
}

func (s *Server) checkNodes(from, to string) error {
	if from == to {
		return usageError("%s is both the source and the target; name another node with --from or --to", from)
	}
	for _, node := range []string{from, to} {
		if node != "" && !slices.ContainsFunc(s.Members(), func(m cluster.Member) bool { return m.Name == node }) {
			return &api.Error{Code: api.CodeNoSuch, Message: fmt.Sprintf("there is no node %q; \"crm node show\" lists the nodes", node)}
		}
	}
	return nil
}

// addLines fills in the lines of the files that both nodes allow to be shown.
func (s *Server) addLines(ctx context.Context, c Comparison) {
	ctx, cancel := context.WithTimeout(ctx, compareWithin)
	defer cancel()
	for i, d := range c.Differences {
		if !d.contentsDiffer() {
			continue
		}
		request := readRequest{Path: d.Path, Display: true}
		from, fromErr := ask(ctx, s, c.From, readRoute, s.read, request)
		to, toErr := ask(ctx, s, c.To, readRoute, s.read, request)
		if fromErr == nil && toErr == nil && from.Kind == File && to.Kind == File {
			c.Differences[i].Lines = append(linesOnlyIn(c.From, from.Contents, to.Contents), linesOnlyIn(c.To, to.Contents, from.Contents)...)
		}
	}
}

// copy has the target node install the differences.
func (s *Server) copy(ctx context.Context, c Comparison) (Outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, copyWithin)
	defer cancel()
	if err := s.checkNodes(c.From, c.To); err != nil {
		return Outcome{}, err
	}
	return ask(ctx, s, c.To, applyRoute, s.install, c)
}

// install makes this node's files equal to the source's. Once it has begun to write, it continues if the caller disconnects.
func (s *Server) install(ctx context.Context, c Comparison) (Outcome, error) {
	if !s.installing.CompareAndSwap(false, true) {
		return Outcome{}, errors.New("nothing was copied: another copy is in progress; try again")
	}
	defer s.installing.Store(false)
	kept := filepath.Join(s.StateDir, "replaced", time.Now().UTC().Format("20060102T150405.000000Z"))
	if len(c.AccountChanges()) == 0 {
		return s.installFiles(ctx, c, kept)
	}
	if err := s.installAccounts(ctx, c, kept); err != nil { // first, because they may own the files
		return Outcome{}, fmt.Errorf("the accounts were not copied, and no file was: %v", err)
	}
	s.Log.Info("accounts were copied to this node", "peer", c.From, "count", len(c.AccountChanges()), "kept", kept)
	if len(c.Differences) == 0 {
		return Outcome{Kept: kept}, nil
	}
	outcome, err := s.installFiles(ctx, c, kept)
	if err != nil {
		return Outcome{}, fmt.Errorf("the accounts were copied; of the files, %w", err)
	}
	return Outcome{kept, outcome.Notes}, nil
}

func (s *Server) installFiles(ctx context.Context, c Comparison, kept string) (Outcome, error) {
	in := installation{
		tree:   s.tree(Scope{}.In(readiness.Read(s.CIB().Root(), time.Now()))),
		fetch:  func(r readRequest) (file, error) { return ask(ctx, s, c.From, readRoute, s.read, r) },
		wanted: map[string]file{},
		old:    map[string]file{},

		hasNewAccounts: len(c.AccountChanges()) > 0,
	}
	if err := in.prepare(c.Differences); err != nil {
		return Outcome{}, fmt.Errorf("nothing was copied: %v", err)
	}
	trial, err := s.Services.Try(ctx, in.paths())
	if err != nil {
		return Outcome{}, fmt.Errorf("nothing was copied: %v", err)
	}
	trial = s.withSSHD(ctx, trial, in.paths())
	if len(in.old) == 0 {
		kept = ""
	}
	if err := in.saveOld(s.root + kept); err != nil {
		return Outcome{}, fmt.Errorf("nothing was copied, because the old versions cannot be kept: %w", err)
	}
	if err := in.apply(); err != nil {
		return Outcome{}, fmt.Errorf("the copy is incomplete: %w; fix that, and run the command again", err)
	}
	lasting, cancel := context.WithTimeout(context.WithoutCancel(ctx), copyWithin)
	defer cancel()
	notes, err := trial.Adopt(lasting)
	if err != nil {
		s.Log.Warn("copied files do not work on this node, and the old ones are restored", "peer", c.From, "kept", kept)
		return Outcome{}, in.undo(lasting, trial, err, kept)
	}
	s.Log.Info("files were copied to this node", "peer", c.From, "count", len(c.Differences), "kept", kept)
	return Outcome{kept, notes}, nil
}
