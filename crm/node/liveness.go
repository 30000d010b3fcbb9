package node

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"systole/crm/consensus/transport"
	"systole/crm/consensus/wake"
	"systole/crm/service/rpc"
)

// This file finds the lost nodes whose daemons are still running. Nobody may confirm that they are off, or be advised to.

const (
	// confirmTimeout is how long a confirmation tries the node. It covers a lost SYN, and a port that a reload has closed.
	confirmTimeout = 2 * time.Second
	confirmRetry   = 200 * time.Millisecond
)

// liveness probes lost nodes on all their links. It is safe for concurrent use.
type liveness struct {
	fabric       transport.Fabric
	detectWithin time.Duration

	found atomic.Pointer[[]string] // by the last poll
}

// answersNow reports whether a node shows a sign of life within confirmTimeout. It does not rely on a poll.
func (l *liveness) answersNow(ctx context.Context, node string) bool {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	return wake.Until(ctx, confirmRetry, func() bool { return transport.Alive(ctx, l.fabric, node, began) })
}

// try reports whether a node answers at once, or was heard lately. That is enough for status texts, but not for a confirmation.
func (l *liveness) try(ctx context.Context, node string) bool {
	ctx, cancel := context.WithTimeout(ctx, announceEvery)
	defer cancel()
	lately := time.Now().Add(-l.detectWithin / 2) // the last beat of a node that has just been lost is older
	return transport.Alive(ctx, l.fabric, node, lately)
}

// poll probes the given nodes once, and replaces the result of the last poll.
func (l *liveness) poll(ctx context.Context, nodes []string) {
	alive := rpc.FromAll(nodes, func(node string) bool { return l.try(ctx, node) })
	var found []string
	for i, node := range nodes {
		if alive[i] {
			found = append(found, node)
		}
	}
	l.found.Store(&found)
}

// answering returns the nodes that answered the last poll.
func (l *liveness) answering() []string {
	if found := l.found.Load(); found != nil {
		return *found
	}
	return nil
}

func (l *liveness) answered(node string) bool { return slices.Contains(l.answering(), node) }
