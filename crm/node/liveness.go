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

// This file finds the lost nodes whose daemons are still running. An administrator may confirm that a lost node is off,
// and the cluster then starts its resources elsewhere. For a node that still runs, they would run twice. So such a
// confirmation is refused, and the status must not advise it.
//
// A confirmation uses answersNow, which is thorough and may take seconds. The status must not wait. So a loop calls
// poll in the background, and the status reads the last result with answering and answered.

const (
	// confirmTimeout is how long a node is probed before a confirmation. It covers a lost SYN, and a port that is
	// closed while the daemon restarts.
	confirmTimeout = 2 * time.Second
	confirmRetry   = 200 * time.Millisecond
)

// liveness probes lost nodes on all their links. It is safe for concurrent use.
type liveness struct {
	fabric       transport.Fabric
	detectWithin time.Duration // a node is lost after this long without a heartbeat

	lastPoll atomic.Pointer[[]string] // the nodes that have answered the last poll
}

// answersNow reports whether a node shows a sign of life within confirmTimeout. It does not rely on a poll.
func (l *liveness) answersNow(ctx context.Context, node string) bool {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, confirmTimeout)
	defer cancel()
	return wake.Until(ctx, confirmRetry, func() bool { return transport.Alive(ctx, l.fabric, node, began) })
}

// seemsAlive reports whether a node answers at once, or was heard a moment ago. That is enough for the status, but not
// for a confirmation.
func (l *liveness) seemsAlive(ctx context.Context, node string) bool {
	ctx, cancel := context.WithTimeout(ctx, announceEvery) // the interval of the loop that polls
	defer cancel()
	heardSince := time.Now().Add(-l.detectWithin / 2) // the last heartbeat of a node that has just been lost is older
	return transport.Alive(ctx, l.fabric, node, heardSince)
}

// poll probes the given nodes once, and replaces the result of the last poll.
func (l *liveness) poll(ctx context.Context, nodes []string) {
	isAlive := rpc.FromAll(nodes, func(node string) bool { return l.seemsAlive(ctx, node) })
	var alive []string
	for i, node := range nodes {
		if isAlive[i] {
			alive = append(alive, node)
		}
	}
	l.lastPoll.Store(&alive)
}

// answering returns the nodes that answered the last poll.
func (l *liveness) answering() []string {
	if alive := l.lastPoll.Load(); alive != nil {
		return *alive
	}
	return nil
}

// answered reports whether a node answered the last poll.
func (l *liveness) answered(node string) bool { return slices.Contains(l.answering(), node) }
