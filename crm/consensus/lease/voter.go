package lease

import (
	"slices"
	"time"
)

// Voter decides whom this node, as a raft voter, may answer and vote for. It keeps the node's promise to the leader that
// it answered last, and the lowest term that it may still answer (rules V1 to V4 in DESIGN.md). crm/consensus/store must ask it,
// under one lock, before raft receives or sends a message. Two leaders must never both have a majority of promises.
//
// Peers are named by raft id. The zero value is not usable; see [NewVoter].
type Voter struct {
	leader   string        // the leader that has the promise, "" for nobody
	term     uint64        // the term of the promise
	length   time.Duration // how long the promise lasts
	until    time.Duration // this voter helps no other candidate before this time
	last     time.Duration // when it last answered any leader; before the first answer, when it started
	older    time.Duration // when it last answered a leader of an earlier term
	floor    uint64        // raft has reached this term; leaders of lower terms get no answer
	votes    []uint64      // terms of vote requests that raft is deciding on
	released uint64        // no promise may be renewed in this term, because its leader is handing over
}

// NewVoter makes the Voter of a node that was just started. The node may have made a promise before it was stopped, but
// does not know to whom. So it helps no candidate for the longest possible promise, or until it hears a
// leader (rule V3). stored is the term in raft's stable store.
func NewVoter(longest time.Duration, stored uint64, now time.Duration) *Voter {
	return &Voter{floor: stored, until: now + longest, last: now}
}

// Heard must be called before a heartbeat or an append of a leader is answered. If it returns true, this voter has promised
// itself to the leader for the time promise (see [PromiseFor]). If it returns false, the answer must not be a success (rule V1).
//
// An earlier promise to another leader ends with this: the leader of a newer term was elected only after the lease
// of the earlier one had ended.
func (v *Voter) Heard(now time.Duration, leader string, term uint64, promise time.Duration) bool {
	if term < v.Floor() || term < v.term || term == v.released {
		return false
	}
	if term == v.term && v.leader != "" && v.leader != leader {
		return false // one term cannot have two leaders, so this message is forged
	}
	if term > v.term {
		v.older = v.last
	}
	v.leader, v.term, v.length, v.until, v.last = leader, term, promise, now+promise, now
	return true
}

// LastAnswerBefore returns the latest time at which this voter may have answered a leader of a term before the given one.
func (v *Voter) LastAnswerBefore(term uint64) time.Duration {
	if v.term == term {
		return v.older
	}
	return v.last
}

// Vote must be called before raft gets a RequestVote, and before raft sends one for this node itself. False means that this voter
// is bound to another leader, or that the term is over; then raft must not see the request (rule V2). After true this voter
// answers no leader of a lower term, and the caller must call [Voter.EndVote] when raft has decided.
func (v *Voter) Vote(now time.Duration, candidate string, term uint64) bool {
	if term < v.Floor() || !v.MayCampaign(now, candidate) {
		return false
	}
	v.votes = append(v.votes, term)
	return true
}

// EndVote ends one Vote that returned true. taken says that raft has reached the term, whether it has granted the vote or
// not. If it has not, this voter may answer leaders of lower terms again.
func (v *Voter) EndVote(term uint64, taken bool) {
	if i := slices.Index(v.votes, term); i >= 0 {
		v.votes = slices.Delete(v.votes, i, i+1)
	}
	if taken {
		v.floor = max(v.floor, term)
	}
}

// Release ends the promise to the leader of a term, because that leader asks for it. No new promise can be made in that
// term (rules V4 and D3). It returns false if the promise was not to this leader.
func (v *Voter) Release(leader string, term uint64) bool {
	if leader != v.leader || term != v.term {
		return false
	}
	v.until, v.released = 0, term
	return true
}

// MayTimeoutNow reports whether this voter may obey raft's message TimeoutNow ("become a candidate now") from this sender.
// Only the leader that has released it before may send that (rule V4).
func (v *Voter) MayTimeoutNow(sender string) bool {
	return sender == v.leader && v.released == v.term && v.term > 0
}

// Bound returns the leader that this voter is bound to, the term, and until when. It is for display and for the
// order of candidates in an election.
func (v *Voter) Bound() (leader string, term uint64, until time.Duration) {
	return v.leader, v.term, v.until
}

// Promise is the length of the promise that binds now; 0 if there is none.
func (v *Voter) Promise(now time.Duration) time.Duration {
	if v.leader == "" || now >= v.until {
		return 0
	}
	return v.length
}

// Floor is the lowest term whose leader this voter may still answer. It has helped a candidate of
// that term, or may be doing so at this moment.
func (v *Voter) Floor() uint64 {
	floor := v.floor
	for _, term := range v.votes {
		floor = max(floor, term)
	}
	return floor
}

// MayCampaign reports whether this voter may now help the candidate, or be it. A pre-vote is refused if not, so that it
// gives the same answer as the vote that would follow.
func (v *Voter) MayCampaign(now time.Duration, candidate string) bool {
	return now >= v.until || v.leader != "" && candidate == v.leader
}
