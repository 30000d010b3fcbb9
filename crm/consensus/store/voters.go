package store

import (
	"slices"
	"time"
)

// This file decides which nodes have a vote. It is pure: the DC calls [NextChange], and makes the change. An auxiliary is a
// non-voter that must never be promoted, because the option voting-nodes excludes it.

// MemberChange is one change that the DC should make.
type MemberChange struct {
	ID   string // raft id
	Step Step
	Why  string // for the log
}

// Step is what happens to a server. It goes from auxiliary to non-voter to voter, and back, one step at a time.
type Step uint8

// The steps.
const (
	Demote   Step = iota // from voter to non-voter
	Promote              // the reverse
	SetAside             // from non-voter to auxiliary
	Recall               // the reverse
)

func (s Step) String() string { return [...]string{"demote", "promote", "set aside", "recall"}[s] }

// Peer is what the DC knows about a server's node.
type Peer struct {
	Dead     time.Duration // how long it has been lost; 0 if it is not lost
	Behind   uint64        // how many entries it has not applied yet
	Untried  bool          // it has not yet been seen to store the log and to receive the DC's messages
	Leaving  bool          // it shuts down
	DC       bool
	Voteless bool // the option voting-nodes says that it should be an auxiliary
}

func (p Peer) mayVote() bool { return p.Dead == 0 && !p.Leaving && !p.Untried && p.Behind <= caughtUp }

// The rules of NextChange.
const (
	// DefaultVoters is how many nodes have a vote. Five voters can lose two; more would only
	// make commits slower.
	DefaultVoters = 5
	// DeadVoter is how long a voter must be lost before a non-voter takes its place.
	DeadVoter = 5 * time.Minute
	// caughtUp is how far behind a non-voter may be when it gets its vote.
	caughtUp = 128
)

// NextChange returns the next change on the way to a cluster in which want servers vote, or false if nothing needs
// to change. If there are too few voters, it promotes a server that is up to date. If a voter has been lost for
// long and another server could vote, it demotes the lost one. A voter that is leaving still answers, so its
// successor is promoted first: the majority then survives both steps. Make the change, then call NextChange again.
func NextChange(servers []Server, peers map[string]Peer, want int) (MemberChange, bool) {
	if change, due := nextAuxiliaryChange(servers, peers, want); due {
		return change, true
	}
	voters := 0
	var dead, leaving, next *Server
	for i, v := range servers {
		p, known := peers[v.Node]
		switch {
		case v.Auxiliary, p.Voteless:
		case v.Voter:
			voters++
			if known && p.Dead >= DeadVoter && dead == nil {
				dead = &servers[i]
			}
			if p.Leaving && (leaving == nil || !p.DC) { // the DC last, because it must hand over first
				leaving = &servers[i]
			}
		case known && p.mayVote() && next == nil:
			next = &servers[i]
		}
	}
	switch {
	case next != nil && voters < want:
		return MemberChange{ID: next.ID, Step: Promote, Why: "the cluster has too few voters"}, true
	case next != nil && dead != nil:
		return MemberChange{ID: dead.ID, Why: "the node has been lost for " + DeadVoter.String() + "; " + next.Node + " replaces it as a voter"}, true
	case leaving != nil && voters > want:
		return MemberChange{ID: leaving.ID, Why: "the node is shutting down"}, true
	case leaving != nil && next != nil:
		return MemberChange{ID: next.ID, Step: Promote, Why: leaving.Node + " is shutting down"}, true
	}
	return MemberChange{}, false
}

// nextAuxiliaryChange returns the next step that makes the auxiliaries match Peer.Voteless. It demotes or recalls a server only
// while all voters that will remain are healthy, because a smaller cluster survives fewer failures. The DC is demoted last.
func nextAuxiliaryChange(servers []Server, peers map[string]Peer, want int) (MemberChange, bool) {
	const why = "the option voting-nodes asks for that"
	var principals, working int // the servers that may keep or get a vote, and the healthy voters among them
	var toDemote []Server
	var toRecall *Server
	for i, v := range servers {
		p, known := peers[v.Node]
		switch {
		case p.Voteless && v.Voter:
			toDemote = append(toDemote, v)
		case p.Voteless && !v.Auxiliary:
			return MemberChange{ID: v.ID, Step: SetAside, Why: why}, true
		case !v.Auxiliary:
			principals++
			if v.Voter && known && p.mayVote() {
				working++
			}
		case !p.Voteless && known && p.mayVote():
			toRecall = &servers[i]
		}
	}
	switch {
	case working == 0 || working < min(principals, want):
		return MemberChange{}, false
	case len(toDemote) > 0:
		first := slices.MinFunc(toDemote, func(a, b Server) int { return peers[a.Node].keepPriority() - peers[b.Node].keepPriority() })
		return MemberChange{ID: first.ID, Step: Demote, Why: why}, true
	case toRecall != nil:
		return MemberChange{ID: toRecall.ID, Step: Recall, Why: why}, true
	}
	return MemberChange{}, false
}

// keepPriority ranks voters; the one with the lowest value loses its vote first.
func (p Peer) keepPriority() int {
	switch {
	case p.DC:
		return 2
	case p.mayVote():
		return 1
	}
	return 0
}
