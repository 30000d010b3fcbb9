package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"systole/crm/api"
	"systole/crm/config/cib"
	"systole/crm/consensus/command"
	"systole/crm/consensus/store"
	"systole/crm/service/cluster"
)

// This file supervises a third node that joins a two-node cluster (a pair). A pair has its own rules for surviving a
// failure, and they end as soon as raft has a third server. Until that server votes, the cluster survives no failure.
// So the new node is admitted only after checks (joincheck.go), and is removed again if it does not catch up.
//
// All of this runs on the DC, the node that is elected to coordinate the cluster. Nodes that are meant to stay without
// a vote do not count here; [store.Principals] leaves them out.

const (
	// pairSize is the number of raft servers in a pair.
	pairSize = 2

	// A node that was removed must wait before it may try again. The pause doubles each time, because each attempt
	// suspends the two-node rules.
	firstBackoff = 15 * time.Second
	maxBackoff   = 16 * time.Minute

	// lostOnProbation tells the administrator why such a node cannot join.
	lostOnProbation = "it stopped working before it had copied the cluster's log; " +
		"check its disk, its network and the log of its systoled"
)

// probation is what the DC remembers about nodes on their way to the third vote. The zero value is ready.
type probation struct {
	mu       sync.Mutex
	attempts map[string]joinAttempt // by node
}

// joinAttempt is the progress of one joining node.
type joinAttempt struct {
	admittedHere bool // this run of the daemon has admitted the node

	watchedInTerm uint64    // the raft term in which the DC has measured the next two fields; 0 if it has not
	appliedIndex  uint64    // how much of the log the node has applied
	lastProgress  time.Time // when the node last made progress

	backoff time.Duration // the pause after its last removal
	retryAt time.Time     // the end of that pause
}

func (p *probation) get(node string) joinAttempt {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.attempts[node]
}

func (p *probation) set(node string, attempt joinAttempt) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.attempts == nil {
		p.attempts = map[string]joinAttempt{}
	}
	p.attempts[node] = attempt
}

// refuseUnfitThirdNode returns an error if a joining node would end the pair without being able to vote.
func (h *host) refuseUnfitThirdNode(ctx context.Context, entrant cluster.Entrant) error {
	servers := store.Principals(h.store.Servers())
	isMember := slices.ContainsFunc(h.store.Servers(), func(s store.Server) bool { return s.Node == entrant.Name })
	// wantedVoters is the configured number of voters. If it is only two, the new node will get no vote.
	becomesThirdVoter := !isMember && len(servers) == pairSize && h.voters.wantedVoters > pairSize
	if !becomesThirdVoter {
		return nil
	}
	peer := servers[0] // the other machine of the pair
	if peer.Node == h.name {
		peer = servers[1]
	}
	previous := h.probation.get(entrant.Name)
	knownBlocker := "" // a reason to refuse that needs no check
	switch {
	case !peer.Voter: // it has left or was lost, so this machine is the only voter
		knownBlocker = absentPeer(peer.Node)
	case time.Now().Before(previous.retryAt): // the node was evicted, and its pause is not over
		knownBlocker = lostOnProbation
	}
	// vet tests the new node's network and disk. It is called even with a known blocker, because it also shows the
	// blocker in the status of both machines.
	if blocker := h.joinChecker.vet(ctx, entrant, peer.Node, knownBlocker); blocker != "" {
		return &api.Error{Code: api.CodeTemporary, Message: blocker}
	}
	h.probation.set(entrant.Name, joinAttempt{admittedHere: true, backoff: previous.backoff})
	return nil
}

// evictStalledJoiners removes new servers that make no progress towards the third vote, so that the cluster is a pair
// again. heard has the last heartbeat of each node.
func (h *host) evictStalledJoiners(ctx context.Context, heard map[string]beatInfo) {
	servers := store.Principals(h.store.Servers())
	lacksThirdVote := len(servers) > pairSize && len(h.store.Voters()) == pairSize && h.voters.wantedVoters > pairSize
	for _, server := range servers {
		if server.Voter {
			h.probation.set(server.Node, joinAttempt{}) // its probation is over
			continue
		}
		if !lacksThirdVote {
			continue
		}
		lastProgress := h.trackProgress(server.Node, heard[server.Node].applied)
		hasStalled := time.Since(lastProgress) > h.timing.NoProgressTimeout
		if hasStalled && h.mayEvict(server.Node) {
			h.evict(ctx, server)
		}
	}
}

// trackProgress records how much of the log a joining node has applied, and returns when it last made progress.
func (h *host) trackProgress(node string, appliedIndex uint64) time.Time {
	attempt := h.probation.get(node)
	term := h.store.DC().Term
	replication := h.store.Replication(term, node)
	isNewTerm := attempt.watchedInTerm != term // the first measurement of this DC, which starts the clock
	// LogOwedSince is the time from which the node's answer to log entries counts as outstanding. The store moves it
	// into the future to give the node time to load a snapshot, during which the applied index stands still.
	loadsSnapshot := replication.LogOwedSince > h.clock()
	// A node that has the whole log and still gets no vote has another fault, so further entries are no progress.
	catchesUp := !replication.HasWholeLog && appliedIndex > attempt.appliedIndex
	if isNewTerm || loadsSnapshot || catchesUp {
		attempt.watchedInTerm = term
		attempt.appliedIndex = appliedIndex
		attempt.lastProgress = time.Now()
		h.probation.set(node, attempt)
	}
	return attempt.lastProgress
}

// mayEvict reports whether a node is new, and is known to run nothing. An old member that has only lost its vote must
// stay, and so must a node with resources, because the cluster forgets what a removed node runs.
func (h *host) mayEvict(node string) bool {
	c := h.cib()
	record := command.RecordOf(c, node)
	neverJoined := record.Incarnation == 0 // no run of its daemon is on record
	isNew := neverJoined || h.probation.get(node).admittedHere
	// Silent means that the node was never online, has left, or is proven to have stopped.
	provenIdle := record.Silent()
	runsNothing := provenIdle || command.IsWitness(nodeElement(c, node)) // a witness only votes
	return isNew && runsNothing
}

// evict takes a new node out of the cluster again. The node keeps its certificate, and will ask to join again. It is
// refused until its backoff is over.
func (h *host) evict(ctx context.Context, server store.Server) {
	node := server.Node
	backoff := min(max(firstBackoff, 2*h.probation.get(node).backoff), maxBackoff)
	var err error
	if hasSettings(nodeElement(h.cib(), node)) {
		err = h.store.Remove(ctx, server.ID) // only from raft, so that the settings are kept
	} else {
		err = h.Remove(ctx, node) // from the configuration too
	}
	if err != nil {
		h.log.Warn("a new node is not working and could not be taken out of the cluster again",
			"node", node, "err", err)
		return
	}
	h.probation.set(node, joinAttempt{backoff: backoff, retryAt: time.Now().Add(backoff)})
	h.joinChecker.note(node, lostOnProbation) // shows the reason in the status
	h.log.Warn("a new node is not working and was taken out of the cluster again",
		"node", node, "again", backoff.String())
}

// nodeElement returns a node's part of the configuration; an empty element if it has none.
func nodeElement(c *cib.CIB, name string) *cib.Element {
	for element := range command.ClusterNodes(c) {
		if element.Get("uname") == name {
			return element
		}
	}
	return cib.New("node")
}

// hasSettings reports whether an administrator has given a node attributes, which must not be lost.
func hasSettings(node *cib.Element) bool {
	if command.MadeWitness(node) {
		node = command.AsWitness(node, false) // leave out the attributes with which the daemon marks a witness
	}
	return len(node.Children()) > 0
}
