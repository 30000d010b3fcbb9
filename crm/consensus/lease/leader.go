package lease

import (
	"math"
	"slices"
	"time"

	"systole/crm/consensus/quorum"
)

// Leader computes when this node's lease as DC ends. For each voter it keeps when the newest request was sent
// that the voter has answered with success (rule D1 in DESIGN.md). The zero value has no lease.
type Leader struct {
	length time.Duration // of the lease
	self   string
	term   uint64
	void   bool                     // the lease of this term has ended for good
	sent   map[string]time.Duration // by voter: when the newest request that it answered was sent
	older  map[string]time.Duration // when each voter last answered an older leader, at the latest
	// lastLeaseStart is the latest beginning of a lease that this node had, in any term; valid if counts is true.
	lastLeaseStart time.Duration
	hadLease       bool
}

// NewLeader makes the Leader of the node with the raft id self; it has no lease yet.
func NewLeader(t Timing, self string) *Leader {
	return &Leader{length: t.DCLease, self: self}
}

// Granted notes that a voter has answered with success a request of this term; sent is when this node
// sent the request. Answers of older terms and to older requests change nothing.
func (l *Leader) Granted(voter string, term uint64, sent time.Duration) {
	if term < l.term {
		return
	}
	if term > l.term || l.sent == nil {
		l.term, l.void, l.sent, l.older = term, false, make(map[string]time.Duration), make(map[string]time.Duration)
	}
	if old, known := l.sent[voter]; !known || sent > old {
		l.sent[voter] = sent
	}
}

// NoteOlderAnswer records when a voter last answered an older leader, at the latest. Call it after Granted for the same voter.
func (l *Leader) NoteOlderAnswer(voter string, term uint64, answered time.Duration) {
	if old, known := l.older[voter]; term == l.term && (!known || answered < old) {
		l.older[voter] = answered
	}
}

// LastOlderAnswer returns a time after which no majority of the voters answered an older leader. voters must be those of this
// node's election. It returns false while too few voters have reported when they last did ([Leader.NoteOlderAnswer]).
func (l *Leader) LastOlderAnswer(term uint64, voters []string) (time.Duration, bool) {
	var times []time.Duration
	for _, v := range voters {
		if at, ok := l.older[v]; ok {
			times = append(times, at)
		}
	}
	majority := quorum.Of(len(voters))
	if term != l.term || len(times) < majority {
		return 0, false
	}
	slices.Sort(times)
	return times[majority-1], true
}

// Seen records that this node has voted in a term or heard of it. A newer term ends the lease for good.
func (l *Leader) Seen(term uint64) {
	if term > l.term {
		l.void = true
	}
}

// Release gives up the DC lease for the rest of this term (rule D3). It also frees this node's own vote (see [Leader.Bound]): the
// end of the term is committed, so no other node relies on that vote being withheld.
func (l *Leader) Release() { l.void, l.hadLease = true, false }

// Bound returns until when this node, as a voter, must not vote for another candidate. The next DC assumes that every voter
// behind this node's last lease, including this node itself, has withheld its vote for Timing.Promise since that lease began.
func (l *Leader) Bound(promise time.Duration) time.Duration {
	if !l.hadLease {
		return math.MinInt64
	}
	return l.lastLeaseStart + promise
}

// count notes the beginning of a lease and returns its end.
func (l *Leader) count(sent time.Duration) time.Duration {
	if !l.hadLease || sent > l.lastLeaseStart {
		l.lastLeaseStart, l.hadLease = sent, true
	}
	return sent + l.length
}

// End returns when the lease of the term ends or has ended, and whether there was one. It begins when the newest requests were
// sent that a majority has answered, and lasts Timing.DCLease. voters is the latest configuration, committed or not. This node
// itself counts as answering now, so the lease of a single voter never ends.
func (l *Leader) End(now time.Duration, term uint64, voters []string) (time.Duration, bool) {
	if !slices.Contains(voters, l.self) || term < l.term || term == l.term && l.void {
		return 0, false
	}
	need := quorum.Of(len(voters)) - 1 // besides self
	if need == 0 {
		return l.count(now), true
	}
	if term != l.term {
		return 0, false
	}
	var sent []time.Duration
	for _, v := range voters {
		if s, ok := l.sent[v]; ok && v != l.self {
			sent = append(sent, s)
		}
	}
	if len(sent) < need {
		return 0, false
	}
	slices.SortFunc(sent, func(a, b time.Duration) int { return int(b - a) })
	return l.count(sent[need-1]), true
}
