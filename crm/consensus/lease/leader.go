package lease

import (
	"cmp"
	"math"
	"slices"
	"time"

	"systole/crm/consensus/quorum"
)

// This file computes the DC lease: the time for which a raft leader can be sure that no other leader exists, and so may
// give orders as the cluster's coordinator (DC).
//
// A voter that answers a leader's request with success promises to elect nobody else for a while; see [Voter]. So the
// lease begins when the leader sent the newest requests that a majority has answered (rule D1 in DESIGN.md). It is
// counted from the sending, because each promise was made later than that.

// Leader computes when this node's DC lease ends. Voters are named by raft id. The zero value has no lease.
type Leader struct {
	length time.Duration // of the lease
	self   string

	term            uint64
	revoked         bool                     // the lease of this term has ended for good
	requestSentAt   map[string]time.Duration // by voter: when the newest request was sent that it has answered
	lastOlderAnswer map[string]time.Duration // by voter: when it last answered an older leader, at the latest

	// lastLeaseStart is the latest beginning of a lease that this node had, in any term. It is valid if hadLease is
	// true.
	lastLeaseStart time.Duration
	hadLease       bool
}

// NewLeader makes the Leader of the node with the raft id self; it has no lease yet.
func NewLeader(t Timing, self string) *Leader {
	return &Leader{length: t.DCLease, self: self}
}

// Granted notes that a voter has answered a request of this term with success. sentAt is when this node sent the
// request. Answers of older terms and to older requests change nothing.
func (l *Leader) Granted(voter string, term uint64, sentAt time.Duration) {
	if term < l.term {
		return
	}
	if term > l.term || l.requestSentAt == nil { // the first answer of a term
		l.term, l.revoked = term, false
		l.requestSentAt = make(map[string]time.Duration)
		l.lastOlderAnswer = make(map[string]time.Duration)
	}
	if newest, known := l.requestSentAt[voter]; !known || sentAt > newest {
		l.requestSentAt[voter] = sentAt
	}
}

// End returns when the lease of the term ends or has ended, and whether there was one. voters is the latest
// configuration, committed or not. This node itself counts as answering now, so the lease of a single voter never ends.
//
// The caller may act on the result, so End also remembers when the lease began, for [Leader.Bound].
func (l *Leader) End(now time.Duration, term uint64, voters []string) (time.Duration, bool) {
	termIsOver := term < l.term
	isRevoked := term == l.term && l.revoked
	if !slices.Contains(voters, l.self) || termIsOver || isRevoked {
		return 0, false
	}
	othersNeeded := quorum.Of(len(voters)) - 1
	if othersNeeded == 0 {
		return l.noteLeaseStart(now), true
	}
	if term != l.term { // no voter has answered in this term yet
		return 0, false
	}
	var sent []time.Duration
	for _, voter := range voters {
		if at, answered := l.requestSentAt[voter]; answered && voter != l.self {
			sent = append(sent, at)
		}
	}
	if len(sent) < othersNeeded {
		return 0, false
	}
	slices.SortFunc(sent, func(a, b time.Duration) int { return cmp.Compare(b, a) }) // the newest first
	// With five voters, two others are needed. If requests sent at 9, 7 and 4 were answered, the lease begins at 7.
	return l.noteLeaseStart(sent[othersNeeded-1]), true
}

// noteLeaseStart records the beginning of a lease for Bound, and returns its end.
func (l *Leader) noteLeaseStart(start time.Duration) (end time.Duration) {
	if !l.hadLease || start > l.lastLeaseStart {
		l.lastLeaseStart, l.hadLease = start, true
	}
	return start + l.length
}

// Seen records that this node has voted in a term or heard of it. A newer term ends the lease for good.
func (l *Leader) Seen(term uint64) {
	if term > l.term {
		l.revoked = true
	}
}

// Release gives up the DC lease for the rest of this term, as the first step of a handover (rule D3). It also frees
// this node's own vote (see [Leader.Bound]): the end of the term is committed, so no other node relies on that vote
// being withheld.
func (l *Leader) Release() { l.revoked, l.hadLease = true, false }

// Bound returns until when this node, as a voter, must not vote for another candidate. The next DC assumes that every
// voter behind this node's last lease, including this node itself, has withheld its vote for Timing.Promise since that
// lease began.
func (l *Leader) Bound(promise time.Duration) time.Duration {
	if !l.hadLease {
		return math.MinInt64 // earlier than any time: it is not bound
	}
	return l.lastLeaseStart + promise
}

// NoteOlderAnswer records a voter's report of when it last answered an older leader, at the latest. Such reports
// shorten the wait for the previous DC's services. Each is an upper bound, so the earliest is kept. Call it after
// Granted for the same voter.
func (l *Leader) NoteOlderAnswer(voter string, term uint64, answeredAt time.Duration) {
	if term != l.term {
		return
	}
	if earliest, known := l.lastOlderAnswer[voter]; !known || answeredAt < earliest {
		l.lastOlderAnswer[voter] = answeredAt
	}
}

// LastOlderAnswer returns a time after which no majority of the voters answered an older leader. The previous DC's last
// lease began no later. voters must be those of this node's election. It returns false until a majority of them has
// reported.
func (l *Leader) LastOlderAnswer(term uint64, voters []string) (time.Duration, bool) {
	var times []time.Duration
	for _, voter := range voters {
		if at, reported := l.lastOlderAnswer[voter]; reported {
			times = append(times, at)
		}
	}
	majority := quorum.Of(len(voters))
	if term != l.term || len(times) < majority {
		return 0, false
	}
	slices.Sort(times)
	return times[majority-1], true // a majority had stopped answering by then
}
