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

// This file looks after the visitors of a planned move: the clients that try to connect while a site or a virtual IP
// changes nodes. It connects the agents to the orders that hold those clients back, and keeps a daemon that is shutting
// down alive until it has passed their packets on to the next owner of the address.

// visitors returns the server that carries the orders of the agent "entrance", which pauses a load-balanced site,
// between nodes. It may be created before the agents, because obey reads d.agents only when it is called.
func (d *daemon) visitors(late *lateNode) drainorders.Server {
	obey := func(ctx context.Context, o entrance.Order) error { return d.agents.Obey(ctx, o) }
	return drainorders.Server{Node: d.id.Node, Status: late.status, Obey: obey, Peers: d.peerClient()}
}

// visitorsTimeout bounds what the waiting visitors add to a shutdown.
const visitorsTimeout = 15 * time.Second

// awaitWaitingVisitors returns once no client's packet waits here to be passed on, or after visitorsTimeout.
func (d *daemon) awaitWaitingVisitors() {
	ctx, cancel := context.WithTimeout(context.Background(), visitorsTimeout)
	defer cancel()
	wake.Until(ctx, 50*time.Millisecond, func() bool { return !d.agents.HasWaitingVisitors() })
}

// hearsAPeer reports whether there is another node that may take the addresses over.
func (d *daemon) hearsAPeer() bool {
	isHeard := func(l transport.Link) bool { return time.Since(l.Heard) < d.timing.DetectWithin }
	hasHeardLink := func(node string) bool { return slices.ContainsFunc(d.fabric.Peer(node).Links, isHeard) }
	return slices.ContainsFunc(d.fabric.Peers(), hasHeardLink)
}
