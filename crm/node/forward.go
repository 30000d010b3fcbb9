package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"systole/crm/api"
	"systole/crm/consensus/store"
	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
)

// This file forwards requests to the DC, the elected node that coordinates the cluster. A user may ask any node, but
// only the DC has the newest state. A request ends when another node is elected, so that it can be sent to that one.

// askDC has the DC answer a request of the API. If this node is the DC, it calls local. Otherwise it calls remote with
// a client for the DC. A request is forwarded only once.
func askDC[T any](
	ctx context.Context, g *gateway, local func() (T, error), remote func(context.Context, *api.Client) (T, error),
) (T, error) {
	var none T
	state := g.store.DC()
	if state.Active {
		return local()
	}
	// If the request was forwarded, another node took this one for the DC, but the DC has changed.
	if !g.isOtherNode(state.Leader) || isForwarded(ctx) {
		return none, apiErrorf(api.CodeNoDC, "%v", errNoDC)
	}
	dc := g.clientForDC(state.Leader)
	ctx, cancel := g.whileLeading(ctx, dc.name)
	defer cancel()
	answer, err := remote(ctx, dc.Client)
	if unanswered(err) {
		g.checker.noteFailure(dc.name)
	}
	return answer, err
}

// isForwarded reports whether the request of ctx comes from another node, and not from a local user.
func isForwarded(ctx context.Context) bool { return api.PeerFrom(ctx).Node != "" }

// isOtherNode reports whether raft has named a leader, and that is not this node.
func (g *gateway) isOtherNode(leader string) bool { return leader != "" && leader != g.name }

// unanswered reports whether a request to another node's API has got no answer, not even a refusal.
func unanswered(err error) bool {
	apiErr, ok := errors.AsType[*api.Error](err)
	notConnected := ok && apiErr.Code == api.CodeNotConnected
	return notConnected || errors.Is(err, context.DeadlineExceeded)
}

// dcClient is a client for the API of the DC.
type dcClient struct {
	name string
	*api.Client
}

// clientForDC returns the client for the DC of that name. Its connections stay open until there is another DC.
func (g *gateway) clientForDC(name string) *dcClient {
	if last := g.lastDC.Load(); last != nil && last.name == name {
		return last
	}
	client := &dcClient{name, g.client("DC", name)}
	if old := g.lastDC.Swap(client); old != nil {
		old.Close()
	}
	return client
}

// client makes a client for the API of another node. Its errors name the node with that role, as in "DC alpha".
func (g *gateway) client(role, node string) *api.Client {
	dial := func(ctx context.Context) (net.Conn, error) { return g.fabric.Dial(ctx, node, transport.ProtoAPI) }
	return api.NewClientDialer(role+" "+node, dial)
}

// close closes the connections to other nodes.
func (g *gateway) close() {
	g.rpc.CloseIdleConnections()
	if last := g.lastDC.Load(); last != nil {
		last.Close()
	}
}

// callLeader sends an internal request to raft's leader. It gives up when that node no longer leads.
func (g *gateway) callLeader(ctx context.Context, leader, path string, in, out any) error {
	ctx, cancel := g.whileLeading(ctx, leader)
	defer cancel()
	return g.rpc.call(ctx, leader, path, in, out)
}

// whileLeading returns a context that ends when the leader changes, because a leader that has died never answers.
func (g *gateway) whileLeading(ctx context.Context, leader string) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for {
			state := g.store.DC()
			if state.Leader != leader {
				cancel(fmt.Errorf("%s is no longer the leader", leader))
				return
			}
			if !wake.On(ctx, state.Next) {
				return
			}
		}
	}()
	return ctx, func() { cancel(nil) }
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
		if notLeader, ok := errors.AsType[*store.NotLeaderError](err); ok {
			err = errNoDC
			if g.isOtherNode(notLeader.Leader) {
				err = g.callLeader(ctx, notLeader.Leader, "/rpc/index", struct{}{}, &index)
			}
		}
		return err == nil
	})
	return index, err
}
