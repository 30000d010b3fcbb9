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

// This file supervises a third node that joins a pair. Until it votes, the cluster has three servers but two votes, and
// survives no failure. So it is admitted only after checks (joincheck.go), and removed again if it does not catch up.

const (
	// pairSize is the number of raft servers in a pair.
	pairSize = 2
	// The pause before a node that was taken out may try again doubles each time, because each attempt suspends the two-node rules.
	firstBackoff = 15 * time.Second
	maxBackoff   = 16 * time.Minute

	lostOnProbation = "it stopped working before it had copied the cluster's log; check its disk, its network and the log of its systoled"
)

// probation is what the DC remembers about nodes on their way to the third vote. The zero value is ready.
type probation struct {
	mu       sync.Mutex
	attempts map[string]attempt // by node
}

// attempt is the progress of one joining node.
type attempt struct {
	admitted bool      // this run of the daemon has admitted the node
	term     uint64    // the term in which its progress is watched; 0 if it is not
	applied  uint64    // its log index
	advanced time.Time // when that last grew
	backoff  time.Duration
	retry    time.Time // when it may be admitted again
}

func (p *probation) of(node string) attempt {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.attempts[node]
}

func (p *probation) set(node string, a attempt) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.attempts == nil {
		p.attempts = map[string]attempt{}
	}
	p.attempts[node] = a
}

// refuseUnfitThirdNode returns an error if an entrant would end the pair without being able to vote.
func (h *host) refuseUnfitThirdNode(ctx context.Context, e cluster.Entrant) error {
	servers := store.Principals(h.store.Servers())
	member := slices.ContainsFunc(h.store.Servers(), func(s store.Server) bool { return s.Node == e.Name })
	if member || len(servers) != pairSize || h.voters.want <= pairSize {
		return nil
	}
	peer := servers[0]
	if peer.Node == h.name {
		peer = servers[1]
	}
	last := h.probation.of(e.Name)
	known := ""
	switch {
	case !peer.Voter:
		known = absentPeer(peer.Node)
	case time.Now().Before(last.retry):
		known = lostOnProbation
	}
	found := h.joinChecker.vet(ctx, e, peer.Node, known)
	if found != "" {
		return &api.Error{Code: api.CodeTemporary, Message: found}
	}
	h.probation.set(e.Name, attempt{admitted: true, backoff: last.backoff})
	return nil
}

// evictStalledJoiners removes new servers that make no progress towards the third vote, so that the cluster is a pair again.
func (h *host) evictStalledJoiners(ctx context.Context, heard map[string]beatInfo) {
	servers := store.Principals(h.store.Servers())
	lacksThirdVote := len(servers) > pairSize && len(h.store.Voters()) == pairSize && h.voters.want > pairSize
	for _, s := range servers {
		switch {
		case s.Voter:
			h.probation.set(s.Node, attempt{})
		case lacksThirdVote && h.stalls(s.Node, heard[s.Node].applied) && h.mayEvict(s.Node):
			h.evict(ctx, s)
		}
	}
}

// stalls records how much of the log a joining node has applied, and reports whether it has made no progress for too long.
func (h *host) stalls(node string, applied uint64) bool {
	a := h.probation.of(node)
	term := h.store.DC().Term
	log := h.store.Replication(term, node)
	loadsSnapshot := log.LogOwedSince > h.clock()
	catchesUp := !log.HasWholeLog && applied > a.applied
	if a.term != term || loadsSnapshot || catchesUp {
		a.term = term
		a.applied = applied
		a.advanced = time.Now()
		h.probation.set(node, a)
	}
	return time.Since(a.advanced) > h.timing.NoProgressTimeout
}

// mayEvict reports whether a node is new, and is known to run nothing.
func (h *host) mayEvict(node string) bool {
	c := h.cib()
	record := command.RecordOf(c, node)
	isNew := record.Incarnation == 0 || h.probation.of(node).admitted
	return isNew && (record.Silent() || command.IsWitness(nodeElement(c, node)))
}

// evict undoes Admit. The node keeps its certificate, and asks again.
func (h *host) evict(ctx context.Context, s store.Server) {
	backoff := min(max(firstBackoff, 2*h.probation.of(s.Node).backoff), maxBackoff)
	var err error
	if hasSettings(nodeElement(h.cib(), s.Node)) {
		err = h.store.Remove(ctx, s.ID)
	} else {
		err = h.Remove(ctx, s.Node)
	}
	if err != nil {
		h.log.Warn("a new node is not working and could not be taken out of the cluster again", "node", s.Node, "err", err)
		return
	}
	h.probation.set(s.Node, attempt{backoff: backoff, retry: time.Now().Add(backoff)})
	h.joinChecker.note(s.Node, lostOnProbation)
	h.log.Warn("a new node is not working and was taken out of the cluster again", "node", s.Node, "again", backoff.String())
}

// nodeElement is a node's part of the configuration; an empty element if it has none.
func nodeElement(c *cib.CIB, name string) *cib.Element {
	for e := range command.ClusterNodes(c) {
		if e.Get("uname") == name {
			return e
		}
	}
	return cib.New("node")
}

// hasSettings reports whether an administrator has given a node attributes, which must not be lost.
func hasSettings(node *cib.Element) bool {
	if command.MadeWitness(node) {
		node = command.AsWitness(node, false)
	}
	return len(node.Children()) > 0
}
