package lease

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// ErrNoLease means that this node must not run any services now: the DC has not answered for a whole lease.
var ErrNoLease = errors.New("this node's lease has expired: the DC has not answered its heartbeats")

// ErrStale refuses an order that was on its way for too long. In the meantime the DC may have counted this node as lost and
// given the same order to another node.
var ErrStale = errors.New("the action was rejected, because it took longer than one lease period to arrive")

// OldTermError refuses an order of a DC that has been replaced.
type OldTermError struct{ Order, Acknowledged uint64 }

func (e OldTermError) Error() string {
	return fmt.Sprintf("the action was sent by a former DC (term %d); this node follows the DC of term %d", e.Order, e.Acknowledged)
}

// NodeLease is the lease of this node: while it lasts, the node may run cluster resources. It also keeps what the node
// has promised the DC about its behaviour without a lease (rules N1, N2 and D4 in DESIGN.md). crm/node owns it. It must
// never last longer than the DC can know.
type NodeLease struct {
	timing      Timing
	node        string
	incarnation uint64
	seq         uint64
	asked       []sentBeat             // beats without an answer, oldest first
	recent      [maxSentBeats]sentBeat // the last beats, answered or not, by sequence number
	end         time.Duration          // of the lease; 0 before the first grant
	dc          string
	term        uint64        // highest acknowledged
	dcEnd       time.Duration // of the DC lease
	isDC        bool
	usual       time.Duration // length of the last lease that was not a restart grant; before the first, the shortest possible
	usualTerm   uint64        // term of the last grant
	promise     Record        // sent in every beat
	policy      Policy        // what the node does when its lease ends; the DC may rely on it
	askedSince  uint64        // first beat that carried promise.Policy
	heard       time.Duration // when the last message of a DC came; 0 before the first
	ordered     uint64        // the newest beat that an order of this term has named
	request     request       // the ride-out that the beats ask for
	rideOut     RideOutSpec   // in force
}

type sentBeat struct {
	seq     uint64
	sent    time.Duration
	asks    bool          // it asked for a restart grant
	restart time.Duration // the shortest restart grant asked for in this beat and all later ones
}

// maxSentBeats is how many unanswered beats are kept. An answer to an older beat would only grant a lease that has nearly ended.
const maxSentBeats = 64

// NewNodeLease starts without a lease. incarnation must be larger than in every earlier run of this node's
// daemon. Until the first grant the node's policy is "stop", or "suicide" if r says so, because a DC may still
// rely on the policy of an earlier run.
func NewNodeLease(t Timing, node string, incarnation uint64, r Record) *NodeLease {
	n := &NodeLease{timing: t, node: node, incarnation: incarnation, promise: r, policy: PolicyStop, usual: derive(MinDetectWithin).NodeLease}
	if r.Policy.StopsAll() {
		n.policy = r.Policy
	}
	return n
}

// Adopt takes over the lease of an earlier run of this daemon since the last boot: its end, its usual length (0 from an older
// release, which means Timing.NodeLease) and its policy. That is safe, because no DC can rely on anything that this node has not
// promised in a beat. The first beat cuts a restart grant to the usual length.
func (n *NodeLease) Adopt(end, usual time.Duration, act Policy) {
	n.end = end
	n.usual = n.timing.NodeLease
	if usual > 0 {
		n.usual = min(usual, n.usual)
	}
	if act != NoPolicy {
		n.policy, n.promise.Policy = act, act
	}
}

// Promise sets what the next beats say about this node. A policy that stops everything (see [Policy.StopsAll]) is
// in force at once, any other one only after the DC has answered that it is committed.
func (n *NodeLease) Promise(r Record) {
	if r.Policy != n.promise.Policy {
		n.askedSince = n.seq + 1
		if r.Policy.StopsAll() {
			n.policy = r.Policy
		}
	}
	n.promise = r
}

// Beat makes the next lease request. Send it at once, because the requested lease begins now. A current lease that is longer than
// the requested one is cut, because the DC may rely on that as soon as it has the beat. In that case, pass Remaining to the
// kernel guard (which silences the virtual IPs) before you send the beat.
func (n *NodeLease) Beat(now time.Duration, applied uint64) Beat {
	n.seq++
	if len(n.asked) == maxSentBeats {
		n.asked = n.asked[1:]
	}
	for i := range n.asked {
		n.asked[i].restart = min(n.asked[i].restart, n.promise.Restart)
	}
	b := sentBeat{n.seq, now, n.promise.Restart > 0, n.promise.Restart}
	n.asked = append(n.asked, b)
	n.recent[n.seq%maxSentBeats] = b
	n.end = min(n.end, now+max(n.usual, n.promise.Restart))
	var unanswered time.Duration
	if missed := now - n.heard; n.heard > 0 && !n.isDC && missed > n.timing.DetectWithin/2 {
		unanswered = missed
	}
	record := n.promise
	record.RideOut = n.request.record
	return Beat{Unanswered: unanswered, Node: n.node, Incarnation: n.incarnation, Seq: n.seq, Sent: now, Term: n.term, Applied: applied, Record: record}
}

// Granted takes the answer to one of this node's beats and says whether the lease now lasts longer.
// It ignores grants of older terms, for other incarnations and for unknown beats.
func (n *NodeLease) Granted(now time.Duration, g Grant) bool {
	if g.Node != n.node || g.Incarnation != n.incarnation || g.Term < n.term {
		return false
	}
	i := slices.IndexFunc(n.asked, func(b sentBeat) bool { return b.seq == g.Seq })
	if i < 0 {
		return false
	}
	answered := n.asked[i]
	if g.Prolongs() {
		return n.prolong(now, answered, g)
	}
	n.heard = now
	n.asked = n.asked[i+1:] // the answer to an older beat cannot make the lease longer
	n.Acknowledge(g.DC, g.Term)
	n.usualTerm = g.Term
	length := min(g.Length, n.timing.NodeLease)
	if !answered.asks {
		n.usual = length
	} else {
		// A later beat may have asked for a shorter lease, and the DC may already rely on that.
		length = min(g.Length, max(n.usual, answered.restart))
	}
	if g.Seq >= n.askedSince && !g.Interim {
		n.policy = n.promise.Policy
	}
	n.confirmRideOut(g)
	if n.isDC {
		return false
	}
	end := answered.sent + length
	longer := end > n.end
	n.end = max(n.end, end)
	return longer && end > now
}

// Hello acknowledges a new DC's term. If it returns true, the caller must send a beat at once.
func (n *NodeLease) Hello(now time.Duration, h Hello) bool {
	if h.Term < n.term {
		return false
	}
	n.heard = now
	n.Acknowledge(h.DC, h.Term)
	return true
}

// Acknowledge notes the term of a message from a DC. From now on the node refuses orders of older terms.
func (n *NodeLease) Acknowledge(dc string, term uint64) {
	if term > n.term || term == n.term && n.dc == "" {
		n.term, n.dc = term, dc
		n.ordered = 0
	}
}

// Lead is called on the DC itself whenever its DC lease was renewed; end is when that lease ends. From then on the node lease
// follows the DC lease: it begins at the same moment, and lasts Timing.NodeLease. Until that length is recorded in the CIB for
// this node, it ends with the DC lease.
func (n *NodeLease) Lead(term uint64, end time.Duration) {
	n.Acknowledge(n.node, term)
	n.isDC, n.dcEnd = true, end
}

// granted is the length of the leases that the DC of this term grants; 0 before the first.
func (n *NodeLease) granted() time.Duration {
	if n.usualTerm < n.term {
		return 0
	}
	return n.usual
}

// Usual is the length of this node's leases, without restart grants; the next run hands it to [NodeLease.Adopt].
func (n *NodeLease) Usual() time.Duration { return n.usual }

// Follow ends Lead, when this node is no longer DC. What is left of its lease stays, and the next DC may renew it.
func (n *NodeLease) Follow() {
	if n.isDC {
		n.isDC, n.end = false, n.End()
	}
}

// Order reports whether the node may carry out an order now. It returns nil, ErrNoLease, ErrStale or OldTermError.
// term is the term of the DC that sent the order. beat is the newest beat that the DC had received from this
// run of the daemon when it sent the order; 0 is an order of the DC to itself.
func (n *NodeLease) Order(now time.Duration, term, beat uint64) error {
	if term < n.term {
		return OldTermError{Order: term, Acknowledged: n.term}
	}
	if n.Remaining(now) == 0 {
		return ErrNoLease
	}
	b := n.recent[beat%maxSentBeats]
	overtaken := beat < n.ordered // a newer order came first, so this one is old even if the clock has stood still
	fresh := beat > 0 && b.seq == beat && now < b.sent+n.granted() && !overtaken
	if beat == 0 && n.isDC || fresh {
		n.ordered = beat
		return nil
	}
	return ErrStale
}

// Pace is the time between two beats. If the DC has a shorter detect-within than this node, the node sends
// beats more often, at least eight in each lease.
func (n *NodeLease) Pace() time.Duration {
	if n.usualTerm == 0 {
		return n.timing.Beat
	}
	return min(n.timing.Beat, max(Grain, n.usual/8))
}

// End is when the lease ends or has ended; 0 before the first grant.
func (n *NodeLease) End() time.Duration {
	if n.isDC {
		return n.dcEnd - n.timing.DCLease + max(n.granted(), n.timing.DCLease)
	}
	return n.end
}

// Remaining is how long the lease still lasts; 0 once it has ended.
func (n *NodeLease) Remaining(now time.Duration) time.Duration { return max(0, n.End()-now) }

// Policy is what the node must do when the lease ends: the DC may rely on it (rule N2).
func (n *NodeLease) Policy() Policy { return n.policy }

// DC returns the DC that this node follows, and its term.
func (n *NodeLease) DC() (dc string, term uint64) { return n.dc, n.term }
