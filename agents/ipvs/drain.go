package ipvs

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"systole/agents/ipvs/control"
	"systole/agents/ipvs/director"
	"systole/agents/ipvs/kernel"
	"systole/agents/ipvs/table"
	"systole/resources"
)

// This file lets open requests finish before a virtual IP leaves a director (load balancer). That is needed only if the
// director cannot hand its connection table to a standby, so that the move would break them.

const (
	// idleAfter is how long a connection must have been silent to count as idle.
	idleAfter = 3 * time.Second
	// answerTimeout bounds the wait for a director. The address moves in any case.
	answerTimeout = time.Second
	drainPoll     = 50 * time.Millisecond
)

// Drain prepares the planned stop of a virtual IP. It has each director that cannot hand its connections over hold
// back new ones, and waits until the open ones are idle. dir has the control sockets of this machine's directors.
//
// Call admit once the address has gone. It makes those directors accept new connections again.
func Drain(ctx context.Context, dir string, address netip.Addr) (admit func()) {
	isPlanned := func() bool { return ctx.Err() == nil && resources.OccasionOf(ctx) == resources.Planned }
	ask := func(resource string, verb control.Verb) control.Status {
		// The request outlasts ctx, because admit must work even after that has ended.
		asking, cancel := context.WithTimeout(context.WithoutCancel(ctx), answerTimeout)
		defer cancel()
		request := control.Request{Do: verb, Address: address}
		st, _ := control.Ask(asking, control.Socket(dir, resource), request) // empty on an error
		return st
	}
	var holding []string // the directors that this call has made hold back connections
	for _, resource := range control.Resources(dir) {
		if !isPlanned() {
			break
		}
		st := ask(resource, control.Show)
		wouldBreakConnections := st.Role == control.Active && !canHandOver(st)
		// If a director already holds back connections, the agent "entrance" has told it to, and has drained it.
		if wouldBreakConnections && !st.Holding {
			ask(resource, control.Hold)
			holding = append(holding, resource)
		}
	}
	if len(holding) > 0 {
		awaitIdle(address, isPlanned)
	}
	return func() {
		for _, resource := range holding {
			ask(resource, control.Admit)
		}
	}
}

// canHandOver reports whether a director's connections can go on elsewhere.
// The translations of FULLNAT are not synchronised.
func canHandOver(st control.Status) bool {
	usesFullNAT := slices.ContainsFunc(st.Services, func(v director.Virtual) bool { return v.FullNAT != nil })
	hasSyncDaemon := len(st.Daemons) > 0
	return hasSyncDaemon && !usesFullNAT
}

// awaitIdle waits until no connection of an address is in use, and for idleAfter at most.
func awaitIdle(address netip.Addr, mayWait func() bool) {
	k, err := kernel.Open()
	if err != nil {
		return // it forwards nothing
	}
	defer k.Close()
	timeouts, err := k.Timeouts()
	if err != nil {
		return
	}
	isInUse := func(c table.Connection) bool {
		// Each packet resets the connection's timer to the timeout.
		silentFor := timeouts.TCP - c.Expires - time.Second // the kernel rounds down to seconds
		return c.Virtual.Addr() == address && c.State == "ESTABLISHED" && silentFor < idleAfter
	}
	for end := time.Now().Add(idleAfter); time.Now().Before(end) && mayWait(); time.Sleep(drainPoll) {
		all, _ := kernel.Forwarded() // without the table there is nothing to wait for
		if !slices.ContainsFunc(all, isInUse) {
			return
		}
	}
}
