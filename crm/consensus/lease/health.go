package lease

import (
	"time"

	"systole/crm/consensus/quorum"
)

// This file lets the leader find nodes that send beats (lease requests) but do no work, as with a full disk or blocked TCP, and
// notice when it should step down itself (rules W1 to W5). It only withholds leases, so safety never depends on it.

// Fault is the kind of fault that keeps a responding node from working.
type Fault byte

const (
	NoFault     Fault = iota
	Deaf              // its beats say that it does not hear the leader
	NoDatagrams       // it answers over TCP, but not over UDP
	NoStreams         // a check over TCP does not get through to it
	NoWayBack         // a check gets through, but the node cannot open a stream to the leader
	LogUnheard        // it does not answer the entries of the log
	LogRefused        // it answers that it cannot store them
	Ignored           // its beats count for nothing: see [Detector.Ignores]
	DiskStalled       // its beats say that a write to its disk hangs
	Flapping          // its absences have added up
)

// Verdict is the health state of a node.
type Verdict byte

const (
	Working  Verdict = iota
	Untested         // no fault is known, but the node has not shown yet that it works
	Broken           // it gets no lease until it has shown that it works
)

// Replication is what the leader's store knows about one peer in this term. Times are 0 for never.
type Replication struct {
	RenewSentAt      time.Duration // when the newest Renew was sent that the peer has answered
	StreamAnsweredAt time.Duration // when it last answered on a stream
	LogOwedSince     time.Duration // since when it has owed an answer to the log; in the future while it loads a snapshot
	RefusesLog       bool          // its last answer was that it cannot store the log
	HasWholeLog      bool          // it has had the whole log, and nothing has failed since
}

// Health judges the work of all nodes for the leader of one term. The caller passes on every beat, makes the checks (tests of TCP
// in both directions) that [Health.BeginCheck] asks for, and calls [Health.Observe] and [Health.Judge] once per beat interval.
type Health struct {
	timing     Timing
	self       string
	term       uint64
	elected    time.Duration
	nodes      map[string]*nodeHealth
	unfitSince time.Duration // since when the leader has had a reason to step down; 0 without one
	termAcked  bool          // a beat has acknowledged the term; before that, every node seems deaf

	stalled    bool          // the leader's own disk stalls
	unwritable time.Duration // when there was last no majority that could write
	judged     time.Duration // when Judge last ran
	cutOff     time.Duration // when this leader was last held up, or without a working majority
}

type nodeHealth struct {
	Replication
	flapState
	beat           Beat          // the last one received
	beatAt         time.Duration // when that came
	acked          time.Duration // when a beat last showed that the node hears this leader
	heard          time.Duration // when any datagram last came
	reachableSince time.Duration // since when datagrams have come without a gap of detect-within
	stalled        time.Duration // when a beat last reported that its disk stalls
	ignored        bool          // the detector ignores that beat
	broken         bool          // see Broken

	checkRequiredAt  time.Duration // the node must pass a check that begins at this time or later
	recheck          bool          // a request has failed, so another check is due
	checking         bool          // a check is running
	checkBegan       time.Duration // of the newest check
	passedCheckBegan time.Duration // when the newest check that was passed began
	failingSince     time.Duration // when the first check after that one began; 0 without one
	found            Fault         // the result of the last check that has ended
}

// NewHealth makes the Health of a term in which the node self was elected at the given time.
func NewHealth(t Timing, self string, term uint64, elected time.Duration) *Health {
	return &Health{timing: t, self: self, term: term, elected: elected, nodes: map[string]*nodeHealth{}}
}

// Term is the term that is judged.
func (h *Health) Term() uint64 { return h.term }

func (h *Health) node(name string) *nodeHealth {
	n := h.nodes[name]
	if n == nil {
		n = &nodeHealth{}
		h.nodes[name] = n
	}
	return n
}

// Forget drops a node that was removed from the cluster.
func (h *Health) Forget(node string) { delete(h.nodes, node) }

// Beat notes a beat of another node, and whether the detector ignores it.
func (h *Health) Beat(now time.Duration, b Beat, ignored bool) {
	n := h.node(b.Node)
	h.noteDatagram(n, now)
	hearsLeader := b.Term >= h.term && b.Unanswered == 0
	if hearsLeader {
		h.noteContact(n, now)
	}
	if b.Incarnation != n.beat.Incarnation {
		n.checkRequiredAt = now
	}
	if hearsLeader || !h.recent(now, n.beatAt) {
		n.acked = now
	}
	if b.Term >= h.term {
		h.termAcked = true
	}
	if b.Stalled {
		n.stalled = now
	}
	n.beat, n.beatAt, n.ignored = b, now, ignored
	n.recheck = n.recheck || b.Unreached || ignored
}

// Observe notes what the store knows about another node.
func (h *Health) Observe(node string, r Replication) {
	n := h.node(node)
	n.Replication = r
	h.noteDatagram(n, r.RenewSentAt)
	h.noteContact(n, r.RenewSentAt)
}

func (h *Health) noteDatagram(n *nodeHealth, at time.Duration) {
	if at > 0 && !h.recent(at, n.heard) {
		n.reachableSince, n.checkRequiredAt = at, max(n.checkRequiredAt, at)
	}
	n.heard = max(n.heard, at)
}

func (h *Health) recent(now, at time.Duration) bool { return at > 0 && now-at < h.timing.DetectWithin }

// RequestCheck requests another check of a node, because a request to it has failed or is slow.
func (h *Health) RequestCheck(node string) { h.node(node).recheck = true }

// InvalidateChecks invalidates all checks of a node that have begun so far.
func (h *Health) InvalidateChecks(now time.Duration, node string) {
	h.node(node).checkRequiredAt = now + 1
}

// BeginCheck reports whether the caller must begin a check of the node now. It must end the check within [Timing.CheckWithin], and then
// call [Health.EndCheck]. No check is due for detect-within after the election, when a failover may be under way.
func (h *Health) BeginCheck(now time.Duration, node string) bool {
	n := h.node(node)
	wanted := n.checkBegan < n.checkRequiredAt
	repeat := (n.recheck || n.failingSince > 0) && now-n.checkBegan >= h.timing.NoProgressTimeout/4
	mustWait := n.checking || h.termIsNew(now) || !h.recent(now, n.heard) || now < n.checkRequiredAt
	if mustWait || !wanted && !repeat {
		return false
	}
	n.checking, n.recheck, n.checkBegan = true, false, now
	if n.failingSince == 0 {
		n.failingSince = now
	}
	return true
}

func (h *Health) termIsNew(now time.Duration) bool { return now-h.elected < h.timing.DetectWithin }

// EndCheck records the result of a check. It returns true if the node has passed, and no later check has been requested since.
func (h *Health) EndCheck(node string, found Fault) bool {
	n := h.node(node)
	n.checking, n.found = false, found
	if found == NoFault {
		n.passedCheckBegan, n.failingSince = n.checkBegan, 0
	}
	return found == NoFault && n.passedCheckBegan >= n.checkRequiredAt
}

// faultyFor returns for how long a node has failed its checks, or not taken the log, while it was heard.
func (h *Health) faultyFor(now time.Duration, n *nodeHealth) (span time.Duration) {
	for _, since := range []time.Duration{n.failingSince, h.logOverdueSince(n)} {
		if since > 0 && h.recent(now, n.heard) {
			span = max(span, now-max(since, n.reachableSince))
		}
	}
	return span
}

// logOverdueSince returns since when a node has not acknowledged log entries, or 0. A reported disk stall is excused.
func (h *Health) logOverdueSince(n *nodeHealth) time.Duration {
	if n.LogOwedSince == 0 || n.RefusesLog {
		return n.LogOwedSince
	}
	limit := max(n.LogOwedSince, n.reachableSince, h.unwritable) + DiskStallTimeout - h.timing.NoProgressTimeout
	return max(n.LogOwedSince, min(n.stalled, limit))
}

// SetOwnDiskStalls sets whether the leader's own disk stalls.
func (h *Health) SetOwnDiskStalls(stalled bool) { h.stalled = stalled }

// writes reports whether a node is there, and has not reported that its disk stalls.
func (h *Health) writes(now time.Duration, node string) bool {
	if node == h.self {
		return true
	}
	n := h.node(node)
	return h.recent(now, n.heard) && !n.beat.Stalled
}

// follows reports whether a node answers in this term, on datagrams or on a stream, and does not refuse the log.
func (h *Health) follows(now time.Duration, n *nodeHealth) bool {
	return !n.RefusesLog && h.recent(now, max(n.RenewSentAt, n.StreamAnsweredAt))
}

// couldVote reports whether a voter could help to elect another leader. A voter that has missed the election cannot follow until
// a TCP connection has reached it, so its beats count too.
func (h *Health) couldVote(now time.Duration, n *nodeHealth) bool {
	deaf := h.termAcked && !h.recent(now, n.acked)
	stores := !n.RefusesLog && !n.beat.Stalled
	listens := h.recent(now, n.beatAt) && !deaf
	return h.follows(now, n) || listens && stores
}

// Resignation is why a leader must step down.
type Resignation string

// The reasons.
const (
	HearsNoMajority   Resignation = "a majority of the voters is responding to this node over TCP, but not over UDP"
	ReachesNoMajority Resignation = "a majority of the voters is responding to this node over UDP, but not over TCP"
	HasNoLease        Resignation = "this node cannot get a new lease (permission to run resources), because some resources on this node have not stopped"
)

// Judge decides which nodes are broken, and returns why this leader must step down; "" if it need not. unleased says
// that this node is DC and has no lease for its own services.
func (h *Health) Judge(now time.Duration, voters quorum.Voters, unleased bool) Resignation {
	if h.stalled || !voters.Met(func(name string) bool { return h.writes(now, name) }) {
		h.unwritable = now
	}
	timeout := h.timing.NoProgressTimeout
	noLastingFault := func(name string) bool { return h.faultyFor(now, h.node(name)) < timeout/2 } // no lasting fault
	works := func(name string) bool {
		return name == h.self || h.recent(now, h.node(name).RenewSentAt) && noLastingFault(name)
	}
	majorityWorks := voters.Met(works) // a majority works, so faults are not this leader's own
	h.judgeFlapping(now, voters, works)
	var suspicion time.Duration // the newest beginning of a fault that may be this leader's own
	for _, n := range h.nodes {
		switch faultyFor := h.faultyFor(now, n); {
		case n.broken:
			n.broken = !n.HasWholeLog || n.passedCheckBegan < n.checkRequiredAt || n.found != NoFault
		case faultyFor >= timeout && majorityWorks:
			n.broken, n.checkRequiredAt = true, now
		case faultyFor > 0 && n.failingSince > 0 && now-n.failingSince >= timeout/4:
			suspicion = max(suspicion, n.failingSince, n.reachableSince)
		}
	}
	for _, n := range h.nodes { // check the other nodes too, to see whether the fault is this leader's
		n.recheck = n.recheck || n.checkBegan < suspicion
	}

	// The leader should step down only if the others could do better without it.
	follows := func(name string) bool { return name != h.self && h.follows(now, h.node(name)) }
	couldVote := func(name string) bool { return name != h.self && h.couldVote(now, h.node(name)) }
	tcpWorks := func(name string) bool { return name == h.self || follows(name) && noLastingFault(name) }
	couldLead := false
	for _, name := range voters {
		couldLead = couldLead || name != h.self && works(name) && h.recent(now, h.node(name).beatAt) && h.writes(now, name)
	}
	var why Resignation
	var after time.Duration
	switch {
	case !majorityWorks && voters.Met(follows) && voters.Met(tcpWorks):
		why, after = HearsNoMajority, h.timing.DetectWithin
	case !majorityWorks && voters.Met(couldVote):
		why, after = ReachesNoMajority, timeout/2
	case unleased && couldLead:
		why, after = HasNoLease, timeout
	}
	if why == "" {
		h.unfitSince = 0
	} else if h.unfitSince == 0 {
		h.unfitSince = now
	}
	if now-h.unfitSince < after {
		return ""
	}
	return why
}

// Verdict is the current verdict about a node.
func (h *Health) Verdict(now time.Duration, node string) Verdict {
	switch n := h.node(node); {
	case n.broken, n.flapping:
		return Broken
	case n.HasWholeLog && n.found == NoFault && (n.passedCheckBegan >= n.checkRequiredAt || h.termIsNew(now) && !n.beat.Unreached):
		return Working
	}
	return Untested
}

// Fault returns the fault to show for a node, and for how long it has lasted. A node that stays silent has none.
func (h *Health) Fault(now time.Duration, node string) (Fault, time.Duration) {
	n := h.node(node)
	faultyFor := h.faultyFor(now, n)
	switch {
	case h.recent(now, n.beatAt) && n.ignored:
		return Ignored, 0
	case n.flapping && now-n.contact < h.timing.NoProgressTimeout+n.rideOut():
		return Flapping, 0
	case h.recent(now, n.beatAt) && n.beatAt-n.acked >= h.timing.DetectWithin/2:
		return Deaf, now - n.acked
	case h.recent(now, n.StreamAnsweredAt) && !h.recent(now, n.heard) && !h.termIsNew(now) &&
		n.StreamAnsweredAt-n.heard >= h.timing.DetectWithin/2: // the last answer of a dead node may have come just after its last datagram
		return NoDatagrams, now - max(n.heard, h.elected)
	case h.recent(now, n.stalled) && n.LogOwedSince > 0 && now-n.LogOwedSince >= h.timing.NoProgressTimeout/2:
		return DiskStalled, now - n.LogOwedSince
	case faultyFor < h.timing.NoProgressTimeout/2:
		return NoFault, 0
	case n.found != NoFault:
		return n.found, faultyFor
	case n.failingSince > 0 && now-n.failingSince >= h.timing.NoProgressTimeout/4:
		return NoStreams, faultyFor
	case n.RefusesLog:
		return LogRefused, faultyFor
	}
	return LogUnheard, faultyFor
}
