package hangcheck

import (
	"context"
	"slices"
	"time"

	"systole/agents/internal/retry"
)

// This file recognises an inert server: one that is suspended or deadlocked. Two samples of its threads and
// sockets do not prove that it stays so, and justify no restart. But they are enough to move a virtual IP to an
// instance that answers.

const (
	inertSamples = 2
	inertPause   = 150 * time.Millisecond // before each of them
)

// IsInert reports whether the server at a local HOST:PORT is inert. Call it when a request has just been sent there, and end ctx
// when the answer arrives.
func IsInert(ctx context.Context, address string) bool {
	var seen evidence
	server := sampler{Server: Server{Address: address}}
	for range inertSamples {
		if !retry.Sleep(ctx, inertPause) {
			return false
		}
		seen.add(server.sample(), General)
	}
	return seen.isInert() && ctx.Err() == nil
}

// isInert reports whether no thread has wanted to run, and no sample has shown a reason to wait.
func (e evidence) isInert() bool {
	// Each finding before frozen is a reason to wait for the server, such as slow storage or a busy backend.
	hasReasonToWait := slices.Max(e.shown[:frozen]) > 0
	hasWantedToRun := len(e.cpu) > 0
	return !hasWantedToRun && !hasReasonToWait && !e.mayAnswer
}

// mayAnswer reports whether a server that does not run at this moment may still be at work: a worker has a request in hand, or
// an event loop is polling its sockets, and may be waiting for a timer. So may a server whose processes are not known.
func (s sample) mayAnswer() bool {
	return len(s.processes) == 0 || s.atWork(Pool) || s.has(inSocket)
}

// announceInert notifies the other instances that this one is inert, so that a virtual IP can leave it.
func (r *round) announceInert(ctx context.Context) {
	if r.AnnounceInert == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	_ = r.AnnounceInert(ctx) // the verdict at the end of the round does not depend on it
	r.episode.Announced = true
}
