package lease

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// This file has a node's own side of its lease, the permission to run cluster resources. The node asks for a renewal in
// datagrams called beats, and the DC (the cluster's coordinator) answers each with a grant.
//
// The lease must never last longer than the DC can know. So it is counted from when the node sent the beat, and not
// from when the grant arrived (rule N1 in DESIGN.md).
//
// Each beat also carries a promise: a [Record] of what the node will do when its lease ends. It may ask for a restart
// grant too, which is a longer lease in which the node can restart its daemon.
//
// The DC commits the record to the cluster's replicated log, and until then marks its grants as interim. They renew the
// lease, but confirm nothing. The record has the policy (no-quorum-policy, such as "stop") and the ride-out, a grace
// period before the policy is due.
//
// An order of the DC, such as a start, is valid only within the lease too; see [NodeLease.Order].

// NodeLease is the lease of this node, with what the node has promised the DC.
type NodeLease struct {
	timing      Timing
	node        string
	incarnation uint64 // the number of this run of the daemon

	// The beats that were sent:
	seq        uint64                 // of the newest one
	unanswered []sentBeat             // oldest first
	recent     [maxSentBeats]sentBeat // answered or not; the index is seq % maxSentBeats

	// The lease:
	end time.Duration // 0 before the first grant
	// usualLength is the length of the last lease that was not a restart grant. Before the first one, it is the
	// shortest that any DC grants.
	usualLength   time.Duration
	lastGrantTerm uint64 // 0 before the first grant

	// The DC:
	dc             string
	term           uint64        // the highest that this node has acknowledged
	dcHeardAt      time.Duration // when the last message of a DC came; 0 before the first
	newestOrderSeq uint64        // the newest beat that an order of this term has named
	isDC           bool
	dcLeaseEnd     time.Duration // the end of its right to act as DC; valid if isDC

	// What the beats say, and what is in force. These differ until the DC has committed a change.
	promise        Record
	policyFirstSeq uint64         // the first beat that carried promise.Policy
	policy         Policy         // in force
	request        rideOutRequest // the ride-out that the beats ask for
	rideOut        RideOutSpec    // in force
}

// sentBeat is what the node remembers of a beat, to compute the lease when the answer comes.
type sentBeat struct {
	seq             uint64
	sentAt          time.Duration
	asksForRestart  bool
	shortestRestart time.Duration // the shortest restart grant asked for in this beat and all later ones
}

// maxSentBeats is how many unanswered beats are kept. An answer to an older beat would only grant a lease that has
// nearly ended.
const maxSentBeats = 64

// NewNodeLease starts without a lease. incarnation must be larger than in every earlier run of this node's
// daemon. Until the first grant the node's policy is "stop", or "suicide" if r says so, because a DC may still
// rely on the policy of an earlier run.
func NewNodeLease(t Timing, node string, incarnation uint64, r Record) *NodeLease {
	n := &NodeLease{
		timing: t, node: node, incarnation: incarnation,
		promise: r, policy: PolicyStop, usualLength: derive(MinDetectWithin).NodeLease,
	}
	if r.Policy.StopsAll() {
		n.policy = r.Policy
	}
	return n
}

// Adopt takes over the lease of an earlier run of this daemon since the last boot. That is safe, because no DC can rely
// on anything that this node has not promised in a beat. The first beat cuts a restart grant to the usual length.
//
// usualLength is 0 from an older release, which means Timing.NodeLease.
func (n *NodeLease) Adopt(end, usualLength time.Duration, policy Policy) {
	n.end = end
	n.usualLength = n.timing.NodeLease
	if usualLength > 0 {
		n.usualLength = min(usualLength, n.usualLength)
	}
	if policy != NoPolicy { // NoPolicy means that it is not known
		n.policy, n.promise.Policy = policy, policy
	}
}

// Promise sets what the next beats say about this node. A policy that stops everything is in force at once. Any other
// one is in force only after the DC has answered that it is committed. So the node is never less strict than the DC
// assumes (rule N2).
func (n *NodeLease) Promise(r Record) {
	if r.Policy != n.promise.Policy {
		n.policyFirstSeq = n.seq + 1
		if r.Policy.StopsAll() {
			n.policy = r.Policy
		}
	}
	n.promise = r
}

// Beat makes the next lease request. Send it at once, because the requested lease begins now. applied is the raft index
// that this node has reached.
//
// A current lease that is longer than the requested one is cut, because the DC may rely on that as soon as it has the
// beat. In that case, pass Remaining to the kernel guard (which silences the virtual IPs) before you send the beat.
func (n *NodeLease) Beat(now time.Duration, applied uint64) Beat {
	n.seq++
	n.rememberBeat(now)
	n.end = min(n.end, now+max(n.usualLength, n.promise.Restart))

	record := n.promise
	record.RideOut = n.request.record
	return Beat{
		Node: n.node, Incarnation: n.incarnation, Seq: n.seq, Sent: now, Term: n.term,
		Applied: applied, Record: record, Unanswered: n.dcSilence(now),
	}
}

// rememberBeat keeps the newest beat, for the grant and the orders that will refer to it.
func (n *NodeLease) rememberBeat(now time.Duration) {
	if len(n.unanswered) == maxSentBeats {
		n.unanswered = n.unanswered[1:]
	}
	restart := n.promise.Restart
	for i := range n.unanswered {
		n.unanswered[i].shortestRestart = min(n.unanswered[i].shortestRestart, restart)
	}
	b := sentBeat{seq: n.seq, sentAt: now, asksForRestart: restart > 0, shortestRestart: restart}
	n.unanswered = append(n.unanswered, b)
	n.recent[n.seq%maxSentBeats] = b
}

// dcSilence returns for how long no DC has been heard, if that is long enough to report; otherwise 0.
func (n *NodeLease) dcSilence(now time.Duration) time.Duration {
	expectsAnswers := n.dcHeardAt > 0 && !n.isDC
	if silence := now - n.dcHeardAt; expectsAnswers && silence > n.timing.DetectWithin/2 {
		return silence
	}
	return 0
}

// Granted takes the answer to one of this node's beats and says whether the lease now lasts longer.
// It ignores grants of older terms, for other incarnations and for unknown beats.
func (n *NodeLease) Granted(now time.Duration, g Grant) bool {
	if g.Node != n.node || g.Incarnation != n.incarnation || g.Term < n.term {
		return false
	}
	i := slices.IndexFunc(n.unanswered, func(b sentBeat) bool { return b.seq == g.Seq })
	if i < 0 {
		return false
	}
	answered := n.unanswered[i]
	if g.Prolongs() { // the sender is no DC; see prolong.go
		return n.extendWithoutDC(now, answered, g)
	}
	n.dcHeardAt = now
	n.unanswered = n.unanswered[i+1:] // the answer to an older beat cannot make the lease longer
	n.Acknowledge(g.DC, g.Term)
	n.lastGrantTerm = g.Term

	length := min(g.Length, n.timing.NodeLease)
	if answered.asksForRestart {
		// A later beat may have asked for a shorter lease, and the DC may already rely on that. If beat 7 asked for
		// 60 s and beat 8 for none, a late answer to beat 7 gives only the usual length.
		length = min(g.Length, max(n.usualLength, answered.shortestRestart))
	} else {
		n.usualLength = length
	}
	policyIsCommitted := g.Seq >= n.policyFirstSeq && !g.Interim
	if policyIsCommitted {
		n.policy = n.promise.Policy
	}
	n.confirmRideOut(g)
	if n.isDC { // its lease follows the DC lease instead; see Lead
		return false
	}
	end := answered.sentAt + length
	isLonger := end > n.end
	n.end = max(n.end, end)
	return isLonger && end > now // a very late grant may be over before it arrives
}

// End is when the lease ends or has ended; 0 before the first grant.
func (n *NodeLease) End() time.Duration {
	if n.isDC { // see Lead
		dcLeaseBegan := n.dcLeaseEnd - n.timing.DCLease
		return dcLeaseBegan + max(n.lengthInThisTerm(), n.timing.DCLease)
	}
	return n.end
}

// lengthInThisTerm is the length of the leases that the current DC grants; 0 before its first grant.
func (n *NodeLease) lengthInThisTerm() time.Duration {
	if n.lastGrantTerm < n.term {
		return 0
	}
	return n.usualLength
}

// Remaining is how long the lease still lasts; 0 once it has ended.
func (n *NodeLease) Remaining(now time.Duration) time.Duration { return max(0, n.End()-now) }

// Policy is what the node must do when the lease ends. The DC may rely on it.
func (n *NodeLease) Policy() Policy { return n.policy }

// Usual is the length of this node's leases, without restart grants; the next run hands it to [NodeLease.Adopt].
func (n *NodeLease) Usual() time.Duration { return n.usualLength }

// Pace is the time between two beats. If the DC has a shorter detect-within than this node, the node sends
// beats more often, at least eight in each lease.
func (n *NodeLease) Pace() time.Duration {
	if n.lastGrantTerm == 0 {
		return n.timing.Beat
	}
	return min(n.timing.Beat, max(Grain, n.usualLength/8))
}

// Hello acknowledges a new DC's term. If it returns true, the caller must send a beat at once.
func (n *NodeLease) Hello(now time.Duration, h Hello) bool {
	if h.Term < n.term {
		return false
	}
	n.dcHeardAt = now
	n.Acknowledge(h.DC, h.Term)
	return true
}

// Acknowledge notes the term of a message from a DC. From now on the node refuses orders of older terms.
func (n *NodeLease) Acknowledge(dc string, term uint64) {
	namesUnknownDC := term == n.term && n.dc == ""
	if term > n.term || namesUnknownDC {
		n.term, n.dc = term, dc
		n.newestOrderSeq = 0 // the orders of a new DC are not compared with those of the old one
	}
}

// DC returns the DC that this node follows, and its term.
func (n *NodeLease) DC() (dc string, term uint64) { return n.dc, n.term }

// Lead is called on the DC itself whenever the voters have renewed its lease as DC (see [Leader]). From then on the
// node lease follows the DC lease: it begins at the same moment, and lasts Timing.NodeLease. Until that length is
// committed for this node, it ends with the DC lease.
func (n *NodeLease) Lead(term uint64, dcLeaseEnd time.Duration) {
	n.Acknowledge(n.node, term)
	n.isDC, n.dcLeaseEnd = true, dcLeaseEnd
}

// Follow ends Lead, when this node is no longer DC. What is left of its lease stays, and the next DC may renew it.
func (n *NodeLease) Follow() {
	if n.isDC {
		n.end = n.End()
		n.isDC = false
	}
}

// ErrNoLease means that this node must not run any services now: the DC has not answered for a whole lease.
var ErrNoLease = errors.New("this node's lease has expired: the DC has not answered its heartbeats")

// ErrStale refuses an order that was on its way for too long. In the meantime the DC may have counted this node as lost
// and given the same order to another node.
var ErrStale = errors.New("the action was rejected, because it took longer than one lease period to arrive")

// OldTermError refuses an order of a DC that has been replaced.
type OldTermError struct{ Order, Acknowledged uint64 }

func (e OldTermError) Error() string {
	return fmt.Sprintf("the action was sent by a former DC (term %d); this node follows the DC of term %d",
		e.Order, e.Acknowledged)
}

// Order reports whether the node may now carry out an order of the DC, such as a start. It returns nil, ErrNoLease,
// ErrStale or OldTermError.
//
// term is the term of the DC that sent the order. seq names the newest beat that the DC had received from this run of
// the daemon by then, and the order expires with that beat's lease. It is 0 in an order of the DC to itself.
func (n *NodeLease) Order(now time.Duration, term, seq uint64) error {
	if term < n.term {
		return OldTermError{Order: term, Acknowledged: n.term}
	}
	if n.Remaining(now) == 0 {
		return ErrNoLease
	}
	isOwnOrder := seq == 0 && n.isDC
	if isOwnOrder || n.orderIsFresh(now, seq) {
		n.newestOrderSeq = seq
		return nil
	}
	return ErrStale
}

// orderIsFresh reports whether the lease that was requested with beat seq would still last.
func (n *NodeLease) orderIsFresh(now time.Duration, seq uint64) bool {
	b := n.recent[seq%maxSentBeats]
	beatIsKnown := seq > 0 && b.seq == seq // otherwise a newer beat has taken its slot
	// If a newer order came first, this one is old even if the clock has stood still.
	overtaken := seq < n.newestOrderSeq
	return beatIsKnown && now < b.sentAt+n.lengthInThisTerm() && !overtaken
}
