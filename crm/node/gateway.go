package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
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

// This file lets any node write to the cluster's replicated log, whose entries change the CIB (the cluster's
// configuration and status). Only raft's leader can commit an entry, so the other nodes send theirs to it. The leader
// is also the DC, the coordinator of the cluster. There are three ways to write:
//
//	propose            makes one attempt
//	proposeUntilDone   repeats until the entry is committed, so the entry must do no harm twice
//	write              is for users: it waits for a DC, but never repeats a change that may be committed
//
// forward.go has the requests that do not write.

// gateway is the way to the log and to the DC for all parts of a node. It is safe for concurrent use.
type gateway struct {
	name   string
	timing lease.Timing
	log    *slog.Logger
	store  gatewayStore
	cib    func() *cib.CIB

	fabric  transport.Fabric
	rpc     caller
	checker *tcpChecker // is notified of requests that get no answer

	knownIndex atomic.Uint64            // the highest log index that this node has confirmed to a caller
	lastDC     atomic.Pointer[dcClient] // the client that was last used, with its open connections
}

const (
	// dcRetry is the pause between attempts while there is no DC. After the loss of a DC there is none for a moment.
	dcRetry = 50 * time.Millisecond
	// dcWait is how long a request waits for a DC.
	dcWait = 10 * time.Second
)

var errNoDC = errors.New("there is currently no DC, because no node has been elected by a majority of the voters")

// entry makes a log entry in the name of the daemon.
func (g *gateway) entry(kind command.Kind) command.Entry {
	return command.OwnEntry(kind, g.name, time.Now())
}

// eventsEntry makes a log entry that adds events to the cluster's history. A release that does not know it may skip it.
func (g *gateway) eventsEntry(events []command.Told) command.Entry {
	e := g.entry(command.KindTold)
	e.Ignorable, e.Told = true, events
	return e
}

// userEntry makes a log entry in the name of the user who has sent the request. client names the user's program.
func (g *gateway) userEntry(ctx context.Context, kind command.Kind, client string) command.Entry {
	e, sender := g.entry(kind), api.PeerFrom(ctx)
	e.User = cmp.Or(sender.User, e.User)
	e.Client = cmp.Or(client, e.Client)
	if sender.Caller != "" {
		e.Client += " for " + sender.Caller
	}
	return e
}

// proposeResult is the outcome of a proposal, and the answer to POST /rpc/propose.
type proposeResult struct {
	Reply command.Reply `json:"reply"`
	Index uint64        `json:"index"` // a log index at which the entry is applied

	// In an answer, at most one of these has the text of an error.
	Maybe     string `json:"maybe,omitempty"`      // the entry may be committed
	NotLeader string `json:"not_leader,omitempty"` // the node does not lead, and has done nothing
	Error     string `json:"error,omitempty"`      // the entry is not committed, for any other reason
}

// propose makes one attempt to commit an entry, on this node or through the leader. If the error wraps
// [store.ErrMaybe], the entry may be committed; after any other error it is not.
//
// It does not wait until this node has applied the entry. To read it back, call [gateway.awaitOwnWrites].
func (g *gateway) propose(ctx context.Context, e command.Entry) (proposeResult, error) {
	reply, adapted, err := g.commit(ctx, e, g.store.Propose)
	if err == nil {
		return proposeResult{Reply: reply, Index: g.store.Snapshot().Index}, nil
	}
	notLeader, ok := errors.AsType[*store.NotLeaderError](err)
	if !ok {
		return proposeResult{}, err
	}
	if !g.isOtherNode(notLeader.Leader) {
		return proposeResult{}, errNoDC
	}
	return g.proposeThrough(ctx, notLeader.Leader, adapted)
}

// proposeThrough has the leader commit an entry. The leader answers with proposeHere.
func (g *gateway) proposeThrough(ctx context.Context, leader string, e command.Entry) (proposeResult, error) {
	var result proposeResult
	if err := g.callLeader(ctx, leader, "/rpc/propose", e, &result); err != nil {
		return proposeResult{}, fmt.Errorf("%w: %w", store.ErrMaybe, err) // perhaps only the answer was lost
	}
	switch {
	case result.Maybe != "":
		return proposeResult{}, fmt.Errorf("%w: %s", store.ErrMaybe, result.Maybe)
	case result.NotLeader != "":
		return proposeResult{}, errNoDC
	case result.Error != "":
		return proposeResult{}, errors.New(result.Error)
	}
	g.noteIndex(result.Index)
	return result, nil
}

// proposeHere commits an entry for another node that takes this one for the leader.
func (g *gateway) proposeHere(ctx context.Context, e command.Entry) proposeResult {
	// ProposeShared commits only to the replicated log, never to the private copy of a machine that has lost its peer.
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

// maxCommitTries limits the attempts for an entry that loses a race with another change. It allows for that many nodes
// joining at once.
const maxCommitTries = 20

type proposeFunc func(context.Context, command.Entry) (command.Reply, error)

// commit adapts an entry to the running cluster ([command.Live]) and hands it to this node's store. For example, a
// change that replaces the whole configuration is made to keep the nodes that are members.
//
// Such an adaptation is right only for the CIB that it was made from. So the leader pins the entry to that version: the
// CIB refuses it with exit.Old if another change comes first, and commit begins again.
//
// commit also returns the adapted entry. A follower must send that one to the leader, because a leader of an older
// release would not adapt it.
func (g *gateway) commit(
	ctx context.Context, e command.Entry, propose proposeFunc,
) (command.Reply, command.Entry, error) {
	for range maxCommitTries {
		current := g.cib()
		adapted, needsPin, invalidErr := command.Live(current, e, g.members())
		isLeader := g.store.DC().Leader == g.name
		pinned := needsPin && isLeader
		switch {
		case invalidErr != nil && isLeader:
			refused := command.Reply{Code: exit.Of(invalidErr), Msg: invalidErr.Error(), Version: current.Version()}
			return refused, e, nil
		case invalidErr != nil: // a follower's CIB may be outdated, so the leader decides
			adapted = e
		case pinned:
			change := *adapted.Change // a copy, because e may share it
			change.Expected = new(current.Version())
			adapted.Change = &change
		}
		reply, err := propose(ctx, adapted)
		if lostRace := pinned && err == nil && reply.Code == exit.Old; !lostRace {
			return reply, adapted, err
		}
	}
	const conflict = "the change repeatedly conflicted with other changes to the CIB: try again"
	return command.Reply{Code: exit.Old, Msg: conflict, Version: g.cib().Version()}, e, nil
}

// members returns the nodes that have a copy of the log.
func (g *gateway) members() []string {
	var names []string
	for _, server := range g.store.Servers() {
		names = append(names, server.Node)
	}
	return names
}

// proposeUntilDone proposes an entry again and again until it is committed, the CIB refuses it, or ctx is done. Use it
// only for entries that do no harm if they are committed twice.
func (g *gateway) proposeUntilDone(ctx context.Context, e command.Entry) (result proposeResult, err error) {
	answered := wake.Until(ctx, dcRetry, func() bool {
		result, err = g.propose(ctx, e)
		if err != nil && ctx.Err() == nil {
			g.log.Debug("an entry cannot be written to the replicated log yet", "kind", e.Kind, "err", err)
		}
		return err == nil
	})
	if !answered {
		return result, fmt.Errorf("%w (%w)", context.Cause(ctx), err)
	}
	return result, result.Reply.Err()
}

// write commits a user's entry, and returns errors of the API. It waits up to dcWait for a DC.
//
// After an attempt that may have been committed, it tries again only for an attribute of this node. That does no harm
// twice, and the agent that sets it would not repeat it before its next monitor.
func (g *gateway) write(ctx context.Context, e command.Entry) (result proposeResult, err error) {
	ctx, cancel := context.WithTimeout(ctx, dcWait)
	defer cancel()
	isOwnAttribute := e.Attrs != nil && e.Attrs.Node == g.name
	var uncertain error // of the last attempt that may have been committed
	wake.Until(ctx, dcRetry, func() (done bool) {
		result, err = g.propose(ctx, e)
		if errors.Is(err, store.ErrMaybe) {
			uncertain = err
			return !isOwnAttribute
		}
		return !errors.Is(err, errNoDC)
	})
	if err != nil && uncertain != nil {
		return result, apiErrorf(api.CodeTemporary,
			"cannot tell whether the change was made; check before trying again: %v", uncertain)
	}
	if errors.Is(err, errNoDC) {
		return result, &api.Error{Code: api.CodeQuorum, Message: errNoDC.Error() + g.noDCRemedy()}
	}
	return result, asAPIError(err)
}

// noDCRemedy returns the advice that is added to an error when no DC came back in time.
func (g *gateway) noDCRemedy() string {
	isThisAuxiliary := func(s store.Server) bool { return s.Node == g.name && s.Auxiliary }
	if slices.ContainsFunc(g.store.Servers(), isThisAuxiliary) {
		return `; this node has no vote, so run "crm health" on a node that has one`
	}
	return `; bring back a majority of the voters ("crm cluster status" lists them, and shows what to do)`
}

// noteIndex raises knownIndex. Call it when a caller learns that the entries up to index are committed. This node's own
// copy may not have them yet, and awaitOwnWrites then waits for them.
func (g *gateway) noteIndex(index uint64) {
	if g.store.DC().Leader == g.name {
		// A leader has applied them already, so there is nothing to wait for. Waiting could even be in vain: a machine
		// of a two-node cluster that has lost its peer leads a private copy, whose indexes the log may never reach.
		return
	}
	known := g.knownIndex.Load()
	for index > known && !g.knownIndex.CompareAndSwap(known, index) {
		known = g.knownIndex.Load()
	}
}

// hasOwnWrites reports whether this node has applied every entry that was committed through it.
func (g *gateway) hasOwnWrites() bool { return g.store.Snapshot().Index >= g.knownIndex.Load() }

// awaitOwnWrites returns this node's copy of the CIB once it has every change that was committed through this node, so
// that users read their own writes. After detect-within it returns the copy as it is.
func (g *gateway) awaitOwnWrites(ctx context.Context) store.Snapshot {
	snap := g.store.Snapshot()
	known := g.knownIndex.Load()
	if snap.Index >= known {
		return snap
	}
	ctx, cancel := context.WithTimeout(ctx, g.timing.DetectWithin)
	defer cancel()
	if snap, err := g.store.WaitIndex(ctx, known); err == nil {
		return snap
	}
	return g.store.Snapshot()
}
