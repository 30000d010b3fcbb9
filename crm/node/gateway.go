package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"systole/crm/api"
	"systole/crm/api/exit"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/lease"
	"systole/crm/consensus/store"
	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
)

// This file is the way to the cluster's log and to the DC, from any node: it passes requests on to the leader.

// gateway writes into the log and reads from it for all parts of a node. It is safe for concurrent use.
type gateway struct {
	name   string
	timing lease.Timing
	log    *slog.Logger
	store  gatewayStore
	cib    func() *cib.CIB

	fabric  transport.Fabric
	rpc     caller
	checker *tcpChecker

	knownIndex atomic.Uint64          // highest log index that this node's users know to be committed
	leader     atomic.Pointer[leader] // client for the API of the node that leads
}

// close closes the connections to other nodes.
func (g *gateway) close() {
	g.rpc.CloseIdleConnections()
	if l := g.leader.Load(); l != nil {
		l.Close()
	}
}

// proposeResult is the answer to POST /rpc/propose.
type proposeResult struct {
	Reply command.Reply `json:"reply"`
	// Index is a log index at which the entry is applied.
	Index uint64 `json:"index"`
	// Maybe is set if the outcome is unknown, NotLeader if the node does not lead and has done nothing.
	Maybe     string `json:"maybe,omitempty"`
	NotLeader string `json:"not_leader,omitempty"`
	Error     string `json:"error,omitempty"`
}

// propose commits one entry, on this node or through the leader. It makes one attempt; see [gateway.proposeUntilDone] for
// more. If the error wraps [store.ErrMaybe], the entry may be committed; after any other error it is not.
// It does not wait until this node has applied the entry. Whoever reads afterwards must call [gateway.caughtUp].
func (g *gateway) propose(ctx context.Context, e command.Entry) (proposeResult, error) {
	reply, e, err := g.commit(ctx, e, g.store.Propose)
	if err == nil {
		return proposeResult{Reply: reply, Index: g.store.Snapshot().Index}, nil
	}
	away, ok := errors.AsType[*store.NotLeaderError](err)
	if !ok {
		return proposeResult{}, err
	}
	if away.Leader == "" || away.Leader == g.name {
		return proposeResult{}, errNoDC
	}
	var p proposeResult
	if err := g.callLeader(ctx, away.Leader, "/rpc/propose", e, &p); err != nil {
		return proposeResult{}, fmt.Errorf("%w: %w", store.ErrMaybe, err)
	}
	switch {
	case p.Maybe != "":
		return proposeResult{}, fmt.Errorf("%w: %s", store.ErrMaybe, p.Maybe)
	case p.NotLeader != "":
		return proposeResult{}, errNoDC
	case p.Error != "":
		return proposeResult{}, errors.New(p.Error)
	}
	g.noteIndex(p.Index)
	return p, nil
}

// members returns the nodes that have a copy of the log.
func (g *gateway) members() []string {
	var out []string
	for _, s := range g.store.Servers() {
		out = append(out, s.Node)
	}
	return out
}

// pinTries limits the retries of an entry that is pinned to one CIB version and loses a race with another change. It allows for
// that many nodes joining at once.
const pinTries = 20

type proposeFunc func(context.Context, command.Entry) (command.Reply, error)

// commit adapts an entry to the running cluster ([command.Live]) and commits it. If the result depends on the current CIB, the
// leader pins it to that version, and retries after a conflict. Followers adapt it too, because an older leader does not.
func (g *gateway) commit(ctx context.Context, e command.Entry, propose proposeFunc) (command.Reply, command.Entry, error) {
	for range pinTries {
		c := g.cib()
		live, pin, err := command.Live(c, e, g.members())
		leads := g.store.DC().Leader == g.name
		switch {
		case err != nil && leads:
			return command.Reply{Code: exit.Of(err), Msg: err.Error(), Version: c.Version()}, e, nil
		case err != nil:
			live = e
		case pin && leads:
			v, change := c.Version(), *live.Change
			change.Expected = &v
			live.Change = &change
		}
		reply, err := propose(ctx, live)
		if err != nil || !pin || !leads || reply.Code != exit.Old {
			return reply, live, err
		}
	}
	return command.Reply{Code: exit.Old, Msg: "the change repeatedly conflicted with other changes to the CIB: try again", Version: g.cib().Version()}, e, nil
}

// noteIndex records that this node has reported everything up to index as committed, so that later reads include it.
func (g *gateway) noteIndex(index uint64) {
	if g.store.DC().Leader == g.name { // a leader has applied it already, and its index may be from a private copy of the CIB
		return
	}
	known := g.knownIndex.Load()
	for index > known && !g.knownIndex.CompareAndSwap(known, index) {
		known = g.knownIndex.Load()
	}
}

// awaitOwnWrites returns this node's copy of the CIB once it has every change that was committed through this node, so that users read
// their own writes. After detect-within it returns the copy as it is.
func (g *gateway) awaitOwnWrites(ctx context.Context) store.Snapshot {
	s := g.store.Snapshot()
	known := g.knownIndex.Load()
	if s.Index >= known {
		return s
	}
	ctx, cancel := context.WithTimeout(ctx, g.timing.DetectWithin)
	defer cancel()
	if s, err := g.store.WaitIndex(ctx, known); err == nil {
		return s
	}
	return g.store.Snapshot()
}

// callLeader sends a request to the leader. It gives up when that node no longer leads.
func (g *gateway) callLeader(ctx context.Context, leader, path string, in, out any) error {
	ctx, cancel := g.whileLeading(ctx, leader)
	defer cancel()
	return g.rpc.call(ctx, leader, path, in, out)
}

// whileLeading returns a context that ends when the leader changes. A leader that has died never answers, and the
// request can then be sent to the next one.
func (g *gateway) whileLeading(ctx context.Context, leader string) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for {
			d := g.store.DC()
			if d.Leader != leader {
				cancel(fmt.Errorf("%s is no longer the leader", leader))
				return
			}
			select {
			case <-d.Next:
			case <-ctx.Done():
				return
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

// proposeHere commits an entry for another node that takes this one for the leader.
func (g *gateway) proposeHere(ctx context.Context, e command.Entry) proposeResult {
	reply, _, err := g.commit(ctx, e, g.store.ProposeShared)
	if err == nil {
		return proposeResult{Reply: reply, Index: g.store.Snapshot().Index}
	}
	if _, ok := errors.AsType[*store.NotLeaderError](err); ok {
		return proposeResult{NotLeader: err.Error()}
	}
	if errors.Is(err, store.ErrMaybe) {
		return proposeResult{Maybe: err.Error()}
	}
	return proposeResult{Error: err.Error()}
}

// proposeUntilDone proposes an entry again and again until it is committed, the CIB refuses it, or ctx is done. Use it only
// for entries that do no harm if they are committed twice.
func (g *gateway) proposeUntilDone(ctx context.Context, e command.Entry) (proposeResult, error) {
	var p proposeResult
	var err error
	done := wake.Until(ctx, dcRetry, func() (answered bool) {
		p, err = g.propose(ctx, e)
		if err != nil && ctx.Err() == nil {
			g.log.Debug("an entry cannot be written to the replicated log yet", "kind", e.Kind, "err", err)
		}
		return err == nil
	})
	if !done {
		return p, fmt.Errorf("%w (%w)", context.Cause(ctx), err)
	}
	return p, p.Reply.Err()
}

// dcRetry is the pause before the next attempt when there is no DC. After the loss of a DC there is none for a moment.
const dcRetry = 50 * time.Millisecond

// dcWait is how long a request waits for a DC.
const dcWait = 10 * time.Second

// leader is a client for the API of the node that leads.
type leader struct {
	name string
	*api.Client
}

// dc returns the client for the DC; nil when this node is the DC. Its connections stay open until another node leads.
func (g *gateway) dc() (*leader, error) {
	d := g.store.DC()
	switch {
	case d.Active:
		return nil, nil
	case d.Leader == "" || d.Leader == g.name:
		return nil, &api.Error{Code: api.CodeNoDC, Message: errNoDC.Error()}
	}
	known := g.leader.Load()
	if known != nil && known.name == d.Leader {
		return known, nil
	}
	c := &leader{d.Leader, g.client("DC", d.Leader)}
	if old := g.leader.Swap(c); old != nil {
		old.Close()
	}
	return c, nil
}

// client makes a client for the API of another node. Its errors name the node with that role.
func (g *gateway) client(role, node string) *api.Client {
	return api.NewClientDialer(role+" "+node, func(ctx context.Context) (net.Conn, error) { return g.fabric.Dial(ctx, node, transport.ProtoAPI) })
}

// askDC has the DC answer a request: it calls here if this node is the DC, and otherwise there, with a client for the DC. A request
// is forwarded only once.
func askDC[T any](ctx context.Context, g *gateway, here func() (T, error), there func(context.Context, *api.Client) (T, error)) (T, error) {
	var none T
	dc, err := g.dc()
	switch {
	case err != nil:
		return none, err
	case dc == nil:
		return here()
	case api.PeerFrom(ctx).Node != "": // another node took this one for the DC, but the DC has changed
		return none, &api.Error{Code: api.CodeNoDC, Message: errNoDC.Error()}
	}
	ctx, cancel := g.whileLeading(ctx, dc.name)
	defer cancel()
	out, err := there(ctx, dc.Client)
	if unanswered(err) {
		g.checker.noteFailure(dc.name)
	}
	return out, err
}

// unanswered reports whether a request to another node's API has got no answer, not even a refusal.
func unanswered(err error) bool {
	e, ok := errors.AsType[*api.Error](err)
	return ok && e.Code == api.CodeNotConnected || errors.Is(err, context.DeadlineExceeded)
}

// readIndex returns the log index that a node must have applied to answer a read that begins now.
func (g *gateway) readIndex(ctx context.Context) (uint64, error) {
	return g.readIndexWithin(ctx, dcWait)
}

// readIndexWithin is readIndex for a caller that decides how long to wait for a DC.
func (g *gateway) readIndexWithin(ctx context.Context, wait time.Duration) (index uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	wake.Until(ctx, dcRetry, func() (answered bool) {
		index, err = g.store.ReadIndex(ctx)
		if away, ok := errors.AsType[*store.NotLeaderError](err); ok {
			err = errNoDC
			if away.Leader != "" && away.Leader != g.name {
				err = g.callLeader(ctx, away.Leader, "/rpc/index", struct{}{}, &index)
			}
		}
		return err == nil
	})
	return index, err
}

// write commits a user's entry. It waits until there is a DC. After an attempt that may have been committed it tries again
// only for an attribute of this node: that does no harm twice, and an agent would not repeat it before its next monitor.
func (g *gateway) write(ctx context.Context, e command.Entry) (proposeResult, error) {
	ctx, cancel := context.WithTimeout(ctx, dcWait)
	defer cancel()
	var p proposeResult
	var err error
	var uncertain error // of an attempt that may have been committed
	own := e.Attrs != nil && e.Attrs.Node == g.name
	wake.Until(ctx, dcRetry, func() (answered bool) {
		if p, err = g.propose(ctx, e); errors.Is(err, store.ErrMaybe) {
			uncertain = err
			return !own
		}
		return !errors.Is(err, errNoDC)
	})
	switch {
	case err != nil && uncertain != nil:
		return p, &api.Error{Code: api.CodeTemporary, Message: "cannot tell whether the change was made; check before trying again: " + uncertain.Error()}
	case errors.Is(err, errNoDC):
		return p, &api.Error{Code: api.CodeQuorum, Message: errNoDC.Error() + g.noDCRemedy()}
	}
	return p, asAPIError(err)
}

// noDCRemedy is added to errors when no DC came back in time.
func (g *gateway) noDCRemedy() string {
	isAuxiliary := func(s store.Server) bool { return s.Node == g.name && s.Auxiliary }
	if slices.ContainsFunc(g.store.Servers(), isAuxiliary) {
		return `; this node has no vote, so run "crm health" on a node that has one`
	}
	return `; bring back a majority of the voters ("crm cluster status" lists them, and shows what to do)`
}

// entry makes a log entry in the name of the daemon.
func (g *gateway) entry(kind command.Kind) command.Entry {
	return command.OwnEntry(kind, g.name, time.Now())
}

// userEntry makes a log entry with the name of the user who asks.
func (g *gateway) userEntry(ctx context.Context, k command.Kind, client string) command.Entry {
	e := g.entry(k)
	e.User, e.Client = cmp.Or(api.PeerFrom(ctx).User, e.User), cmp.Or(client, e.Client)
	if caller := api.PeerFrom(ctx).Caller; caller != "" {
		e.Client += " for " + caller
	}
	return e
}

var errNoDC = errors.New("there is currently no DC, because no node has been elected by a majority of the voters")
