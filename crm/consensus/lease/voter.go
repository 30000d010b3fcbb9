package lease

import (
	"slices"
	"time"
)

// This file keeps two raft leaders from acting at the same time. Raft alone allows that for a moment, because an old
// leader may not know yet that it has been replaced.
//
// So whenever a voter answers a leader, it promises to help no other candidate for a while. A leader that has such
// promises from a majority holds a lease ([Leader]). The rule numbers are those of DESIGN.md.

// Voter decides whom this node, as a raft voter, may answer and vote for. crm/consensus/store must ask it, under one
// lock, before raft receives or sends a message.
//
// Peers are named by raft id. The zero value is not usable; see [NewVoter].
type Voter struct {
	// The newest promise:
	leader        string // to whom it was made; "" if there has been none since the start
	term          uint64
	promiseLength time.Duration
	boundUntil    time.Duration // this voter helps no other candidate before this time

	lastAnswerAt      time.Duration // when it last answered any leader; before the first answer, when it started
	lastOlderAnswerAt time.Duration // when it last answered a leader of a term before that of the promise

	reachedTerm  uint64   // raft has reached this term; leaders of lower terms get no answer
	pendingVotes []uint64 // terms of vote requests that raft is deciding on
	releasedTerm uint64   // no promise may be renewed in this term, because its leader is handing over
}

// NewVoter makes the Voter of a node that was just started. The node may have made a promise before it was stopped, but
// does not know to whom. So it helps no candidate for the longest possible promise, or until it hears a leader
// (rule V3). storedTerm is the term in raft's stable store.
func NewVoter(longestPromise time.Duration, storedTerm uint64, now time.Duration) *Voter {
	return &Voter{reachedTerm: storedTerm, boundUntil: now + longestPromise, lastAnswerAt: now}
}

// Heard must be called before a heartbeat or an append of a leader is answered. If it returns true, this voter is bound
// to the leader for the time promise (see [PromiseFor]). If it returns false, the answer must not be a success
// (rule V1).
//
// An earlier promise to another leader ends with this: the leader of a newer term was elected only after the lease
// of the earlier one had ended.
func (v *Voter) Heard(now time.Duration, leader string, term uint64, promise time.Duration) bool {
	helpedLaterCandidate := term < v.Floor()
	answeredLaterLeader := term < v.term
	leaderIsHandingOver := term == v.releasedTerm
	if helpedLaterCandidate || answeredLaterLeader || leaderIsHandingOver {
		return false
	}
	if term == v.term && v.leader != "" && v.leader != leader {
		return false // one term cannot have two leaders, so this message is forged
	}
	if term > v.term {
		v.lastOlderAnswerAt = v.lastAnswerAt
	}
	v.lastAnswerAt = now
	v.leader, v.term = leader, term
	v.promiseLength, v.boundUntil = promise, now+promise
	return true
}

// Floor is the lowest term whose leader this voter may still answer. It has helped a candidate of
// that term, or may be doing so at this moment.
func (v *Voter) Floor() uint64 {
	floor := v.reachedTerm
	for _, term := range v.pendingVotes {
		floor = max(floor, term)
	}
	return floor
}

// MayCampaign reports whether this voter may now help the candidate, or be it. While a promise lasts, it may help only
// the leader that has the promise (rule V2). Pre-votes are refused in the same way, so that they predict the vote.
func (v *Voter) MayCampaign(now time.Duration, candidate string) bool {
	promiseIsOver := now >= v.boundUntil
	candidateHasPromise := v.leader != "" && candidate == v.leader
	return promiseIsOver || candidateHasPromise
}

// Vote must be called before raft gets a RequestVote, and before raft sends one for this node itself. False means that
// this voter is bound to another leader, or that the term is over; then raft must not see the request.
//
// After true, this voter answers no leader of a lower term. The caller must call [Voter.EndVote] when raft has decided.
func (v *Voter) Vote(now time.Duration, candidate string, term uint64) bool {
	if term < v.Floor() || !v.MayCampaign(now, candidate) {
		return false
	}
	v.pendingVotes = append(v.pendingVotes, term)
	return true
}

// EndVote ends one Vote that returned true. raftReachedTerm says that raft has moved to the term, whether it has
// granted the vote or not. If it has not, this voter may answer leaders of lower terms again.
func (v *Voter) EndVote(term uint64, raftReachedTerm bool) {
	if i := slices.Index(v.pendingVotes, term); i >= 0 {
		v.pendingVotes = slices.Delete(v.pendingVotes, i, i+1)
	}
	if raftReachedTerm {
		v.reachedTerm = max(v.reachedTerm, term)
	}
}

// Release ends the promise to the leader of a term, because that leader has given up its lease and is handing over
// (rule D3). No new promise can be made in that term. It returns false if the promise was not to this leader.
func (v *Voter) Release(leader string, term uint64) bool {
	if leader != v.leader || term != v.term {
		return false
	}
	v.boundUntil, v.releasedTerm = 0, term
	return true
}

// MayTimeoutNow reports whether this voter may obey raft's message TimeoutNow ("become a candidate now") from this
// sender. Only the leader that has released it before may send that (rule V4).
func (v *Voter) MayTimeoutNow(sender string) bool {
	wasReleased := v.releasedTerm == v.term && v.term > 0 // both are 0 before the first promise
	return sender == v.leader && wasReleased
}

// LastAnswerBefore returns the latest time at which this voter may have answered a leader of a term before the given
// one. The leader of the given term learns from it how long its predecessor's lease can have lasted.
func (v *Voter) LastAnswerBefore(term uint64) time.Duration {
	if v.term == term {
		return v.lastOlderAnswerAt
	}
	return v.lastAnswerAt
}

// Bound returns the leader that this voter is bound to, the term, and until when. It is for display and for the
// order of candidates in an election.
func (v *Voter) Bound() (leader string, term uint64, until time.Duration) {
	return v.leader, v.term, v.boundUntil
}

// Promise is the length of the promise that binds now; 0 if there is none.
func (v *Voter) Promise(now time.Duration) time.Duration {
	if v.leader == "" || now >= v.boundUntil {
		return 0
	}
	return v.promiseLength
}
