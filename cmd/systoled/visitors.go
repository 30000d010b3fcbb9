package main

import (
	"context"
	"slices"
	"time"

	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
)

// This file keeps a leaving daemon alive until it has passed its waiting visitors on to the next owners of its addresses.

// visitorsTimeout bounds what that adds to a shutdown.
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
