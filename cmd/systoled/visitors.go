package main

import (
	"context"
	"slices"
	"time"

	"systole/agents/entrance"
	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
	"systole/crm/service/lvs/drainorders"
)

// This file looks after the visitors of a planned move: it connects the orders that hold them back, and keeps a leaving daemon
// alive until it has passed them on.

// visitors returns the server that forwards orders to drain a web entrance between nodes. It may be created before the agents.
func (d *daemon) visitors(late *lateNode) drainorders.Server {
	obey := func(ctx context.Context, o entrance.Order) error { return d.agents.Obey(ctx, o) }
	return drainorders.Server{Node: d.id.Node, Status: late.status, Obey: obey, Peers: d.peerClient()}
}

// visitorsTimeout bounds what the waiting visitors add to a shutdown.
const visitorsTimeout = 15 * time.Second

func (d *daemon) awaitWaitingVisitors() {
	ctx, cancel := context.WithTimeout(context.Background(), visitorsTimeout)
	defer cancel()
	wake.Until(ctx, 50*time.Millisecond, func() bool { return !d.agents.HasWaitingVisitors() })
}

// hearsAPeer reports whether there is another node that may take the addresses over.
func (d *daemon) hearsAPeer() bool {
	isHeard := func(l transport.Link) bool { return time.Since(l.Heard) < d.timing.DetectWithin }
	return slices.ContainsFunc(d.fabric.Peers(), func(node string) bool { return slices.ContainsFunc(d.fabric.Peer(node).Links, isHeard) })
}
